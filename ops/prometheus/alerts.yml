# Alerts for `aof serve` and for programs that export metrics with package aofprom: see docs/operations/monitoring.md.
# `make alerts` tests each rule against a real store with the corresponding fault. Alerts with severity "page" need
# immediate attention; the others can wait until working hours.
groups:
  - name: aof
    rules:
      - alert: AofDown
        # Limited to targets that have exported aof metrics within the last 30 days.
        expr: up == 0 and on (job, instance) present_over_time(aof_streams[30d])
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          runbook: docs/runbook.md#the-program-is-not-scraped

      - alert: AofRestarts
        # Detects a crash loop, in which the program is never down long enough for AofDown.
        expr: changes(up[30m]) > 5 and on (job, instance) present_over_time(aof_streams[30d])
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} has gone down several times in 30 minutes"
          runbook: docs/runbook.md#the-program-is-not-scraped

      - alert: AofReadOnly
        expr: aof_read_only == 1
        labels:
          severity: page
        annotations:
          summary: "The store in {{ $labels.instance }} is read-only until it is reopened"
          runbook: docs/runbook.md#appends-fail-read-only

      - alert: AofFull
        expr: aof_full == 1
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "The store in {{ $labels.instance }} is full, and appends fail"
          runbook: docs/runbook.md#appends-fail-full

      - alert: AofFillsUp
        # Space that can be freed is excluded, because a healthy store uses its whole budget.
        expr: |
          predict_linear(aof_disk_needed_bytes[1h], 4 * 3600) > aof_disk_budget_bytes
            and aof_disk_needed_bytes > aof_disk_budget_bytes / 2
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "The {{ $labels.tier }} budget of {{ $labels.instance }} will be exhausted within 4 hours"
          runbook: docs/runbook.md#appends-fail-full

      - alert: AofDiskFills
        # Rules that use aof_finding mirror the health checks, and require aofprom.Requests.
        expr: max by (job, instance) (aof_finding{kind=~"disk|fills-up"}) == 1
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "The disk of {{ $labels.instance }} is 85 % full, or its store will be full within 4 hours"
          runbook: docs/runbook.md#appends-fail-full

      - alert: AofSilent
        expr: aof_finding{kind="silent"} == 1
        labels:
          severity: ticket
        annotations:
          summary: "Streams of {{ $labels.instance }} that had records every minute have been silent for 10 minutes"
          runbook: docs/runbook.md#a-stream-is-silent

      - alert: AofConsumerStalled
        # The consumer has stopped, or records have waited for five minutes while its position has not moved.
        expr: aof_consumer_stalled == 1
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: "Consumer {{ $labels.consumer }} of {{ $labels.instance }} makes no progress: run aof consumer ls"
          runbook: docs/runbook.md#a-consumer-is-stalled

      - alert: AofFinding
        # Health checks without a dedicated rule.
        expr: aof_finding{kind=~"backup|bucket|certificate|clock|follower-kept|kafka|keys|same-name|sender-gap|sender-silent|stale|surge|tokens-differ|unchecked|unsent|upload-interval"} == 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "Health check {{ $labels.kind }} reports a problem on {{ $labels.instance }}: run aof status"
          runbook: docs/runbook.md#runbook

      - alert: AofDamage
        # Fires until the damage is repaired, and for an hour after a failed write.
        expr: aof_damage > 0 or increase(aof_write_failures_total[1h]) > 0
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} has damaged data, or a write failed: run aof status"
          runbook: docs/runbook.md#verify-reports-damage

      - alert: AofNotUploading
        expr: aof_upload_blocked == 1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} cannot upload packs to its bucket"
          runbook: docs/runbook.md#the-upload-backlog-is-growing

      - alert: AofOnlyHere
        # aof_upload_blocked is absent without a bucket, which excludes stores that never upload.
        expr: aof_only_here_seconds > 3600 and aof_upload_blocked
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "The upload backlog of {{ $labels.instance }} has waited for {{ $value | humanizeDuration }}"
          runbook: docs/runbook.md#the-upload-backlog-is-growing

      - alert: AofRetentionHeld
        expr: aof_retention_held == 1
        labels:
          severity: ticket
        annotations:
          summary: "Retention by age is paused on {{ $labels.instance }} until it is confirmed"
          runbook: docs/runbook.md#old-records-are-not-removed

      - alert: AofSlowDisk
        expr: histogram_quantile(0.99, rate(aof_sync_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "p99 fsync latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          runbook: docs/runbook.md#syncs-are-slow

      - alert: AofErrors
        # Only status 500 counts. Other refusals, such as those of a full store, have separate alerts.
        expr: |
          sum by (job, instance) (rate(aof_http_requests_total{code="500"}[5m]))
            > 0.01 * sum by (job, instance) (rate(aof_http_requests_total[5m]))
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "More than 1 % of requests to {{ $labels.instance }} fail with status 500"
          runbook: docs/runbook.md#requests-end-in-an-error

      - alert: AofRefused
        # A client that keeps retrying an unknown or expired token triggers this; a single typing error does not.
        expr: sum by (job, instance) (rate(aof_http_requests_total{code="401"}[5m])) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} is rejecting the tokens of clients, so their records are not stored"
          runbook: docs/runbook.md#clients-are-refused

      - alert: AofLeaseRunOut
        # This and the following rules are for a pair.
        expr: aof_finding{kind="lapsed"} == 1
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} refuses appends, because its lease has expired"
          runbook: docs/runbook.md#the-lease-has-expired

      - alert: AofBucketBehind
        expr: aof_finding{kind="behind"} == 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "The bucket of {{ $labels.instance }} is behind: a failover would roll back more records than usual"
          runbook: docs/runbook.md#the-lease-has-expired

      - alert: AofNoFollower
        expr: aof_finding{kind="no-follower"} == 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} has no follower, so failover is not possible"
          runbook: docs/runbook.md#no-follower-is-ready

      - alert: AofFollowerStuck
        expr: aof_finding{kind="follower-stuck"} == 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} reports that the follower cannot take over: run aof status"
          runbook: docs/runbook.md#no-follower-is-ready

      - alert: AofTakeover
        expr: aof_finding{kind="takeover"} == 1
        labels:
          severity: ticket
        annotations:
          summary: "A failover has made {{ $labels.instance }} the leader"
          runbook: docs/runbook.md#a-failover-has-happened

      - alert: AofKept
        expr: aof_finding{kind="kept"} == 1
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} holds records that a failover rolled back"
          runbook: docs/runbook.md#a-failover-rolled-back-records
