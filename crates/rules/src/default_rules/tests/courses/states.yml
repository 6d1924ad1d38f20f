# The healthy state of each part of a fleet, and one faulty state for each default rule. mod.rs plays them.
#
# Every series also gets the part's `labels`. A value is a number, a change such as `+5/s`, a time such as `now+60`, or
# `absent`. A fault lists only the series in which it differs from the healthy state.
#
# worst: what differs from the fault at its extreme.
# paused: what differs from the healthy state in a break of the fault, if a break repairs nothing.
# line: a line of the kernel's log, which the fault writes once a minute.
# fires_within, ends_within: 30m and 45m by default.

host:
  labels: &host {job: node, instance: web}
  healthy:
    up: 1
    node_time_seconds: now+0
    'strobe_exec_up{command="backup"}': 1
    'strobe_exec_status{command="backup"}': 0
    'strobe_collector_stuck_seconds{collector="zfs"}': 0
    strobe_kernel_attached: 1
    strobe_kernel_up: 1
    node_filefd_allocated: 2000
    node_filefd_maximum: 100000
    'node_filesystem_size_bytes{mountpoint="/run"}': 800e6
    'node_filesystem_avail_bytes{mountpoint="/run"}': 790e6
  faults:
    HostLost: {state: {up: 0}}
    ClockOff: {state: {node_time_seconds: now+300}, worst: {node_time_seconds: now-86400}}
    CommandFailing:
      state: {'strobe_exec_status{command="backup"}': 2}
      worst: {'strobe_exec_status{command="backup"}': absent, 'strobe_exec_up{command="backup"}': 0}
    CollectorStuck: {state: {'strobe_collector_stuck_seconds{collector="zfs"}': +1/s}}
    KernelProbesDetached:
      state: {strobe_kernel_attached: 0}
      worst: {strobe_kernel_attached: absent, strobe_kernel_up: 0}
    SystemdUnitFailed: {state: {'strobe_systemd_unit_failed{name="backup.service"}': 1}}
    KubeletUnverified: {state: {strobe_kubelet_verified: 0}, paused: {strobe_kubelet_verified: 1}}
    DiskIoErrors: {line: 'I/O error, dev sda, sector 2048 op 0x0:(READ) flags 0x0'}
    FilesystemCorrupt: {line: 'EXT4-fs error (device sda1): ext4_lookup:1855: inode #2: comm ls'}
    FilesystemShutDown:
      line: 'XFS (dm-0): Corruption of in-memory data (0x8) detected at xfs_trans_cancel.  Shutting down filesystem.'
      ends_within: 25h
    SoftLockup: {line: 'watchdog: BUG: soft lockup - CPU#3 stuck for 23s! [kworker/3:1:412]'}
    FileHandlesExhausted: {state: {node_filefd_allocated: 95000}, worst: {node_filefd_allocated: 100000}}
    RunDirectoryFull:
      state: {'node_filesystem_avail_bytes{mountpoint="/run"}': 20e6}
      worst: {'node_filesystem_avail_bytes{mountpoint="/run"}': 0}
    OomKills: {line: 'Memory cgroup out of memory: Killed process 71 (java) total-vm:9kB'}

