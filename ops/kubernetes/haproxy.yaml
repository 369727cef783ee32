# HAProxy in front of the pair in aof.yaml. Clients connect to https://aof-leader. It needs the TLS Secret aof-tls.
# See docs/server/containers.md.
#
# HAProxy reaches each pod through a Service whose IP address never changes. A pod's own DNS name gets a new address
# with every restart, and DNS caches would hide a new leader until they expire.
apiVersion: v1
kind: Service
metadata:
  name: aof-0
spec:
  publishNotReadyAddresses: true  # HAProxy runs its own, faster health check
  selector:
    statefulset.kubernetes.io/pod-name: aof-0
  ports:
    - { name: http, port: 4637, targetPort: http }
---
apiVersion: v1
kind: Service
metadata:
  name: aof-1
spec:
  publishNotReadyAddresses: true  # HAProxy runs its own, faster health check
  selector:
    statefulset.kubernetes.io/pod-name: aof-1
  ports:
    - { name: http, port: 4637, targetPort: http }
---
apiVersion: v1
kind: Service
metadata:
  name: aof-leader
spec:
  selector:
    app.kubernetes.io/name: aof-haproxy
  ports:
    - { name: https, port: 443, targetPort: https }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: aof-haproxy
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: aof-haproxy
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: aof-haproxy
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: aof-haproxy
  template:
    metadata:
      labels:
        app.kubernetes.io/name: aof-haproxy
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 99
        runAsGroup: 99
        fsGroup: 99
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: aof-haproxy
      containers:
        - name: haproxy
          image: docker.io/library/haproxy:2.6
          # Without -n, HAProxy sizes its tables by the container's file limit, which can exhaust the memory.
          command: [haproxy, -db, -n, "4096", -f, /etc/haproxy/haproxy.cfg]
          ports:
            - { name: https, containerPort: 8443 }
          readinessProbe:
            tcpSocket: { port: https }
            periodSeconds: 2
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }  # keeps accepting connections until the Service has dropped this pod
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/haproxy, readOnly: true }
            - { name: tls, mountPath: /etc/ssl/aof, readOnly: true }
      volumes:
        - name: config
          configMap: { name: aof-haproxy }
        - name: tls
          secret:
            secretName: aof-tls
            defaultMode: 0440
            items:  # if FILE has no key, HAProxy reads it from FILE.key
              - { key: tls.crt, path: cert-and-key.pem }
              - { key: tls.key, path: cert-and-key.pem.key }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: aof-haproxy
data:
  # This is ops/haproxy/haproxy.cfg with other addresses. That file explains the settings.
  haproxy.cfg: |
    defaults aof
        mode http
        timeout connect 2s
        timeout check 2s
        timeout http-request 10s
        timeout client 1d
        timeout server 1d
        option clitcpka

        retry-on conn-failure
        retries 3
        option redispatch 1

        option httpclose
        http-reuse never
        option disable-h2-upgrade

    frontend aof
        bind :8443 ssl crt /etc/ssl/aof/cert-and-key.pem alpn http/1.1
        default_backend leader
        http-request set-header X-Forwarded-For %[src]
        http-request set-header Aof-Current true

        http-error status 503 content-type application/problem+json hdr Retry-After 1 string '{"status":503,"kind":"not-leader","retry":true,"detail":"no machine of the pair leads"}'

        http-request set-var(txn.events) bool(true) if { req.hdr(accept) -m sub text/event-stream }
        acl reconnect var(txn.events) -m bool
        http-after-response set-header Content-Type text/event-stream if reconnect { status 502:504 }
        http-after-response set-status 200 if reconnect { status 502:504 }

    backend leader
        option httpchk
        http-check send meth GET uri /readyz?for=append
        http-check expect status 200,507

        default-server check inter 500ms rise 1 fall 3 on-marked-down shutdown-sessions
        server logs-1 aof-0:4637
        server logs-2 aof-1:4637
