# The rules for memory, links, mounts, systemd units and unwatched hardware. Run it with `strobe rules test`. Each host is one
# case, and is named after it.
rule_files: [../default.yml]
evaluation_interval: 2m

tests:
  - name: the ARC counts as available down to its minimum
    interval: 1m
    input_series:
      - {series: 'node_memory_MemTotal_bytes{instance="cache"}', values: 128e9x10}
      - {series: 'node_memory_MemAvailable_bytes{instance="cache"}', values: 4e9x10}
      - {series: 'node_vmstat_oom_kill{instance="cache"}', values: 0x5 1x4}
      - {series: 'node_zfs_arc_size{instance="cache"}', values: 100e9x10}
      - {series: 'node_zfs_arc_c_min{instance="cache"}', values: 4e9x10}
      - {series: 'node_memory_MemTotal_bytes{instance="at minimum"}', values: 128e9x10}
      - {series: 'node_memory_MemAvailable_bytes{instance="at minimum"}', values: 4e9x10}
      - {series: 'node_vmstat_oom_kill{instance="at minimum"}', values: 0x5 1x4}
      - {series: 'node_zfs_arc_size{instance="at minimum"}', values: 100e9x4 32e9x5}
      - {series: 'node_zfs_arc_c_min{instance="at minimum"}', values: 32e9x10}
      - {series: 'node_memory_MemTotal_bytes{instance="no zfs"}', values: 128e9x10}
      - {series: 'node_memory_MemAvailable_bytes{instance="no zfs"}', values: 4e9x10}
      - {series: 'node_vmstat_oom_kill{instance="no zfs"}', values: 0x5 1x4}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="MemoryExhausted", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{instance="at minimum"}', value: 1}, {labels: '{instance="no zfs"}', value: 1}]

  - name: an uncorrectable memory error outlasts a reboot, and a few correctable ones stay quiet
    interval: 1m
    input_series:
      - {series: 'node_edac_uncorrectable_errors_total{instance="at install",controller="0"}', values: 1x120}
      - {series: 'node_edac_correctable_errors_total{instance="at install",controller="0"}', values: 0+500x120}
      # The error crashes the host, between two evaluations.
      - {series: 'node_edac_uncorrectable_errors_total{instance="crash",controller="0"}', values: 0x10 1 stale _x7 0x100}
      - {series: 'up{instance="crash"}', values: 1x11 0x7 1x100}
      - {series: 'node_edac_correctable_errors_total{instance="burst",controller="0"}', values: 0x2 150x117}
      - {series: 'node_edac_correctable_errors_total{instance="steady",controller="0"}', values: 0+2x120}
      - {series: 'node_edac_correctable_errors_total{instance="few",controller="0"}', values: 9000+1x70 0x49}
    promql_expr_test:
      - expr: count by (instance, severity) (ALERTS{alertname="MemoryErrors", alertstate="firing"})
        eval_time: 110m
        exp_samples:
          - {labels: '{instance="at install",severity="critical"}', value: 1}
          - {labels: '{instance="crash",severity="critical"}', value: 1}
          - {labels: '{instance="burst",severity="warning"}', value: 1}
          - {labels: '{instance="steady",severity="warning"}', value: 1}

  - name: a bond fires until its link returns, and unused members stay quiet
    interval: 1m
    input_series:
      - {series: 'node_bonding_slaves{instance="at install",master="bond0"}', values: 2x70}
      - {series: 'node_bonding_active{instance="at install",master="bond0"}', values: 1x60 2x9}
      # One of its four members was never cabled.
      - {series: 'node_bonding_slaves{instance="two of four",master="bond0"}', values: 4x70}
      - {series: 'node_bonding_active{instance="two of four",master="bond0"}', values: 3x9 2x50 3x9}
      - {series: 'node_bonding_slaves{instance="all down",master="bond0"}', values: 2x70}
      - {series: 'node_bonding_active{instance="all down",master="bond0"}', values: 2x9 0x50 2x9}
      - {series: 'node_bonding_slaves{instance="card gone",master="bond0"}', values: 2x9 1x50 2x9}
      - {series: 'node_bonding_active{instance="card gone",master="bond0"}', values: 2x9 1x50 2x9}
      # These stay quiet. The kernel counts the backup link of an active-backup bond as active.
      - {series: 'node_bonding_slaves{instance="quiet",master="backup"}', values: 2x70}
      - {series: 'node_bonding_active{instance="quiet",master="backup"}', values: 2x9 1 1 2x58}
      - {series: 'node_bonding_slaves{instance="quiet",master="empty"}', values: 0x70}
      - {series: 'node_bonding_active{instance="quiet",master="empty"}', values: 0x70}
      - {series: 'node_bonding_slaves{instance="quiet",master="unused"}', values: 2x70}
      - {series: 'node_bonding_active{instance="quiet",master="unused"}', values: 0x70}
      - {series: 'node_bonding_slaves{instance="quiet",master="spare"}', values: 4x70}
      - {series: 'node_bonding_active{instance="quiet",master="spare"}', values: 2x70}
      - {series: 'node_bonding_slaves{instance="quiet",master="single"}', values: 1x70}
      - {series: 'node_bonding_active{instance="quiet",master="single"}', values: 1x70}
    promql_expr_test:
      - expr: count by (instance) (last_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 70m
        exp_samples: &bonds
          - {labels: '{instance="at install"}', value: 1}
          - {labels: '{instance="two of four"}', value: 1}
          - {labels: '{instance="all down"}', value: 1}
          - {labels: '{instance="card gone"}', value: 1}
      - {expr: 'count by (instance) (ALERTS{alertname="BondDegraded", alertstate="firing"})', eval_time: 16m, exp_samples: *bonds}
      - {expr: 'count by (instance) (ALERTS{alertname="BondDegraded", alertstate="firing"})', eval_time: 60m, exp_samples: *bonds}
      - {expr: ALERTS, eval_time: 66m, exp_samples: []}

  - name: a lost link and a dead mount fire, and those that never worked stay quiet
    interval: 1m
    input_series:
      - {series: 'node_network_carrier{instance="cable",device="eth1"}', values: 1x14 0x20}
      - {series: 'node_network_receive_bytes_total{instance="cable",device="eth1"}', values: 5e9x35}
      - {series: 'node_network_iface_id{instance="cable",device="eth1"}', values: 3x35}
      - {series: 'node_network_iface_link{instance="cable",device="eth1"}', values: 3x35}
      - {series: 'node_filesystem_device_error{instance="nfs",mountpoint="/srv"}', values: 0x14 1x20}
      # node_exporter puts the error into a label.
      - {series: 'node_filesystem_device_error{instance="nfs:9100",mountpoint="/srv"}', values: 0x14 stale}
      - {series: 'node_filesystem_device_error{instance="nfs:9100",mountpoint="/srv",device_error="mountpoint timeout"}', values: _x15 1x20}
      # These stay quiet: a VLAN of the lost link, a spare port, a port that was taken down, a forbidden mount, and the
      # neighbour of a dead one.
      - {series: 'node_network_carrier{instance="cable",device="eth1.7"}', values: 1x14 0x20}
      - {series: 'node_network_receive_bytes_total{instance="cable",device="eth1.7"}', values: 5e9x35}
      - {series: 'node_network_iface_id{instance="cable",device="eth1.7"}', values: 4x35}
      - {series: 'node_network_iface_link{instance="cable",device="eth1.7"}', values: 3x35}
      - {series: 'node_network_carrier{instance="spare",device="eth1"}', values: 0x35}
      - {series: 'node_network_receive_bytes_total{instance="spare",device="eth1"}', values: 0x35}
      - {series: 'node_network_iface_id{instance="spare",device="eth1"}', values: 3x35}
      - {series: 'node_network_iface_link{instance="spare",device="eth1"}', values: 3x35}
      - {series: 'node_network_carrier{instance="down",device="eth1"}', values: 1x14 stale}
      - {series: 'node_network_receive_bytes_total{instance="down",device="eth1"}', values: 5e9x35}
      - {series: 'node_filesystem_device_error{instance="nfs",mountpoint="/root/private"}', values: 1x35}
      - {series: 'node_filesystem_device_error{instance="nfs",mountpoint="/home"}', values: 0x15 1 0x18}
    promql_expr_test:
      - expr: count by (alertname, instance) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 34m
        exp_samples: &dead
          - {labels: '{alertname="LinkLost",instance="cable"}', value: 1}
          - {labels: '{alertname="MountUnresponsive",instance="nfs"}', value: 1}
          - {labels: '{alertname="MountUnresponsive",instance="nfs:9100"}', value: 1}
      - {expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})', eval_time: 34m, exp_samples: *dead}

  - name: a failed unit has one alert until it is reset, and transient units have none
    interval: 1m
    input_series:
      - {series: 'up{instance="a"}', values: 1x50}
      # The agent is restarted once, and has both of its collectors on.
      - {series: 'strobe_systemd_unit_failed{instance="a",name="backup.service"}', values: 1x9 stale 1x18 stale}
      - {series: 'node_systemd_unit_state{instance="a",name="backup.service",state="failed",type="oneshot"}', values: 1x9 stale 1x18 0x20}
      - {series: 'node_systemd_unit_state{instance="a",name="postgresql@14-main.service",state="failed",type="forking"}', values: 1x29 0x20}
      - {series: 'strobe_systemd_unit_failed{instance="a",name="ceph-osd@3.service"}', values: 1x29 stale}
      - {series: 'strobe_systemd_unit_failed{instance="a",name="run-backup.service"}', values: 1x29 stale}
      # These stay quiet.
      - {series: 'node_systemd_unit_state{instance="a",name="cron.service",state="active"}', values: 1x50}
      - {series: 'node_systemd_unit_state{instance="a",name="session-c2.scope",state="failed"}', values: 1x50}
      - {series: 'strobe_systemd_unit_failed{instance="a",name="session-41.scope"}', values: 1x50}
      - {series: 'strobe_systemd_unit_failed{instance="a",name="run-u17.service"}', values: 1x50}
      - {series: 'strobe_systemd_unit_failed{instance="a",name="run-r3f1c0d2e9ab44c55.service"}', values: 1x50}
      - {series: 'strobe_systemd_unit_failed{instance="a",name="run-p812-i1112.service"}', values: 1x50}
      - {series: 'strobe_systemd_unit_failed{instance="a",name="sshd@3-10.0.0.1:22-10.0.0.2:5100.service"}', values: 1x50}
      - {series: 'strobe_systemd_unit_failed{instance="a",name="systemd-coredump@0-1234-0.service"}', values: 1x50}
    promql_expr_test:
      - expr: sum by (name) (count_over_time(ALERTS{alertname="SystemdUnitFailed", alertstate="firing"}[1h]))
        eval_time: 50m
        exp_samples:
          - {labels: '{name="backup.service"}', value: 16}
          - {labels: '{name="postgresql@14-main.service"}', value: 16}
          - {labels: '{name="ceph-osd@3.service"}', value: 16}
          - {labels: '{name="run-backup.service"}', value: 16}

  - name: a helper that crashes has not repaired the BMC
    interval: 1m
    input_series:
      - {series: 'strobe_hardware_up{instance="a"}', values: 1x15 0x25}
      - {series: 'ipmi_up{instance="a",collector="ipmi"}', values: 0x15 stale}
    promql_expr_test:
      - expr: count by (cause) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{labels: '{cause="bmc"}', value: 1}, {labels: '{cause="helper"}', value: 1}]

  - name: hardware that is not watched has one alert for each cause
    interval: 1m
    input_series:
      - {series: 'strobe_hardware_up{instance="crashed"}', values: 0x20}
      - {series: 'ipmi_up{instance="crashed",collector="ipmi"}', values: 0x20}
      - {series: 'strobe_drive_state{instance="denied",device="sda",state="denied",serial_number="A"}', values: 1x20}
      - {series: 'strobe_drive_state{instance="denied",device="sdb",state="denied",serial_number="B"}', values: 1x20}
      - {series: 'ipmi_up{instance="bmc",collector="ipmi"}', values: 0x20}
      - {series: 'strobe_hardware_exporter{instance="unscraped",exporter="smartctl"}', values: 1x20}
      - {series: 'strobe_hardware_exporter{instance="unscraped",exporter="ipmi"}', values: 1x20}
      - {series: 'ipmi_up{instance="unscraped.example.org:9290",collector="ipmi"}', values: 1x20}
      # These stay quiet.
      - {series: 'strobe_hardware_exporter{instance="by-name",exporter="smartctl"}', values: 1x20}
      - {series: 'smartctl_device{instance="by-name:9633",device="sda"}', values: 1x20}
      - {series: 'strobe_hardware_exporter{instance="by-serial",exporter="smartctl"}', values: 1x20}
      - {series: 'strobe_drive_state{instance="by-serial",device="sda",state="exporter",serial_number="C"}', values: 1x20}
      - {series: 'smartctl_device{instance="10.0.0.7:9633",device="sda",serial_number="C"}', values: 1x20}
      - {series: 'ipmi_up{instance="no-dcmi:9290",collector="dcmi"}', values: 0x20}
      - {series: 'strobe_hardware_up{instance="stopped"}', values: 1x4 stale}
    alert_rule_test:
      - alertname: HardwareNotWatched
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, instance: crashed, cause: helper}
            exp_annotations:
              summary: strobe-hardware on crashed has stopped reporting
              description: &unwatched A failure of this hardware would raise no alert.
              runbook_url: &runbook /#/alerts/runbook?name=HardwareNotWatched
          - exp_labels: {severity: warning, instance: denied, cause: denied}
            exp_annotations: {summary: strobe-hardware on denied lacks the rights to read drives, description: *unwatched, runbook_url: *runbook}
          - exp_labels: {severity: warning, instance: bmc, cause: bmc}
            exp_annotations: {summary: The BMC of bmc does not answer, description: *unwatched, runbook_url: *runbook}
          - exp_labels: {severity: warning, instance: unscraped, cause: exporter, exporter: smartctl}
            exp_annotations: {summary: 'smartctl_exporter runs on unscraped, but its metrics do not arrive', description: *unwatched, runbook_url: *runbook}
