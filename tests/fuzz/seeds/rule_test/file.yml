rule_files: [r.yml]          # paths or globs, relative to this file
evaluation_interval: 1m
tests:
  - name: a host goes away
    input_series:
      - series: up{instance="db1"}
        values: 1 1 0x10         # 5+2x3 is 5 7 9 11; _ is a gap; stale ends a series
    alert_rule_test:
      - eval_time: 8m
        alertname: Down
        exp_alerts:
          - exp_labels: {instance: db1}
    promql_expr_test:
      - {expr: sum(up), eval_time: 1m, exp_samples: [{value: 1}]}
