# The rules for arrays and drives. Run it with `strobe rules test`. Each host is one case, and is named after it.
rule_files: [../default.yml]
evaluation_interval: 2m

tests:
  - name: a broken array has one alert, and a container or a scrub has none
    interval: 1m
    input_series:
      - {series: 'strobe_md_broken{instance="raid0",device="md0"}', values: 0x9 1x20}
      - {series: 'strobe_md_disks_missing{instance="raid0",device="md0"}', values: 0x9 1x20}
      - {series: 'strobe_md_inactive{instance="unassembled",device="md127"}', values: 1x30}
      - {series: 'strobe_md_disks_missing{instance="idle mirror",device="md0"}', values: 0x9 1x20}
      - {series: 'strobe_md_disks_missing{instance="mirror",device="md0"}', values: 0x9 1x5 0x14}
      - {series: 'node_md_disks_required{instance="mirror",device="md0"}', values: 2x30}
      - {series: 'node_md_disks{instance="mirror",device="md0",state="active"}', values: 2x15 1x14}
      - {series: 'node_zfs_zpool_state{instance="suspended",zpool="tank",state="suspended"}', values: 0x9 1x20}
      - {series: 'node_zfs_zpool_state{instance="faulted",zpool="tank",state="faulted"}', values: 0x9 1x20}
      - {series: 'strobe_btrfs_devices_missing{instance="btrfs",uuid="u1"}', values: 0x9 1x20}
      - {series: 'node_btrfs_device_errors_total{instance="btrfs",uuid="u1",devid="2",type="write"}', values: 0x9 5+5x20}
      # A degraded pool that is then suspended has not recovered.
      - {series: 'node_zfs_zpool_state{instance="worse",zpool="tank",state="degraded"}', values: 1x9 0x20}
      - {series: 'node_zfs_zpool_state{instance="worse",zpool="tank",state="suspended"}', values: 0x9 1x20}
      # Nor has a suspended pool that is then faulted.
      - {series: 'node_zfs_zpool_state{instance="still worse",zpool="tank",state="suspended"}', values: 1x9 0x20}
      - {series: 'node_zfs_zpool_state{instance="still worse",zpool="tank",state="faulted"}', values: 0x9 1x20}
      # These stay quiet.
      - {series: 'strobe_md_inactive{instance="imsm",device="md127"}', values: 0x30}
      - {series: 'node_md_state{instance="imsm",device="md127",state="inactive"}', values: 1x30}
      - {series: 'node_md_state{instance="imsm by node_exporter",device="md127",state="inactive"}', values: 1x30}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="RaidFailed",instance="raid0"}', value: 1}
          - {labels: '{alertname="RaidFailed",instance="unassembled"}', value: 1}
          - {labels: '{alertname="RaidFailed",instance="suspended"}', value: 1}
          - {labels: '{alertname="RaidFailed",instance="worse"}', value: 1}
          - {labels: '{alertname="RaidDegraded",instance="worse"}', value: 1}
          - {labels: '{alertname="RaidDegraded",instance="idle mirror"}', value: 1}
          - {labels: '{alertname="RaidDegraded",instance="mirror"}', value: 1}
          - {labels: '{alertname="RaidFailed",instance="faulted"}', value: 1}
          - {labels: '{alertname="RaidFailed",instance="still worse"}', value: 1}
          - {labels: '{alertname="RaidDegraded",instance="btrfs"}', value: 1}
      - expr: changes(ALERTS_FOR_STATE[3d]) > 0
        eval_time: 30m
        exp_samples: []

  - name: an array that vanishes has not recovered, and one that returns whole has
    interval: 1m
    input_series:
      - {series: 'up{job="node",instance="a"}', values: 1x30}
      - {series: 'strobe_btrfs_devices_missing{job="node",instance="a",uuid="gone"}', values: 1x9 stale}
      - {series: 'strobe_btrfs_devices_missing{job="node",instance="a",uuid="back"}', values: 1x9 stale _x5 0x14}
      - {series: 'node_zfs_zpool_state{job="node",instance="a",zpool="gone",state="suspended"}', values: 1x9 stale}
      - {series: 'node_zfs_zpool_state{job="node",instance="a",zpool="back",state="suspended"}', values: 1x9 stale _x5 0x14}
      - {series: 'strobe_md_inactive{job="node",instance="a",device="back"}', values: 1x9 stale _x5 0x14}
    promql_expr_test:
      - expr: count by (alertname, uuid, zpool, device) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="RaidDegraded",uuid="gone"}', value: 1}
          - {labels: '{alertname="RaidFailed",zpool="gone"}', value: 1}

  - name: a failing drive has one alert, whichever sources report it
    interval: 1m
    input_series:
      # It was failing before Strobe was installed.
      - {series: 'smartctl_device_smart_status{instance="failed",device="sda"}', values: 0x60}
      - {series: 'smartctl_device_percentage_used{instance="failed",device="sda"}', values: 120x60}
      - {series: 'smartctl_device_attribute{instance="failed",device="sda",attribute_id="197",attribute_value_type="raw"}', values: 80x60}
      # The text file of smartmon.sh or smartmon.py reports it at the same time, or later.
      - {series: 'smartctl_device_smart_status{instance="both",device="sda"}', values: 1x9 0x50}
      - {series: 'smartmon_device_smart_healthy{instance="both",disk="/dev/sda",type="sat"}', values: 1x9 0x50}
      - {series: 'smartctl_device_smart_status{instance="both.py",device="sda"}', values: 1x9 0x50}
      - {series: 'smartmon_device_smart_healthy{instance="both.py",device="/dev/sda",disk="0"}', values: 1x9 0x50}
      - {series: 'smartctl_device_smart_status{instance="later",device="sda"}', values: 1x9 0x50}
      - {series: 'smartmon_device_smart_healthy{instance="later",disk="/dev/sda",type="sat"}', values: 1x19 0x40}
      - {series: 'smartctl_device_smart_status{instance="later.py",device="sda"}', values: 1x9 0x50}
      - {series: 'smartmon_device_smart_healthy{instance="later.py",device="/dev/sda",disk="0"}', values: 1x19 0x40}
      # It hangs for the kernel and for strobe-hardware.
      - {series: 'strobe_drive_state{instance="hanging",device="nvme0",state="hanging",serial_number="S1"}', values: _x11 1x49}
      - {series: 'node_disk_io_time_seconds_total{instance="hanging",device="nvme0n1"}', values: 0x9 0+60x50}
      - {series: 'node_disk_reads_completed_total{instance="hanging",device="nvme0n1"}', values: 0x60}
      - {series: 'node_disk_writes_completed_total{instance="hanging",device="nvme0n1"}', values: 0x60}
      - {series: 'strobe_drive_state{instance="hanging idle",device="sdb",state="hanging",serial_number="S2"}', values: _x10 1x50}
      - {series: 'strobe_drive_state{instance="dead",device="nvme0",state="error",serial_number="S3"}', values: _x10 1x50}
      - {series: 'smartctl_device_smart_status{instance="dead",device="nvme0"}', values: 1x60}
      - {series: 'node_nvme_info{instance="dead",device="nvme0",state="dead"}', values: _x10 1x50}
      # Its commands begin to fail, and the helper is restarted and forgets its values.
      - {series: 'strobe_drive_state{instance="error",device="sda",state="error",serial_number="S4"}', values: _x10 1x50}
      - {series: 'smartctl_device_smart_status{instance="error",device="sda"}', values: 1x19 stale}
      # A drive that has never answered is only unwatched.
      - {series: 'strobe_drive_state{instance="unreadable",device="sda",state="error",serial_number="S5"}', values: 1x60}
      # Heat fails the verdict too. smartctl_exporter's series raise what they always have.
      - {series: 'strobe_hardware_up{instance="hot"}', values: 1x60}
      - {series: 'smartctl_device_smart_status{instance="hot",device="nvme0"}', values: 1x9 0x50}
      - {series: 'smartctl_device_critical_warning{instance="hot",device="nvme0"}', values: 0x9 2x50}
      - {series: 'node_hwmon_temp_celsius{instance="hot",chip="nvme_nvme0",sensor="temp1"}', values: 40x9 86x50}
      - {series: 'node_hwmon_temp_crit_celsius{instance="hot",chip="nvme_nvme0",sensor="temp1"}', values: 84.85x60}
      - {series: 'smartctl_device_smart_status{instance="hot:9633",device="nvme0"}', values: 1x9 0x50}
      - {series: 'smartctl_device_critical_warning{instance="hot:9633",device="nvme0"}', values: 0x9 2x50}
      # These stay quiet.
      - {series: 'strobe_drive_state{instance="quiet",device="sda",state="asleep"}', values: 1x60}
      - {series: 'strobe_drive_state{instance="quiet",device="sdb",state="usb"}', values: 1x60}
      - {series: 'strobe_drive_state{instance="quiet",device="sdc",state="hanging"}', values: _x10 1 1 stale}
    promql_expr_test:
      - expr: count by (alertname, instance, device, disk) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 60m
        exp_samples: &failing_drives
          - {labels: '{alertname="DiskFailing",instance="failed",device="sda"}', value: 1}
          - {labels: '{alertname="DiskFailing",instance="both",disk="/dev/sda"}', value: 1}
          - {labels: '{alertname="DiskFailing",instance="both.py",device="/dev/sda",disk="0"}', value: 1}
          - {labels: '{alertname="DiskFailing",instance="later",device="sda"}', value: 1}
          - {labels: '{alertname="DiskFailing",instance="later.py",device="sda"}', value: 1}
          - {labels: '{alertname="DiskFailing",instance="hanging",device="nvme0n1"}', value: 1}
          - {labels: '{alertname="DiskFailing",instance="hanging idle",device="sdb"}', value: 1}
          - {labels: '{alertname="DiskFailing",instance="dead",device="nvme0"}', value: 1}
          - {labels: '{alertname="DiskFailing",instance="error",device="sda"}', value: 1}
          - {labels: '{alertname="HardwareNotWatched",instance="unreadable",device="sda"}', value: 1}
          - {labels: '{alertname="Overheating",instance="hot"}', value: 1}
          - {labels: '{alertname="DiskFailing",instance="hot:9633",device="nvme0"}', value: 1}
      - {expr: 'count by (alertname, instance, device, disk) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: *failing_drives}
      - {expr: 'count by (alertname, instance, device, disk) (ALERTS{alertstate="firing"})', eval_time: 60m, exp_samples: *failing_drives}

  - name: growing errors and pending sectors fire, old errors do not
    interval: 1m
    input_series:
      - {series: 'smartctl_device_attribute{instance="growing",device="sda",attribute_id="5",attribute_value_type="raw"}', values: 8x9 16x50}
      - {series: 'smartctl_device_attribute{instance="growing",device="sda",attribute_id="197",attribute_value_type="raw"}', values: 0x9 8x9 0x40}
      - {series: 'smartctl_device_attribute{instance="pending",device="sda",attribute_id="197",attribute_value_type="raw"}', values: 1x60}
      - {series: 'smartctl_device_media_errors{instance="nvme",device="nvme0"}', values: 0x9 1x50}
      - {series: 'smartctl_scsi_grown_defect_list{instance="sas",device="sda"}', values: 3x60}
      - {series: 'smartctl_read_total_uncorrected_errors{instance="sas",device="sda"}', values: 0x9 1x50}
      - {series: 'node_btrfs_device_errors_total{instance="btrfs",uuid="u1",devid="1",type="read"}', values: 0x9 2x50}
      - {series: 'node_btrfs_device_errors_total{instance="btrfs",uuid="u1",devid="1",type="corruption"}', values: 0x9 1x50}
      - {series: 'smartctl_device_percentage_used{instance="worn",device="nvme0"}', values: 90x60}
      # These stay quiet: old errors, counters that grow on healthy drives, and the pending sector of an MX500.
      - {series: 'smartctl_device_attribute{instance="old",device="sda",attribute_id="5",attribute_value_type="raw"}', values: 40x19 stale _x9 40x30}
      - {series: 'smartctl_device_attribute{instance="old",device="sda",attribute_id="1",attribute_value_type="raw"}', values: 0+9000x60}
      - {series: 'smartctl_device_attribute{instance="old",device="sda",attribute_id="187",attribute_value_type="value"}', values: 99x9 100x50}
      - {series: 'smartctl_device_attribute{instance="old",device="sda",attribute_id="197",attribute_value_type="value"}', values: 100x60}
      - {series: 'smartctl_device_num_err_log_entries{instance="old",device="nvme0"}', values: 0+1x60}
      - {series: 'smartctl_device_percentage_used{instance="old",device="nvme0"}', values: 89x60}
      - {series: 'node_btrfs_device_errors_total{instance="old",uuid="u2",devid="1",type="read"}', values: 7x60}
      - {series: 'smartctl_device_attribute{instance="mx500",device="sda",attribute_id="197",attribute_value_type="raw"}', values: 0x9 1x9 0x40}
      - {series: 'smartctl_device{instance="mx500",device="sda",model_name="CT1000MX500SSD1"}', values: 1x60}
      # After a reboot, sda is another drive.
      - {series: 'smartctl_device_attribute{instance="renamed",device="sda",attribute_id="5",attribute_value_type="raw"}', values: 0x19 40x40}
      - {series: 'smartctl_device{instance="renamed",device="sda",serial_number="A"}', values: 1x19}
      - {series: 'smartctl_device{instance="renamed",device="sda",serial_number="B"}', values: _x20 1x40}
    promql_expr_test:
      - expr: count by (alertname, instance) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 60m
        exp_samples: &drives_with_errors
          - {labels: '{alertname="DiskErrors",instance="growing"}', value: 1}
          - {labels: '{alertname="DiskErrors",instance="pending"}', value: 1}
          - {labels: '{alertname="DiskErrors",instance="nvme"}', value: 1}
          - {labels: '{alertname="DiskErrors",instance="sas"}', value: 1}
          - {labels: '{alertname="DiskErrors",instance="btrfs"}', value: 1}
          - {labels: '{alertname="DiskWornOut",instance="worn"}', value: 1}
      - {expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})', eval_time: 14m, exp_samples: *drives_with_errors}
      - {expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})', eval_time: 60m, exp_samples: *drives_with_errors}

  - name: errors fire for a day after the last one, and a failed drive for a day after it has vanished
    interval: 2m
    input_series:
      - {series: 'smartctl_device_media_errors{instance="once",device="nvme0"}', values: 0x9 1x830}
      - {series: 'smartctl_device_media_errors{instance="twice",device="nvme0"}', values: 0x9 1x299 2x530}
      - {series: 'smartctl_device_media_errors{instance="replaced",device="nvme0"}', values: 0x9 1x99 0x730}
      - {series: 'smartctl_device_smart_status{instance="vanished",device="sda"}', values: 1x729 0x9 stale}
      - {series: 'up{instance="vanished"}', values: 1x840}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertstate="firing"})
        eval_time: 23h
        exp_samples: [{labels: '{instance="once"}', value: 1}, {labels: '{instance="twice"}', value: 1}]
      - expr: count by (instance) (ALERTS{alertstate="firing"})
        eval_time: 28h
        exp_samples: [{labels: '{instance="twice"}', value: 1}, {labels: '{instance="vanished"}', value: 1}]
      - {expr: 'changes(ALERTS_FOR_STATE[2d]) > 0', eval_time: 28h, exp_samples: []}

  - name: alerts about drives name the part and keep the labels of the host
    interval: 1m
    input_series:
      - {series: 'strobe_btrfs_devices_missing{instance="a",team="db",uuid="u1"}', values: 1x10}
      - {series: 'strobe_md_broken{instance="a",team="db",device="md0"}', values: 1x10}
      - {series: 'smartctl_device_attribute{instance="a",team="db",device="sda",attribute_id="197",attribute_name="Current_Pending_Sector",attribute_value_type="raw"}', values: 8x10}
      - {series: 'smartctl_device_percentage_used{instance="a",team="db",device="nvme0"}', values: 93x10}
    alert_rule_test:
      - alertname: RaidDegraded
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, team: db, uuid: u1}
            exp_annotations:
              summary: The btrfs file system u1 on a has lost a disk
              description: Verify your backups, then replace the disk.
              runbook_url: /#/alerts/runbook?name=RaidDegraded
      - alertname: RaidFailed
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, team: db, device: md0}
            exp_annotations:
              summary: RAID array md0 on a is broken or did not assemble
              description: Its data is unavailable. Check cables and power first, and do not create it anew.
              runbook_url: /#/alerts/runbook?name=RaidFailed
      - alertname: DiskErrors
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, team: db, device: sda}
            exp_annotations:
              summary: Disk sda on a has unreadable sectors or new media errors
              description: Verify your backups and run a scrub. Replace the disk if the errors keep growing.
              runbook_url: /#/alerts/runbook?name=DiskErrors
      - alertname: DiskWornOut
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, team: db, device: nvme0}
            exp_annotations:
              summary: SSD nvme0 on a has used 93 % of its rated endurance
              description: Plan its replacement. Until then, reduce what is written to it.
              runbook_url: /#/alerts/runbook?name=DiskWornOut