PostgreSQL:
  labels: {job: node, instance: web, service: postgresql}
  healthy:
    pg_up: 1
    strobe_service_down: 0
    strobe_service_out_of_connections: 0
    strobe_service_lock_waiters: 0
    strobe_service_replication_stopped: 0
    pg_replication_lag_seconds: 0
    pg_settings_max_connections: 100
    pg_settings_superuser_reserved_connections: 3
    'pg_stat_activity_count{datname="shop",state="idle"}': 70
    strobe_service_open_fds: 600
    strobe_service_max_fds: 1024
  faults:
    DatabaseDown:
      state: {pg_up: 0, strobe_service_down: absent, 'strobe_service_down{reason="does not respond"}': 1}
      worst: {'strobe_service_down{reason="does not respond"}': absent, 'strobe_service_down{reason="was killed"}': 1}
    DatabaseLocked:
      state: {strobe_service_lock_waiters: 5, 'strobe_service_lock_blocker{user="alice",application="psql"}': 1}
      worst: {strobe_service_lock_waiters: 90, 'strobe_service_lock_blocker{user="alice",application="psql"}': absent}
    DatabaseConnectionsExhausted:
      state: {'pg_stat_activity_count{datname="shop",state="idle"}': 97}
      worst: {'pg_stat_activity_count{datname="shop",state="idle"}': absent, strobe_service_out_of_connections: 1}
    ReplicationStopped: {state: {strobe_service_replication_stopped: 1}}
    ReplicationLagging:
      state: {pg_replication_lag_seconds: +0.5/s}
      worst: {pg_replication_lag_seconds: 86400}
      paused: {pg_replication_lag_seconds: +0/s}
    DescriptorsExhausted: {state: {strobe_service_open_fds: 1000}}

Redis:
  labels: {job: node, instance: web, service: redis-server}
  healthy:
    redis_up: 1
    'redis_errors_total{err="OOM"}': +0/s
    redis_rdb_last_bgsave_status: 1
    redis_aof_last_write_status: 1
  faults:
    RedisOutOfMemory: {state: {'redis_errors_total{err="OOM"}': +1/s}}
    RedisCannotSave: {state: {redis_rdb_last_bgsave_status: 0}, worst: {redis_aof_last_write_status: 0}}

web server:
  labels: {job: node, instance: web, service: nginx, log: /var/log/nginx/access.log}
  healthy:
    'strobe_http_requests_total{status="200"}': +10/s
    'strobe_http_requests_total{status="500"}': +0.05/s
    'strobe_http_requests_total{status="502"}': +0/s
    strobe_http_median_duration_seconds: 0.02
    strobe_http_usual_duration_seconds: 0.02
  faults:
    RequestsFailing:
      state: {'strobe_http_requests_total{status="500"}': +5/s}
      worst: {'strobe_http_requests_total{status="200"}': +0/s, 'strobe_http_requests_total{status="502"}': +20/s}
    RequestsSlow: {state: {strobe_http_median_duration_seconds: 0.2}}

file system:
  labels: {job: node, instance: web, device: /dev/sda1, mountpoint: /data, fstype: ext4}
  healthy:
    node_filesystem_size_bytes: 100e9
    node_filesystem_avail_bytes: 10.5e9
    node_filesystem_files: 6e6
    node_filesystem_files_free: 5e6
    node_filesystem_readonly: 0
    strobe_fstab_mounted: 1
  faults:
    DiskFullSoon:
      state: {node_filesystem_avail_bytes: -1e6/s}
      worst: {node_filesystem_avail_bytes: 0}
      paused: {node_filesystem_avail_bytes: +0/s}
      fires_within: 2h
      ends_within: 1h
    DiskFull:
      state: {node_filesystem_avail_bytes: 0.5e9}
      worst: {node_filesystem_avail_bytes: 0, node_filesystem_files_free: 0, node_filesystem_readonly: 1}
    FilesystemNotMounted: {state: {strobe_fstab_mounted: 0}}
    FilesystemReadOnly: {state: {node_filesystem_readonly: 1}}

network mount:
  labels: {job: node, instance: web, device: 'nas:/export', mountpoint: /srv, fstype: nfs4}
  healthy: {node_filesystem_device_error: 0}
  faults:
    MountUnresponsive: {state: {node_filesystem_device_error: 1}}

