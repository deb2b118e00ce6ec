# Alerting rules for Skein. They expect one scrape job named "skein" that has every node as a target.
# Every manager reports the series of services and certificates, so the rules aggregate them.
groups:
  - name: skein
    rules:
      - alert: SkeinNodeDown
        expr: up{job="skein"} == 0 or skein_worker_up == 0 or skein_worker_connected == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is down or has no contact with the leader. Run: skein status"

      - alert: SkeinNoLeader
        expr: absent(skein_raft_is_leader == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The cluster has no leader, so changes are rejected. Run: skein doctor"

      - alert: SkeinLeaderChanges
        expr: sum(increase(skein_raft_leader_changes_total[15m])) > 3
        labels: { severity: warning }
        annotations:
          summary: "The leader keeps changing. Check the managers' disks, load and network."

      - alert: SkeinSlowLogDisk
        expr: histogram_quantile(0.99, rate(skein_wal_sync_seconds_bucket[10m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Disk syncs on {{ $labels.node }} take more than 500 ms."

      - alert: SkeinStateMismatch
        expr: skein_state_digest_mismatches_total > 0
        labels: { severity: critical }
        annotations:
          summary: "Two managers have different state. Run skein incident save, and report a bug."

      - alert: SkeinDiskNearlyFull
        expr: skein_disk_free_bytes / skein_disk_size_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} has less than 10% of its disk free."

      - alert: SkeinReplicasMissing
        expr: max by (service) (skein_service_desired_replicas - skein_service_running_replicas) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} lacks replicas. Run: skein explain {{ $labels.service }}"

      - alert: SkeinServiceFailing
        expr: max by (kind, subject) (skein_problem{kind=~"crash-loop|requests-failing|job-failed|update-failed"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.subject }}: {{ $labels.kind }}. Run: skein status"

      # Name your own daily jobs here.
      - alert: SkeinJobOverdue
        expr: time() - max by (service) (skein_job_last_success_timestamp_seconds{service=~".*nightly.*"}) > 26 * 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} has not succeeded for 26 hours."

      # A short-lived certificate is reported only in the last sixth of its lifetime.
      - alert: SkeinCertificateExpiring
        expr: >
          max by (secret) (skein_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
          unless max by (secret) (skein_certificate_expiry_timestamp_seconds) - time()
          > max by (secret) (skein_certificate_lifetime_seconds) / 6
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The certificate in {{ $labels.secret }} expires within 7 days."

      - alert: SkeinRequestErrors
        expr: >
          sum by (service) (rate(skein_requests_total{code="5xx"}[5m]))
          / sum by (service) (rate(skein_requests_total[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "More than 5% of the requests to {{ $labels.service }} fail."

      - alert: SkeinConnectionFailures
        expr: sum by (service) (rate(skein_ingress_failures_total[5m])) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Clients of {{ $labels.service }} find no task that responds."
