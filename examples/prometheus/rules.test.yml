# Run: promtool test rules rules.test.yml
rule_files: [rules.yml]
tests:
  - name: managers that report the same missing replica cause one alert, also if one of them dies
    interval: 1m
    input_series:
      - { series: 'skein_service_desired_replicas{node="a",service="web"}', values: "3x2 stale" }
      - { series: 'skein_service_running_replicas{node="a",service="web"}', values: "2x2 stale" }
      - { series: 'skein_service_desired_replicas{node="b",service="web"}', values: "3x10" }
      - { series: 'skein_service_running_replicas{node="b",service="web"}', values: "2x10" }
    alert_rule_test:
      - { eval_time: 4m, alertname: SkeinReplicasMissing, exp_alerts: [] }
      - eval_time: 6m
        alertname: SkeinReplicasMissing
        exp_alerts:
          - exp_labels: { service: web, severity: critical }
            exp_annotations: { summary: "web lacks replicas. Run: skein explain web" }

  - name: the leader disappears
    interval: 1m
    input_series:
      - { series: 'skein_raft_is_leader{node="a"}', values: "1x2 stale" }
      - { series: 'skein_raft_is_leader{node="b"}', values: "0x10" }
    alert_rule_test:
      - { eval_time: 2m, alertname: SkeinNoLeader, exp_alerts: [] }
      - eval_time: 5m
        alertname: SkeinNoLeader
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "The cluster has no leader, so changes are rejected. Run: skein doctor"

  - name: a certificate with two days left is reported, unless it lasts only six
    interval: 1m
    input_series:
      - { series: 'skein_certificate_expiry_timestamp_seconds{secret="old"}', values: "172800x10" }
      - { series: 'skein_certificate_expiry_timestamp_seconds{secret="new"}', values: "7776000x10" }
      - { series: 'skein_certificate_lifetime_seconds{secret="old"}', values: "7776000x10" }
      - { series: 'skein_certificate_expiry_timestamp_seconds{secret="short"}', values: "172800x10" }
      - { series: 'skein_certificate_lifetime_seconds{secret="short"}', values: "518400x10" }
    alert_rule_test:
      - eval_time: 6m
        alertname: SkeinCertificateExpiring
        exp_alerts:
          - exp_labels: { secret: old, severity: warning }
            exp_annotations: { summary: "The certificate in old expires within 7 days." }
