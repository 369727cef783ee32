# Alerts for programs that publish their store with package aofprom; docs/operations/monitoring.md tells how to use them.
# `make alerts` runs them on stores to which it does what each alert is about. Wake somebody for severity "page"; the
# others can wait until morning.
groups:
  - name: aof
    rules:
      - alert: AofDown
        # Only targets that have had a store within the last month.
        expr: up == 0 and on (job, instance) present_over_time(aof_streams[30d])
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} has a store and cannot be scraped"
          runbook: docs/runbook.md#the-program-is-not-scraped

      - alert: AofRestarts
        # A program that ends soon after each start is never away for long.
        expr: changes(up[30m]) > 5 and on (job, instance) present_over_time(aof_streams[30d])
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} has a store, and was away several times in half an hour"
          runbook: docs/runbook.md#the-program-is-not-scraped

      - alert: AofReadOnly
        expr: aof_read_only == 1
        labels:
          severity: page
        annotations:
          summary: "The store in {{ $labels.instance }} accepts no appends until it is opened again"
          runbook: docs/runbook.md#appends-fail-read-only

      - alert: AofFull
        expr: aof_full == 1
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "The store in {{ $labels.instance }} has no room for appends"
          runbook: docs/runbook.md#appends-fail-full

      - alert: AofFillsUp
        # What can be freed does not count: a healthy store uses all of its budget.
        expr: |
          predict_linear(aof_disk_needed_bytes[1h], 4 * 3600) > aof_disk_budget_bytes
            and aof_disk_needed_bytes > aof_disk_budget_bytes / 2
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "At the rate of the last hour, the {{ $labels.tier }} budget of {{ $labels.instance }} is used up within 4 hours"
          runbook: docs/runbook.md#appends-fail-full

      - alert: AofDiskFills
        # This and the other rules with aof_finding are what the page says. They need aofprom.Requests.
        expr: max by (job, instance) (aof_finding{kind=~"disk|fills-up"}) == 1
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "The disk of {{ $labels.instance }} is 85 % full, or its store has no room within 4 hours: its page says who takes it"
          runbook: docs/runbook.md#appends-fail-full

      - alert: AofSilent
        expr: aof_finding{kind="silent"} == 1
        labels:
          severity: ticket
        annotations:
          summary: "Streams of {{ $labels.instance }} that had records in each minute have had none for ten: its page names them"
          runbook: docs/runbook.md#a-stream-is-silent

      - alert: AofFinding
        # The kinds that have no rule of their own.
        expr: aof_finding{kind=~"backup|bucket|certificate|clock|follower-kept|same-name|sender-gap|sender-silent|stale|surge|tokens-differ|unchecked|unsent|upload-interval"} == 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "The page of {{ $labels.instance }} names a problem of the kind {{ $labels.kind }}, and what to do"
          runbook: docs/runbook.md#runbook

      - alert: AofDamage
        # Until the damage is over, and for an hour after a write that failed.
        expr: aof_damage > 0 or increase(aof_write_failures_total[1h]) > 0
        labels:
          severity: ticket
        annotations:
          summary: "Something that {{ $labels.instance }} has stored is damaged, or a write failed: its page says what"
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
        # Without a bucket everything is only here, and there is no aof_upload_blocked.
        expr: aof_only_here_seconds > 3600 and aof_upload_blocked
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "Records of {{ $labels.instance }} have had no copy in the bucket for {{ $value | humanizeDuration }}"
          runbook: docs/runbook.md#the-upload-backlog-is-growing

      - alert: AofRetentionHeld
        expr: aof_retention_held == 1
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} removes no records by age until somebody confirms it"
          runbook: docs/runbook.md#old-records-are-not-removed

      - alert: AofSlowDisk
        expr: histogram_quantile(0.99, rate(aof_sync_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "One sync in a hundred takes {{ $value | humanizeDuration }} or more on the disk of {{ $labels.instance }}"
          runbook: docs/runbook.md#syncs-are-slow

      - alert: AofErrors
        # Refusals, such as 503 for a store that is full, are no errors of this kind, and have alerts of their own.
        expr: |
          sum by (job, instance) (rate(aof_http_requests_total{code="500"}[5m]))
            > 0.01 * sum by (job, instance) (rate(aof_http_requests_total[5m]))
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "More than one request in a hundred to {{ $labels.instance }} ends in an error"
          runbook: docs/runbook.md#requests-end-in-an-error

      - alert: AofRefused
        # A client with a token that the server does not know, or that has expired, tries again and again. Somebody who mistypes one does not.
        expr: sum by (job, instance) (rate(aof_http_requests_total{code="401"}[5m])) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} does not let clients in, and what they send does not arrive"
          runbook: docs/runbook.md#clients-are-refused

      - alert: AofLeaseRunOut
        # This and the following rules are for a pair.
        expr: aof_finding{kind="lapsed"} == 1
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} refuses appends, because its bucket has not renewed its lease"
          runbook: docs/runbook.md#the-lease-has-expired

      - alert: AofBucketBehind
        expr: aof_finding{kind="behind"} == 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "The bucket of {{ $labels.instance }} is behind: a takeover would take back more than usual"
          runbook: docs/runbook.md#the-lease-has-expired

      - alert: AofNoFollower
        expr: aof_finding{kind="no-follower"} == 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "No machine follows {{ $labels.instance }}: if it is lost, nobody takes over"
          runbook: docs/runbook.md#no-follower-is-ready

      - alert: AofFollowerStuck
        expr: aof_finding{kind="follower-stuck"} == 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "The page of {{ $labels.instance }} says why the follower could not take over"
          runbook: docs/runbook.md#no-follower-is-ready

      - alert: AofTakeover
        expr: aof_finding{kind="takeover"} == 1
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} has taken over from the other machine of its pair"
          runbook: docs/runbook.md#a-failover-has-happened

      - alert: AofKept
        expr: aof_finding{kind="kept"} == 1
        labels:
          severity: ticket
        annotations:
          summary: "A takeover took back records, which {{ $labels.instance }} has kept"
          runbook: docs/runbook.md#a-failover-rolled-back-records
