# A failover pair of aof servers. It needs your image, and the Secrets aof-bucket and aof-tokens.
# See docs/server/containers.md.
apiVersion: v1
kind: Service
metadata:
  name: aof
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # a bucket outage makes both pods unready, but they still serve reads and metrics
  selector:
    app.kubernetes.io/name: aof
  ports:
    - { name: http, port: 4637, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: aof
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: aof
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: aof
spec:
  serviceName: aof
  replicas: 2
  podManagementPolicy: Parallel  # either pod can lead, so aof-1 must be able to start while aof-0 is down
  selector:
    matchLabels:
      app.kubernetes.io/name: aof
  template:
    metadata:
      labels:
        app.kubernetes.io/name: aof
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # they would add variables such as AOF_PORT to the prefix of aof's settings
      # A shutdown can take 15s for requests, and three times close_timeout (10s) for the store.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532  # makes the volume writable and the tokens readable
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: aof
      containers:
        - name: aof
          image: registry.example/aof:0.1.0  # built from ops/container/Containerfile
          args: [serve]
          envFrom:
            - secretRef: { name: aof-bucket }  # AOF_COLD, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
          env:
            - name: AOF_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - { name: AOF_ADDRESS, value: "http://$(AOF_NAME).aof:4637" }
            - { name: AOF_LEASE, value: 15s }
            - { name: AOF_TOKENS, value: /etc/aof/tokens.toml }
            - { name: AOF_PLAIN_HTTP, value: "true" }  # HAProxy terminates TLS
          ports:
            - { name: http, containerPort: 4637 }
          # /livez succeeds while the store is being opened, so a slow start needs no startup probe.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Do not add ?for=append. The follower would never be ready, which blocks rollouts and node drains.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }  # aof derives its own limits from this one
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: store, mountPath: /var/lib/aof }
            - { name: tokens, mountPath: /etc/aof, readOnly: true }  # a subPath mount would not receive updates
      volumes:
        - name: tokens
          secret: { secretName: aof-tokens, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: store
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