memory:
  labels: *host
  healthy:
    node_memory_MemTotal_bytes: 16e9
    node_memory_MemAvailable_bytes: 8e9
    node_pressure_memory_stalled_seconds_total: +0/s
    node_pressure_memory_waiting_seconds_total: +0/s
    node_vmstat_oom_kill: +0/s
    node_vmstat_pswpin: +0/s
    node_vmstat_pswpout: +0/s
    'node_edac_correctable_errors_total{controller="0"}': +0/s
    'node_edac_uncorrectable_errors_total{controller="0"}': +0/s
  faults:
    MemoryExhausted:
      state:
        node_memory_MemAvailable_bytes: 0.2e9
        node_pressure_memory_stalled_seconds_total: +0.5/s
        node_pressure_memory_waiting_seconds_total: +0.7/s
      worst: {node_memory_MemAvailable_bytes: 0, node_vmstat_oom_kill: +0.1/s}
    SwapStorm:
      state: {node_vmstat_pswpin: +600/s, node_vmstat_pswpout: +700/s, node_pressure_memory_waiting_seconds_total: +0.3/s}
      worst: {node_vmstat_pswpin: +9000/s, node_vmstat_pswpout: +9000/s}
    MemoryErrors:
      state: {'node_edac_correctable_errors_total{controller="0"}': +1/s}
      worst: {'node_edac_correctable_errors_total{controller="0"}': +500/s}
      ends_within: 26h

array:
  labels: {job: node, instance: web, device: md0}
  healthy:
    node_md_disks_required: 2
    'node_md_disks{state="active"}': 2
    strobe_md_disks_missing: 0
    strobe_md_broken: 0
    strobe_md_inactive: 0
  faults:
    RaidDegraded:
      state: {'node_md_disks{state="active"}': 1, strobe_md_disks_missing: 1}
      worst: &unassembled
        node_md_disks_required: 0
        'node_md_disks{state="active"}': 0
        strobe_md_disks_missing: absent
        strobe_md_inactive: 1
    RaidFailed: {state: {strobe_md_broken: 1, strobe_md_disks_missing: 2}, worst: *unassembled}

drive:
  labels: *host
  healthy:
    strobe_hardware_up: 1
    'smartctl_device{device="sda"}': 1
    'smartctl_device_smart_status{device="sda"}': 1
    'smartctl_device_media_errors{device="sda"}': +0/s
    'smartctl_device_percentage_used{device="sda"}': 12
    'node_disk_io_time_seconds_total{device="sda"}': +0.2/s
    'node_disk_reads_completed_total{device="sda"}': +50/s
    'node_disk_writes_completed_total{device="sda"}': +50/s
    'strobe_mmc_life_used_ratio{device="mmcblk0",type="a"}': 0.1
    'ipmi_up{collector="ipmi"}': 1
  faults:
    DiskFailing:
      state: {'smartctl_device_smart_status{device="sda"}': 0}
      worst:
        'smartctl_device_smart_status{device="sda"}': absent
        'strobe_drive_state{device="sda",state="error"}': 1
        'node_disk_io_time_seconds_total{device="sda"}': +0/s
    DiskErrors:
      state: {'smartctl_device_media_errors{device="sda"}': +0.02/s}
      worst: {'smartctl_device_smart_status{device="sda"}': 0}
      ends_within: 26h
    DiskWornOut:
      state: {'smartctl_device_percentage_used{device="sda"}': 91}
      worst: {'smartctl_device_percentage_used{device="sda"}': 255, 'smartctl_device_smart_status{device="sda"}': 0}
    FlashWornOut:
      state: {'strobe_mmc_life_used_ratio{device="mmcblk0",type="a"}': 0.8}
      worst: {'strobe_mmc_life_used_ratio{device="mmcblk0",type="a"}': 1, 'strobe_mmc_pre_eol_level{device="mmcblk0"}': 2}
    HardwareNotWatched:
      state: {'ipmi_up{collector="ipmi"}': 0}

sensors:
  labels: *host
  healthy:
    'node_hwmon_temp_celsius{chip="nvme_nvme0",sensor="temp1"}': 45
    'node_hwmon_temp_crit_celsius{chip="nvme_nvme0",sensor="temp1"}': 84.85
    'node_hwmon_temp_celsius{chip="platform_coretemp_0",sensor="temp1"}': 50
    'node_hwmon_temp_crit_celsius{chip="platform_coretemp_0",sensor="temp1"}': 100
    'node_hwmon_chip_names{chip="platform_coretemp_0",chip_name="coretemp"}': 1
    'ipmi_sensor_state{id="3",name="Drive 0",type="Drive Slot"}': 0
    'strobe_ipmi_present{id="3",name="Drive 0",type="Drive Slot"}': 1
    'ipmi_sensor_state{id="4",name="ROMB Battery",type="Battery"}': 0
    'ipmi_fan_speed_state{id="1",name="FAN1"}': 0
    'ipmi_sensor_state{id="2",name="PS2 Status",type="Power Supply"}': 0
    'strobe_ipmi_present{id="2",name="PS2 Status",type="Power Supply"}': 1
    'node_hwmon_in_lcrit_alarm_volts{chip="firmware",sensor="in0"}': 0
    'node_hwmon_chip_names{chip="firmware",chip_name="rpi_volt"}': 1
  faults:
    Overheating:
      state: {'node_hwmon_temp_celsius{chip="nvme_nvme0",sensor="temp1"}': 86}
      worst: {'node_hwmon_temp_celsius{chip="nvme_nvme0",sensor="temp1"}': 115}
    FanFailed:
      state: {'ipmi_fan_speed_state{id="1",name="FAN1"}': 2}
      worst: {'ipmi_fan_speed_state{id="1",name="FAN1"}': NaN, ipmi_chassis_power_state: 0}
    PowerSupplyFailed:
      state: {'ipmi_sensor_state{id="2",name="PS2 Status",type="Power Supply"}': 2}
      worst:
        'ipmi_sensor_state{id="2",name="PS2 Status",type="Power Supply"}': 0
        'strobe_ipmi_present{id="2",name="PS2 Status",type="Power Supply"}': 0
    CpuTooHot:
      state: {'node_hwmon_temp_celsius{chip="platform_coretemp_0",sensor="temp1"}': 100}
      fires_within: 150m
    ServerPartFailed:
      state: {'ipmi_sensor_state{id="3",name="Drive 0",type="Drive Slot"}': 2}
      worst:
        'ipmi_sensor_state{id="3",name="Drive 0",type="Drive Slot"}': 0
        'strobe_ipmi_present{id="3",name="Drive 0",type="Drive Slot"}': 0
    BatteryFailed:
      state: {'ipmi_sensor_state{id="4",name="ROMB Battery",type="Battery"}': 2}
      worst: {'ipmi_sensor_state{id="4",name="ROMB Battery",type="Battery"}': NaN}
    Undervoltage: {state: {'node_hwmon_in_lcrit_alarm_volts{chip="firmware",sensor="in0"}': 0.001}, ends_within: 7h}

network:
  labels: *host
  healthy:
    # One member was never cabled.
    'node_bonding_slaves{master="bond0"}': 4
    'node_bonding_active{master="bond0"}': 3
    'node_network_receive_packets_total{device="eth0"}': +1000/s
    'node_network_receive_errs_total{device="eth0"}': +0/s
    'node_network_carrier{device="eth1"}': 1
    'node_network_receive_bytes_total{device="eth1"}': +1e5/s
    'node_network_iface_id{device="eth1"}': 3
    'node_network_iface_link{device="eth1"}': 3
    node_nf_conntrack_entries: 900
    node_nf_conntrack_entries_limit: 65536
  faults:
    ConntrackFull: {state: {node_nf_conntrack_entries: 62000}, worst: {node_nf_conntrack_entries: 65536}}
    LinkLost:
      state: {'node_network_carrier{device="eth1"}': 0, 'node_network_receive_bytes_total{device="eth1"}': +0/s}
      # The host has been rebooted.
      worst: {'node_network_receive_bytes_total{device="eth1"}': 0}
    BondDegraded: {state: {'node_bonding_active{master="bond0"}': 2}, worst: {'node_bonding_active{master="bond0"}': 0}}
    LinkErrors:
      state: {'node_network_receive_errs_total{device="eth0"}': +30/s}
      worst: {'node_network_receive_packets_total{device="eth0"}': +0/s}

container:
  labels: *host
  healthy:
    'container_oom_events_total{id="/shop",name="shop"}': +0/s
    'strobe_container_restarts_total{name="shop"}': +0/s
    'container_cpu_cfs_periods_total{name="shop"}': +10/s
    'container_cpu_cfs_throttled_periods_total{name="shop"}': +0/s
    strobe_kernel_cpus: 2
    'strobe_culprit_cpu_wait_seconds_total{name="shop"}': +0/s
    'strobe_workload_cpu_wait_by_cause_seconds_total{name="shop",cause="own"}': +0/s
    'strobe_workload_cpu_wait_by_cause_seconds_total{name="db",cause="neighbour"}': +0/s
  faults:
    ContainerOomKills: {state: {'container_oom_events_total{id="/shop",name="shop"}': +0.01/s}, ends_within: 1h}
    ContainerRestarting: {state: {'strobe_container_restarts_total{name="shop"}': +0.01/s}, fires_within: 40m}
    ContainerThrottled:
      state: {'container_cpu_cfs_throttled_periods_total{name="shop"}': +9/s}
      worst: {'container_cpu_cfs_throttled_periods_total{name="shop"}': +10/s}
      fires_within: 7h
    CpuPressure:
      state:
        'strobe_culprit_cpu_wait_seconds_total{name="shop"}': +2/s
        'strobe_workload_cpu_wait_by_cause_seconds_total{name="db",cause="neighbour"}': +2/s
      # Others make the host's waits ten times as long.
      worst: {'strobe_workload_cpu_wait_by_cause_seconds_total{name="db",cause="neighbour"}': +20/s}

site:
  labels: {job: strobe-check, instance: shop, check: 'https://shop.test/'}
  healthy:
    strobe_check_info: 1
    strobe_check_up: 1
    strobe_check_down: 0
    strobe_check_certificate_expiry_timestamp_seconds: now+5e6
    strobe_check_certificate_lifetime_seconds: 7776000
  faults:
    CheckFailing:
      state: {strobe_check_up: 0, strobe_check_down: 1, 'strobe_check_reason{reason="status 503"}': 1}
      worst: {'strobe_check_reason{reason="status 503"}': absent, 'strobe_check_reason{reason="connection refused"}': 1}
    ServiceCertificateEnding:
      state: {strobe_check_certificate_expiry_timestamp_seconds: now+259200}
      worst: {strobe_check_certificate_expiry_timestamp_seconds: now-3600}

probe:
  labels: {job: blackbox, instance: blog}
  healthy: {up: 1, probe_success: 1, probe_http_status_code: 200}
  faults:
    ProbeFailing: {state: {probe_success: 0, probe_http_status_code: 503}, worst: {probe_http_status_code: 0}}

pod:
  labels: {job: strobe-kubernetes, instance: kubernetes}
  healthy:
    up: 1
    'kube_pod_info{namespace="shop",pod="cart"}': 1
    'kube_pod_status_phase{namespace="shop",pod="cart",phase="Pending"}': 0
    'kube_pod_container_status_restarts_total{namespace="shop",pod="cart",container="app"}': +0/s
  faults:
    PodCrashLooping:
      state:
        'kube_pod_container_status_restarts_total{namespace="shop",pod="cart",container="app"}': +0.01/s
        'kube_pod_container_status_waiting_reason{namespace="shop",pod="cart",container="app",reason="CrashLoopBackOff"}': 1
      worst:
        'kube_pod_container_status_restarts_total{namespace="shop",pod="cart",container="app"}': +0/s
    PodCannotStart:
      state:
        'kube_pod_container_status_waiting_reason{namespace="shop",pod="cart",container="app",reason="ErrImagePull"}': 1
    PodPending:
      state: {'kube_pod_status_phase{namespace="shop",pod="cart",phase="Pending"}': 1}
      worst: {'kube_pod_status_unschedulable{namespace="shop",pod="cart"}': 1}
    JobFailed: {state: {'kube_job_failed{namespace="shop",job_name="dump",condition="true"}': 1}}
    MonitoringObjectRefused: {state: {'strobe_kubernetes_object_refused{kind="PodMonitor",name="cart"}': 1}}
    PodsNotWatched: {state: {up: 0}}

broker:
  labels: {broker: '2'}
  healthy:
    'strobe_log_output_lag_seconds{output="mysql"}': 1
    'strobe_finding{code="broker-down"}': 0
    'strobe_finding{code="store-refuses"}': 0
    'strobe_finding{code="shards-without-owner"}': 0
    'strobe_finding{code="redis-away"}': 0
    'strobe_finding{code="frames-lost"}': 0
    'strobe_finding{code="series-refused"}': 0
    'strobe_finding{code="sender-refused", user="alloy"}': 0
    'strobe_finding{code="logs-refused"}': 0
    'strobe_finding{code="samples-cut"}': 0
    'strobe_finding{code="sealing-fails"}': 0
    'strobe_finding{code="expiry-delayed"}': 0
    'strobe_finding{code="one-copy"}': 0
    'strobe_finding{code="archive-failing"}': 0
    'strobe_finding{code="forwarding-failing"}': 0
    'strobe_finding{code="discovery-failing"}': 0
    'strobe_finding{code="log-archive-gap"}': 0
    'strobe_finding{code="broker-crashes"}': 0
    'strobe_finding{code="leader-changes"}': 0
    'strobe_finding{code="not-sound"}': 0
    'strobe_finding{code="damage-found"}': 0
    'strobe_finding{code="clocks-differ"}': 0
    'strobe_finding{code="a-certificate-ends"}': 0
  faults:
    BrokerDown: {state: {'strobe_finding{code="broker-down"}': 1}}
    BrokerCrashing: {state: {'strobe_finding{code="broker-crashes"}': 1}}
    LeaderUnstable: {state: {'strobe_finding{code="leader-changes"}': 1}}
    BrokerDiskFull: {state: {'strobe_finding{code="store-refuses"}': 1}}
    ShardsWithoutOwner: {state: {'strobe_finding{code="shards-without-owner"}': 1}}
    RedisAway: {state: {'strobe_finding{code="redis-away"}': 1}}
    RowsLost: {state: {'strobe_finding{code="frames-lost"}': 1}}
    SeriesRefused: {state: {'strobe_finding{code="series-refused"}': 1}}
    SenderRefused: {state: {'strobe_finding{code="sender-refused", user="alloy"}': 1}}
    LogsRefused: {state: {'strobe_finding{code="logs-refused"}': 1}}
    SizeLimitCutsRetention: {state: {'strobe_finding{code="samples-cut"}': 1}}
    SealingFails: {state: {'strobe_finding{code="sealing-fails"}': 1}}
    ExpiryDelayed: {state: {'strobe_finding{code="expiry-delayed"}': 1}}
    DataHasOneCopy: {state: {'strobe_finding{code="one-copy"}': 1}}
    ArchiveFailing: {state: {'strobe_finding{code="archive-failing"}': 1}}
    ForwardingFailing: {state: {'strobe_finding{code="forwarding-failing"}': 1}}
    DiscoveryFailing: {state: {'strobe_finding{code="discovery-failing"}': 1}}
    LogOutputBehind:
      state: {'strobe_log_output_lag_seconds{output="mysql"}': 400}
      worst: {'strobe_log_output_lag_seconds{output="mysql"}': +1/s}
    LogArchiveGap: {state: {'strobe_finding{code="log-archive-gap"}': 1}}
    BrokerNotSound: {state: {'strobe_finding{code="not-sound"}': 1}}
    DataDamaged: {state: {'strobe_finding{code="damage-found"}': 1}}
    BrokerClockOff: {state: {'strobe_finding{code="clocks-differ"}': 1}}
    CertificateEnding: {state: {'strobe_finding{code="a-certificate-ends"}': 1}}
