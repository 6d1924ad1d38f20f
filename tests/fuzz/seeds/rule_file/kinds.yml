groups:
- name: g
  rules:
  - {record: r, expr: 'sum(rate(a[1m]))'}
  - {alert: T, threshold: {metric: a, where: {b: c}, above: 9, ends_at: 8}, keep_firing_for: 1m}
  - alert: C
    combination: {any: [{anomaly: {by: b}}, {trend: {metric: a, falls_to: 0, within: 4h}}]}
    annotations:
      a: '{{ range query "a" }}{{ printf "%.2f %[1]v" .Value }}{{ end }}{{ humanizeDuration $value }}'
      b: '{{ reReplaceAll "(.*)" "$1" $labels.b }}{{ (toTime $value).Format "15:04" }}'
