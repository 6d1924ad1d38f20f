# Healthy machines that look like a fault, each beside the real fault. look_alikes.rs plays them.
#
# from: the state of the three hours before. A case can add to that of its machine. Values are as in states.yml.
# steps: how long each lasts, and how it differs from `from`. They are played `times` times.
# heard: a + for each firing, and a - for each resolution.

server:
  rule: HostLost
  labels: &host {job: node, instance: web}
  from: {up: 1}
  cases:
    a slow reboot:
      steps: [&announce [6s, {strobe_host_shutting_down: 1}], [14m, {up: 0}], &return [6s, {strobe_host_shutting_down: 0}], [20m, {}]]
      heard: ''
    a shutdown for good: {steps: [*announce, [16m, {up: 0}]], heard: +}
    a crash: {steps: [[3m, {up: 0}]], heard: +}
    a crash after a reboot: {steps: [*announce, [4m, {up: 0}], *return, [1m, {}], [3m, {up: 0}]], heard: +}
    two reboots for an update: {steps: [*announce, [5m, {up: 0}], *return, [3m, {}]], times: 2, heard: ''}
    a reboot loop: {steps: [*announce, [4m, {up: 0}], *return, [1m, {}]], times: 6, heard: +}

exporter on a server:
  rule: HostLost
  labels: {}
  from: {'up{instance="db"}': 1, 'up{instance="db:9187",job="postgres"}': 1, 'up{instance="db2:9187"}': 1}
  cases:
    it starts a minute after the agent:
      steps:
        - &announce_db [6s, {'strobe_host_shutting_down{instance="db",job="node"}': 1}]
        - [5m, {'up{instance="db"}': 0, 'up{instance="db:9187",job="postgres"}': 0}]
        - &return_db [1m, {'strobe_host_shutting_down{instance="db",job="node"}': 0, 'up{instance="db:9187",job="postgres"}': 0}]
        - [10m, {}]
      heard: ''
    it stays down: {steps: [*announce_db, [5m, {'up{instance="db"}': 0, 'up{instance="db:9187",job="postgres"}': 0}], *return_db, *return_db, *return_db], heard: +}
    another host's goes down: {steps: [*announce_db, [3m, {'up{instance="db2:9187"}': 0}]], heard: +}

NVMe drive:
  rule: DiskFailing
  labels: *host
  from:
    'node_disk_io_time_seconds_total{device="nvme0n1"}': +1/s
    'node_disk_reads_completed_total{device="nvme0n1"}': +0/s
    'node_disk_writes_completed_total{device="nvme0n1"}': +0.1/s
    'node_disk_read_time_seconds_total{device="nvme0n1"}': +0/s
    'node_disk_write_time_seconds_total{device="nvme0n1"}': +0.0001/s
    'node_disk_io_now{device="nvme0n1"}': 3
    node_procs_blocked: 0
  cases:
    idle with requests that were never counted as done: {steps: [[2h, {}]], heard: ''}
    idle while another disk is busy: {from: {'node_disk_io_now{device="nvme0n1"}': 0, node_procs_blocked: 4}, steps: [[2h, {}]], heard: ''}
    one more request is never counted as done: {steps: [[2h, {'node_disk_io_now{device="nvme0n1"}': 4}]], heard: ''}
    a deep queue stops:
      from: {'node_disk_io_now{device="nvme0n1"}': 32, 'node_disk_reads_completed_total{device="nvme0n1"}': +9000/s}
      steps: [[1h, {'node_disk_reads_completed_total{device="nvme0n1"}': +0/s}]]
      heard: +
    it hangs, and is taken offline:
      steps:
        - [20m, {node_procs_blocked: 4}]
        - [2h, {'node_disk_io_time_seconds_total{device="nvme0n1"}': +0/s, 'node_disk_writes_completed_total{device="nvme0n1"}': +0/s}]
      heard: +
    tasks wait for it: {steps: [[2h, {node_procs_blocked: 4}]], heard: +}
    its requests time out: {steps: [[2h, {'node_disk_write_time_seconds_total{device="nvme0n1"}': +3/s}]], heard: +}
    asynchronous requests hang: {steps: [[2h, {'node_disk_io_now{device="nvme0n1"}': 35}]], heard: +}

worn NVMe drive:
  rule: DiskFailing
  labels: {job: node, instance: web, device: nvme0}
  from:
    smartctl_device_smart_status: 0
    smartctl_device_critical_warning: 4
    smartctl_device_percentage_used: 131
    smartctl_device_available_spare: 100
    smartctl_device_available_spare_threshold: 10
    smartctl_device_media_errors: 0
  cases:
    only worn: {steps: [[2h, {}]], heard: ''}
    it becomes read-only: {steps: [[1h, {}], [10m, {smartctl_device_critical_warning: 12}]], heard: +}
    it has a media error: {steps: [[1h, {}], [10m, {smartctl_device_media_errors: 1}]], heard: +}
    the same warning without wear: {steps: [[10m, {smartctl_device_percentage_used: 0}]], heard: +}
    no spare blocks and no warning:
      steps: [[10m, {smartctl_device_smart_status: 1, smartctl_device_critical_warning: 0, smartctl_device_available_spare: 0}]]
      heard: +

SATA SSD:
  rule: DiskErrors
  labels: {job: node, instance: web, device: sda, attribute_value_type: raw}
  cases:
    187 is a rate: {steps: [[1h, {'smartctl_device_attribute{attribute_id="187",attribute_flags_short="POSR--"}': +900/s}]], heard: ''}
    187 counts errors: {steps: [[1h, {'smartctl_device_attribute{attribute_id="187",attribute_flags_short="-O--CK"}': +1/s}]], heard: +}
    198 counts operations in its upper bits:
      from: {'smartctl_device_attribute{attribute_id="198"}': 4294967296}
      steps: [[1h, {'smartctl_device_attribute{attribute_id="198"}': 38654705664}]]
      heard: ''
    198 has an error in its lower bits:
      from: {'smartctl_device_attribute{attribute_id="198"}': 4294967296}
      steps: [[1h, {'smartctl_device_attribute{attribute_id="198"}': 38654705665}]]
      heard: +
    197 is a copy of 5:
      from: &copies
        'smartctl_device_attribute{attribute_id="5",attribute_flags_short="-O--CK"}': 2
        'smartctl_device_attribute{attribute_id="197",attribute_flags_short="-O--CK"}': 2
      steps: [[1h, {}]]
      heard: ''
    both grow:
      from: *copies
      steps:
        - - 1h
          - 'smartctl_device_attribute{attribute_id="5",attribute_flags_short="-O--CK"}': 3
            'smartctl_device_attribute{attribute_id="197",attribute_flags_short="-O--CK"}': 3
      heard: +

mirror:
  rule: RaidDegraded
  labels: {job: node, instance: web, device: md9}
  from: {node_md_disks_required: 32, 'node_md_disks{state="active"}': 4, 'node_md_disks{state="failed"}': 0}
  cases:
    32 slots and 4 disks: {steps: [[2h, {}]], heard: ''}
    12 slots and 8 disks: {from: {node_md_disks_required: 12, 'node_md_disks{state="active"}': 8, strobe_md_mirror: 1}, steps: [[1h, {}]], heard: ''}
    a disk is added: {steps: [[3h, {'node_md_disks{state="active"}': 5}]], heard: ''}
    a member is faulty from the start: {from: {'node_md_disks{state="failed"}': 1}, steps: [[10m, {}]], heard: +}
    a member is gone after a reboot:
      steps:
        - [30m, {node_md_disks_required: absent, 'node_md_disks{state="active"}': absent}]
        - [26h, {'node_md_disks{state="active"}': 3}]
      heard: +
    a member is replaced: {steps: [[3h, {'node_md_disks{state="active"}': 3}], [15m, {}]], heard: +-}
    an ordinary one is degraded from the start:
      from: {node_md_disks_required: 3, 'node_md_disks{state="active"}': 1, strobe_md_mirror: 1}
      steps: [[10m, {}]]
      heard: +
    a RAID 6 is degraded from the start:
      from: {node_md_disks_required: 12, 'node_md_disks{state="active"}': 10, strobe_md_mirror: 0}
      steps: [[10m, {}]]
      heard: +

CPU:
  rule: Overheating
  labels: *host
  from: &cool_cpu
    'node_hwmon_temp_celsius{chip="platform_coretemp_0",sensor="temp1"}': 50
    'node_hwmon_temp_crit_celsius{chip="platform_coretemp_0",sensor="temp1"}': 100
    'node_hwmon_chip_names{chip="platform_coretemp_0",chip_name="coretemp"}': 1
    node_load1: 0.1
  cases:
    at its limit during a build:
      steps: [&build [90m, {'node_hwmon_temp_celsius{chip="platform_coretemp_0",sensor="temp1"}': 100, node_load1: 16}], [1h, {}]]
      heard: ''
    far above its limit under load:
      steps: [[10m, {'node_hwmon_temp_celsius{chip="platform_coretemp_0",sensor="temp1"}': 115, node_load1: 16}]]
      heard: +
    at its limit while idle, and then busy:
      steps: [[10m, {'node_hwmon_temp_celsius{chip="platform_coretemp_0",sensor="temp1"}': 100}], *build]
      heard: +

busy CPU:
  rule: CpuTooHot
  labels: *host
  from: *cool_cpu
  cases:
    a build: {steps: [*build, [3h, {}]], times: 2, heard: ''}
    it lasts: {steps: [*build, *build], heard: +}

backup disk:
  rule: FilesystemReadOnly
  labels: &data {job: node, instance: web, device: /dev/sdb1, mountpoint: /data, fstype: ext4}
  from: {node_filesystem_readonly: 1, strobe_filesystem_readonly_intended: 1}
  cases:
    writable for 3 hours a night:
      steps: [&writable [3h, {node_filesystem_readonly: 0, strobe_filesystem_readonly_intended: absent}], [4h, {}]]
      heard: ''
    an error while it is writable:
      steps: [*writable, [5m, {strobe_filesystem_readonly_intended: absent, strobe_filesystem_readonly_unexpected: 1}], [1h, {}]]
      heard: +

filling disk:
  rule: DiskFullSoon
  labels: *data
  from: {node_filesystem_size_bytes: 100e9, node_filesystem_avail_bytes: 40e9}
  cases:
    a backup ends with 8 % free, and a log goes on:
      steps: [[160m, {node_filesystem_avail_bytes: -3.333e6/s}], [3h, {node_filesystem_avail_bytes: -100/s}]]
      heard: ''
    a quick backup ends with 3 % free:
      steps: [[30m, {node_filesystem_avail_bytes: -20.5e6/s}], [3h, {node_filesystem_avail_bytes: -100/s}]]
      heard: ''
    it prunes itself at 95 %:
      steps: [[165m, {node_filesystem_avail_bytes: -3.535e6/s}], [5m, {}]]
      times: 6
      heard: +
    it fills in bursts:
      from: {node_filesystem_avail_bytes: 15e9}
      steps: [[1m, {node_filesystem_avail_bytes: -17e6/s}], [19m, {node_filesystem_avail_bytes: +0/s}]]
      times: 12
      heard: +

ZFS pool:
  rule: DiskFull
  labels: {job: node, instance: web, fstype: zfs}
  from:
    'node_filesystem_readonly{device="tank"}': 0
    'node_filesystem_readonly{device="tank/a"}': 0
    'node_filesystem_readonly{device="tank/b"}': 0
    'node_filesystem_size_bytes{device="tank"}': 500e9
    'node_filesystem_size_bytes{device="tank/a"}': 700e9
    'node_filesystem_size_bytes{device="tank/b"}': 800e9
    'node_filesystem_avail_bytes{device="tank"}': 500e9
    'node_filesystem_avail_bytes{device="tank/a"}': 500e9
    'node_filesystem_avail_bytes{device="tank/b"}': 500e9
  cases:
    it is full:
      steps:
        - - 1h
          - &full_pool
            'node_filesystem_size_bytes{device="tank"}': 1e9
            'node_filesystem_avail_bytes{device="tank"}': 1e9
            'node_filesystem_avail_bytes{device="tank/a"}': 1e9
            'node_filesystem_avail_bytes{device="tank/b"}': 1e9
        - [1h, {}]
      heard: +-
    it is full, and its first dataset is read-only: {from: {'node_filesystem_readonly{device="tank"}': 1}, steps: [[1h, *full_pool]], heard: +}
    it is full, and another dataset becomes the first:
      steps: [[30m, {<<: *full_pool, 'node_filesystem_readonly{device="tank"}': 1}], [1h, *full_pool]]
      heard: +
    a small quota beside a large archive:
      from:
        'node_filesystem_readonly{device="tank"}': 1
        'node_filesystem_readonly{device="tank/a"}': 1
        'node_filesystem_size_bytes{device="tank/a"}': 2500e9
        'node_filesystem_size_bytes{device="tank/b"}': 5e9
        'node_filesystem_avail_bytes{device="tank/b"}': 3e9
      steps: [[30m, {}]]
      heard: ''
    one dataset reaches its quota: {steps: [[1h, {'node_filesystem_avail_bytes{device="tank/b"}': 0}]], heard: +}

swap on a kernel without PSI:
  rule: SwapStorm
  labels: *host
  from: {node_vmstat_pswpin: +0/s, node_vmstat_pswpout: +0/s, 'node_disk_read_bytes_total{device="sda"}': +1e5/s}
  cases:
    zram: {steps: [[2h, {node_vmstat_pswpin: +900/s, node_vmstat_pswpout: +900/s}]], heard: ''}
    a disk:
      steps: [[20m, {node_vmstat_pswpin: +900/s, node_vmstat_pswpout: +900/s, 'node_disk_read_bytes_total{device="sda"}': +3.7e6/s}]]
      heard: +

case fan:
  rule: FanFailed
  labels: {job: node, instance: web, chip: platform_nct6775_656}
  from: {'node_hwmon_fan_rpm{sensor="fan2"}': 0}
  cases:
    it turns only under load: {steps: [&turning [40m, {'node_hwmon_fan_rpm{sensor="fan2"}': 900}], [140m, {}]], times: 4, heard: ''}
    it stands still while it is driven: {steps: [*turning, [10m, {'node_hwmon_pwm{sensor="pwm2"}': 200}]], heard: +}
    it stalls, turns again, and dies:
      from: {'node_hwmon_fan_rpm{sensor="fan2"}': 900, 'node_hwmon_pwm{sensor="pwm2"}': 100}
      steps: [&stalled [50m, {'node_hwmon_fan_rpm{sensor="fan2"}': 0}], [140m, {}], *stalled]
      heard: +-+
    it has always turned, and stops:
      from: {'node_hwmon_fan_rpm{sensor="fan2"}': 900}
      steps: [[4h, {'node_hwmon_fan_rpm{sensor="fan2"}': 0}]]
      heard: +

systemd:
  rule: SystemdUnitFailed
  labels: *host
  cases:
    units that nothing needs:
      steps:
        - - 1h
          - 'strobe_systemd_unit_failed{name="fwupd-refresh.service"}': 1
            'strobe_systemd_unit_failed{name="systemd-networkd-wait-online@eth1.service"}': 1
            'node_systemd_unit_state{name="NetworkManager-wait-online.service",state="failed"}': 1
      heard: ''
    the firmware daemon: {steps: [[10m, {'strobe_systemd_unit_failed{name="fwupd.service"}': 1}]], heard: +}

container:
  rule: ContainerThrottled
  labels: {job: node, instance: web, name: export}
  from: {container_cpu_cfs_periods_total: +10/s, container_cpu_cfs_throttled_periods_total: +0/s}
  cases:
    a nightly job: {steps: [[5h, {container_cpu_cfs_throttled_periods_total: +10/s}], [19h, {}], [5h, {container_cpu_cfs_throttled_periods_total: +10/s}]], heard: ''}

drive bay:
  rule: ServerPartFailed
  labels: {job: node, instance: web, id: '7', type: Drive Slot}
  cases:
    it is empty: {from: {'ipmi_sensor_state{name="HDD 7"}': 2, 'strobe_ipmi_present{name="HDD 7"}': 0}, steps: [[1h, {}]], heard: ''}
    it is empty, by ipmi_exporter: {from: {'ipmi_sensor_state{name="HDD7 Presence"}': 2}, steps: [[1h, {}]], heard: ''}
    its drive has failed before the start: {from: {'ipmi_sensor_state{name="HDD 7"}': 2}, steps: [[10m, {}]], heard: +}
    its drive fails and vanishes:
      from: {'ipmi_sensor_state{name="NVMExpress 7"}': 0, 'strobe_ipmi_present{name="NVMExpress 7"}': 1}
      steps: [[1h, {'ipmi_sensor_state{name="NVMExpress 7"}': 2, 'strobe_ipmi_present{name="NVMExpress 7"}': 0}]]
      heard: +

cable on a host with a degraded bond:
  rule: LinkLost
  labels: *host
  from:
    'node_bonding_active{master="bond0"}': 1
    'node_bonding_slaves{master="bond0"}': 2
    'node_network_carrier{device="eth2"}': 1
    'node_network_receive_bytes_total{device="eth2"}': 1e9
    'node_network_iface_link{device="eth2"}': 4
    'node_network_iface_id{device="eth2"}': 4
    'node_network_flags{device="eth2"}': 4099
  cases:
    it belongs to the bond: {from: {'node_network_flags{device="eth2"}': 6147}, steps: [&unplugged [20m, {'node_network_carrier{device="eth2"}': 0}]], heard: ''}
    it does not: {steps: [*unplugged], heard: +}

site:
  rule: RequestsFailing
  labels: {job: node, instance: web, service: nginx, log: access.log}
  from: {&served 'strobe_http_requests_total{status="200"}': +10/s, &refused 'strobe_http_requests_total{status="502"}': +0/s}
  cases:
    a deploy: {steps: [[12s, {*served : +0/s, *refused : +10/s}], [10m, {}]], times: 3, heard: ''}
    a deploy of an idle site: {from: {*served : +0/s}, steps: [[12s, {*refused : +10/s}], [10m, {}]], heard: ''}
    one failure of an idle site: {from: {*served : +0/s}, steps: [[6s, {*refused : +0.1667/s}], [10m, {}]], heard: ''}
    a scanner: {steps: [[20m, {'strobe_http_requests_total{status="404"}': +50/s}]], heard: ''}
    a third fails: {steps: [[135s, {*served : +6.7/s, *refused : +3.3/s}]], heard: +}

database with an agent and an exporter:
  rule: DatabaseDown
  labels: {}
  from:
    &exported 'pg_up{instance="db:9187",job="postgres"}': 1
    &read 'pg_up{instance="db",job="node",service="postgres"}': 1
    &well 'strobe_service_down{instance="db",job="node",service="postgres"}': 0
  cases:
    a restart: {steps: [[1m, {*exported : 0}], [10m, {}]], heard: ''}
    only the exporter fails: {steps: [[3m, {*exported : 0}]], heard: +}
    it is killed:
      steps: [[20m, {*exported : 0, *read : 0, *well : absent, 'strobe_service_down{instance="db",job="node",service="postgres",reason="was killed"}': 1}], [5m, {}]]
      heard: +-
