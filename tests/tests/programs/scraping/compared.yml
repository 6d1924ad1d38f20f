global:
  scrape_interval: 2s
  external_labels: {site: north}
scrape_configs:
  - job_name: hosts
    static_configs: [{targets: ["NODE"]}]
  - job_name: probes
    metrics_path: /probe
    params: {module: [web], other: ["a b&c", second]}
    static_configs: [{targets: ["http://PAGE/x?y=1"]}]
    relabel_configs:
      - {source_labels: [__address__], target_label: __param_target}
      - {source_labels: [__param_target], target_label: instance}
      - {target_label: __address__, replacement: "BLACKBOX"}
  - job_name: gateway
    honor_labels: true
    static_configs: [{targets: ["GATEWAY"]}]
  - job_name: gateway_exported
    static_configs: [{targets: ["GATEWAY"]}]
  - job_name: fixed_relabeled
    static_configs:
      - {targets: ["PAGE", "PAGE"], labels: {__meta_x_rack: "r1", name: "Straße É", a: same, b: same, gone: "1"}}
      - {targets: ["PAGE"], labels: {a: one, b: other}}
      - {targets: ["PAGE"], labels: {a: same, b: same, c: same}}
    relabel_configs:
      - {action: keepequal, source_labels: [a], target_label: b}
      - {action: dropequal, source_labels: [a], target_label: c}
      - {action: labelmap, regex: __meta_x_(.+)}
      - {action: uppercase, source_labels: [name], target_label: upper}
      - {action: LowerCase, source_labels: [name, none], target_label: lower}
      - {action: hashmod, source_labels: [name], modulus: 1000003, target_label: shard}
      - {source_labels: [a, rack], separator: "", regex: '(?P<word>[a-z]+)(\d)', target_label: "x_${2}", replacement: "$word $1x ${1}x $$"}
      - {target_label: gone, replacement: }
      - {action: keep, source_labels: [rack], regex: r1|r2}
    metric_relabel_configs:
      - {action: drop, source_labels: [__name__], regex: spaced}
      - {action: labeldrop, regex: twin}
  - job_name: fixed_honored
    honor_labels: true
    honor_timestamps: false
    file_sd_configs: [{files: ["*.json"]}]
    metric_relabel_configs: [{action: labelkeep, regex: "__name__|job|instance|le|twin"}]
  - {job_name: fixed_open, static_configs: [{targets: ["OPEN"]}]}
  - {job_name: fixed_cut, metrics_path: cut, static_configs: [{targets: ["OPEN"]}]}
  - {job_name: fixed_samples, sample_limit: 2, static_configs: [{targets: ["PAGE"]}]}
  - {job_name: fixed_labels, label_limit: 4, static_configs: [{targets: ["PAGE"]}]}
  - {job_name: fixed_names, label_name_length_limit: 9, static_configs: [{targets: ["PAGE"]}]}
  - {job_name: fixed_values, label_value_length_limit: 3, static_configs: [{targets: ["PAGE"]}]}
  - {job_name: fixed_body, body_size_limit: 20B, static_configs: [{targets: ["PAGE"]}]}
  - {job_name: fixed_targets, target_limit: 1, static_configs: [{targets: ["PAGE", "OPEN"]}]}
  - {job_name: fixed_proxy, proxy_url: "http://PAGE", static_configs: [{targets: [no-port.invalid]}]}
