# One aof server, with SeaweedFS as its S3 server. See docs/server/containers.md.
#
# Both volumes are on this host, so this setup does not survive the loss of the host. In production, remove the service
# s3, and point AOF_COLD and the credentials at a bucket elsewhere.
name: aof

x-bucket: &bucket s3://logs/aof?endpoint=http://s3:8333

x-credentials: &credentials
  AWS_ACCESS_KEY_ID: aof
  AWS_SECRET_ACCESS_KEY: ${S3_SECRET_KEY:?set S3_SECRET_KEY in the file .env}

x-aof: &aof
  image: localhost/aof  # built from ops/container/Containerfile
  pull_policy: never
  environment:
    <<: *credentials
    AOF_COLD: *bucket
    AOF_PLAIN_HTTP: "true"  # the port is published on the host's loopback address only
  volumes:
    - store:/var/lib/aof

services:
  s3:
    image: docker.io/chrislusf/seaweedfs:4.18
    # Only the S3 API checks credentials, so the other SeaweedFS services listen inside the container only.
    command:
      - server
      - -dir=/data
      - -ip=127.0.0.1
      - -ip.bind=127.0.0.1
      - -master.telemetry=false
      - -master.volumeSizeLimitMB=1024
      - -volume.max=100
      - -s3
      - -s3.ip.bind=0.0.0.0
      - -s3.port.iceberg=0
    environment: *credentials
    volumes:
      - bucket:/data
    healthcheck:
      # The first upload also creates the bucket. The object is outside the prefix that aof uses.
      test:
        - CMD-SHELL
        - >-
          curl -fsS -X PUT -d ok -H 'Content-Type: text/plain' -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD'
          --aws-sigv4 aws:amz:us-east-1:s3 --user "$$AWS_ACCESS_KEY_ID:$$AWS_SECRET_ACCESS_KEY"
          http://127.0.0.1:8333/logs/health
      interval: 10s
      timeout: 10s
      start_period: 2m
    stop_grace_period: 30s
    restart: unless-stopped

  # Restores the store if its volume is empty and the bucket holds a log. Otherwise it does nothing.
  restore:
    <<: *aof
    command: [restore, --if-needed, --from, *bucket]
    depends_on:
      s3: { condition: service_healthy }

  aof:
    <<: *aof
    command: [serve]
    depends_on:
      restore: { condition: service_completed_successfully }
      s3: { condition: service_healthy }
    ports:
      - 127.0.0.1:4637:4637
    healthcheck:
      test: [CMD, /usr/bin/aof, status]  # the image has no shell and no curl
      interval: 10s
      timeout: 10s
      start_period: 1m
    stop_grace_period: 1m  # a shutdown can take 15s for requests, and three times close_timeout (10s) for the store
    restart: unless-stopped

volumes:
  store:
  bucket:
