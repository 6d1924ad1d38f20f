namespace: n
groups:
- name: g
  log_lines: 3
  rules:
  - {record: r, expr: 'sum by (a) (rate({a="b"}[1m]))'}
  - {alert: L, expr: 'label_replace(topk(1, rate({a="b"} |~ `c` | json [1m])), "d", "e", "", "") > 1 # |'}
  - {alert: K, keyword: {where: {a: b}, contains: [c, d], except: e, ignore_case: true, levels: error}}
  - {alert: R, rate: {logs: '{a="b"} | logfmt', matches: 'c+', below: 3, by: [d], seen_within: 2h}}
  - {alert: A, absence: {within: 10m}}
  - {alert: N, new_pattern: {only_problems: false}}
  - {alert: P, pattern_anomaly: {factor: 3, at_least: 9, based_on: 2h}}
