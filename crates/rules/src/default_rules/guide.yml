# What each rule of default.yml means, what its alerts chart, and which of its numbers can be changed.
# chart: each label of `by` that an alert has is added to every selector of `expr`. `has_threshold` draws the threshold.
# threshold: in the rule, every occurrence of a place's `text` is replaced. {} stands for the value times `scale`.
# A rule on a single state or log line has no chart, which would be a flat line.

HostLost:
  meaning: 'A host or a scrape target has been down or unreachable for 2 minutes, or for 15 after a clean shutdown.'
  chart:
    title: Reachable
    unit: state
    topic: host
    by: [instance, agent_host, job, cluster, metrics_path]
    expr: 'up'

CheckFailing:
  meaning: 'A check of a site, a port or a job has been failing for a minute.'
  chart:
    title: Check passes
    unit: state
    topic: other
    by: [instance, check]
    expr: '1 - max by (instance, check) (strobe_check_down)'

ProbeFailing:
  meaning: 'A probe of blackbox_exporter has been failing for 2 minutes.'
  chart:
    title: Probe passes
    unit: state
    topic: other
    by: [instance, agent_host, job]
    expr: 'probe_success'

CommandFailing:
  meaning: 'A command that an agent runs has failed, or reported a critical or unknown state, for 5 minutes.'
  chart:
    title: Command passes
    unit: state
    topic: other
    by: [instance, command]
    expr: 'strobe_exec_up == 0 or strobe_exec_status < bool 2 or strobe_exec_up'

DiskFullSoon:
  meaning: 'A file system has under {threshold} % free, and at its current rate will be full within 4 hours.'
  chart:
    title: Free space
    unit: percent
    topic: filesystem
    by: [instance, agent_host, mountpoint]
    has_threshold: true
    expr: '100 * node_filesystem_avail_bytes / (node_filesystem_size_bytes - node_filesystem_free_bytes + node_filesystem_avail_bytes or node_filesystem_size_bytes)'
  threshold:
    label: Only with free space below
    unit: percent
    default: 10
    min: 1
    max: 80
    places: [{text: 'space < {}', scale: 0.01}, {text: 'space >= {}', scale: 0.01}]

DiskFull:
  meaning: 'A file system has under {threshold} % of its space or 1 % of its inodes free. With a threshold of 1 % or less, 5 GB of free space is always enough.'
  chart:
    title: Free space and inodes
    unit: percent
    topic: filesystem
    by: [instance, agent_host, mountpoint]
    has_threshold: true
    expr: |-
      label_replace(100 * node_filesystem_avail_bytes / (node_filesystem_size_bytes - node_filesystem_free_bytes + node_filesystem_avail_bytes or node_filesystem_size_bytes), "free", "space", "", "")
      or label_replace(100 * node_filesystem_files_free / (node_filesystem_files > 0), "free", "inodes", "", "")
  threshold:
    label: Free space below
    unit: percent
    default: 1
    min: 0.1
    max: 50
    places: [{text: 'space < {}', scale: 0.01}, {text: 'space >= {}', scale: 0.01}, {text: '({} <= bool', scale: 0.01}]

FilesystemReadOnly:
  meaning: 'A file system that should be writable has become read-only.'
  chart:
    title: Writable
    unit: state
    topic: filesystem
    by: [instance, agent_host, mountpoint]
    expr: '1 - node_filesystem_readonly'

FilesystemNotMounted:
  meaning: 'A file system that /etc/fstab requires has not been mounted for 5 minutes.'
  chart:
    title: Mounted
    unit: state
    topic: filesystem
    by: [instance, mountpoint]
    expr: 'strobe_fstab_mounted'

MountUnresponsive:
  meaning: 'A mount has been hanging or failing for 5 minutes.'
  chart:
    title: Responds
    unit: state
    topic: filesystem
    by: [instance, agent_host, mountpoint]
    expr: '1 - max without (device_error) (node_filesystem_device_error)'

RunDirectoryFull:
  meaning: '/run has had under 5 % of its space or inodes free for 5 minutes.'
  chart:
    title: Free space
    unit: percent
    topic: filesystem
    by: [instance, agent_host]
    expr: '100 * node_filesystem_avail_bytes{mountpoint="/run"} / node_filesystem_size_bytes{mountpoint="/run"}'

ConntrackFull:
  meaning: 'The connection-tracking table of a host has been over 90 % full for 5 minutes.'
  chart:
    title: Table in use
    unit: percent
    topic: network
    by: [instance, agent_host]
    expr: '100 * node_nf_conntrack_entries / node_nf_conntrack_entries_limit'

FileHandlesExhausted:
  meaning: 'A host has used over 90 % of its file handles for 5 minutes.'
  chart:
    title: File handles in use
    unit: percent
    topic: other
    by: [instance, agent_host]
    expr: '100 * node_filefd_allocated / node_filefd_maximum'

MemoryExhausted:
  meaning: 'A host has under {threshold} % of its memory available, and its processes are stalling or being killed.'
  chart:
    title: Memory available
    unit: percent
    topic: memory
    by: [instance, agent_host]
    has_threshold: true
    expr: '100 * node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes'
  threshold:
    label: Only with available memory below
    unit: percent
    default: 10
    min: 1
    max: 25
    places: [{text: 'MemTotal_bytes < {}', scale: 0.01}, {text: 'MemTotal_bytes >= {}', scale: 0.01}]

ServiceCertificateEnding:
  meaning: 'A service''s TLS certificate expires within {threshold} days. One that is known to last under 6 weeks must also be in its last sixth, and one of cert-manager due for renewal.'
  chart:
    title: Time until the certificate expires
    unit: days
    topic: other
    by: [instance, agent_host, check, namespace, name]
    has_threshold: true
    expr: |-
      (
        (
          strobe_check_certificate_expiry_timestamp_seconds
          or probe_ssl_last_chain_expiry_timestamp_seconds{job!="strobe-check"} > 0
          or probe_ssl_earliest_cert_expiry{job!="strobe-check"} > 0
          or ssl_verified_cert_not_after{chain_no="0"} > 0
          or certmanager_certificate_expiration_timestamp_seconds > 0
        ) - time()
      ) / 86400
  threshold:
    label: Expires within
    unit: days
    default: 7
    min: 1
    max: 90
    places: [{text: ', {} * 86400'}, {text: 'time() < {} * 86400'}]

DatabaseDown:
  meaning: 'A database that had run for 10 minutes was killed, or has not responded for 90 seconds.'
  chart:
    title: Database answers
    unit: state
    topic: other
    by: [instance, agent_host, service]
    expr: 'pg_up or mysql_up or redis_up'

DatabaseLocked:
  meaning: 'For 2 minutes, at least 3 queries have each been waiting for a lock for 10 seconds or more.'
  chart:
    title: Waiting queries
    unit: count
    topic: other
    by: [instance, agent_host, service]
    expr: 'strobe_service_lock_waiters or mysql_global_status_innodb_row_lock_current_waits or sum by (instance) (pg_stat_activity_count{wait_event_type="Lock"})'

DatabaseConnectionsExhausted:
  meaning: 'A database has used 95 % of its connections, or refused new ones, for 2 minutes.'
  chart:
    title: Connections
    unit: count
    topic: other
    by: [instance, agent_host, service]
    expr: 'sum by (instance, service) (pg_stat_activity_count) or mysql_global_status_threads_connected or redis_connected_clients'

ReplicationStopped:
  meaning: 'A replica has received nothing from its primary, or applied nothing, for 5 minutes.'
  chart:
    title: Replication runs
    unit: state
    topic: other
    by: [instance, agent_host, service]
    expr: '1 - strobe_service_replication_stopped or redis_master_link_up or mysql_slave_status_slave_io_running * mysql_slave_status_slave_sql_running'

ReplicationLagging:
  meaning: 'A replica is over a minute behind its primary, and has been falling further behind for 3 minutes.'
  chart:
    title: Lag
    unit: seconds
    topic: other
    by: [instance, agent_host, service]
    expr: 'pg_replication_lag_seconds or mysql_slave_status_seconds_behind_master'

RedisOutOfMemory:
  meaning: 'Redis or Valkey keeps refusing writes because it has reached maxmemory.'
  chart:
    title: Memory in use
    unit: bytes
    topic: other
    by: [instance, agent_host, service]
    expr: 'redis_memory_used_bytes'

RedisCannotSave:
  meaning: 'The last snapshot of Redis or Valkey, or the last write to its append-only file, failed 2 minutes ago.'
  chart:
    title: Saving works
    unit: state
    topic: other
    by: [instance, agent_host, service]
    expr: 'redis_rdb_last_bgsave_status * redis_aof_last_write_status'

RequestsFailing:
  meaning: 'At least a fifth of the requests in an access log have had a 5xx status for over a minute.'
  chart:
    title: Failing requests
    unit: percent
    topic: other
    by: [instance, agent_host, service]
    expr: '100 * sum by (instance, service, log) (rate(strobe_http_requests_total{status=~"5.."}[1m])) / sum by (instance, service, log) (rate(strobe_http_requests_total[1m]))'

RequestsSlow:
  meaning: 'The median request in an access log has taken at least 5 times as long as usual for 4 minutes.'
  chart:
    title: Median duration
    unit: seconds
    topic: other
    by: [instance, agent_host, service]
    expr: 'strobe_http_median_duration_seconds'

DescriptorsExhausted:
  meaning: 'A process has used over 90 % of its limit on file descriptors for 3 minutes.'
  chart:
    title: Descriptors in use
    unit: percent
    topic: other
    by: [instance, agent_host, service]
    expr: '100 * (strobe_service_open_fds / strobe_service_max_fds or process_open_fds / process_max_fds)'

SwapStorm:
  meaning: 'A host has swapped over {threshold} pages a second both in and out for 10 minutes, while processes wait for memory.'
  chart:
    title: Pages swapped
    unit: per-second
    topic: memory
    by: [instance, agent_host]
    has_threshold: true
    expr: |-
      label_replace(rate(node_vmstat_pswpin[2m]), "direction", "in", "", "")
      or label_replace(rate(node_vmstat_pswpout[2m]), "direction", "out", "", "")
  threshold:
    label: Pages swapped each way above
    unit: per-second
    default: 250
    min: 10
    max: 100000
    places: [{text: ') > {}'}]

RaidDegraded:
  meaning: 'A RAID array, a ZFS pool or a btrfs file system has lost a disk.'
  chart:
    title: All disks present
    unit: state
    topic: disk
    by: [instance, agent_host, device, zpool, uuid]
    expr: |-
      (
        strobe_md_disks_missing > 0
        or node_md_disks_required - ignoring (state) node_md_disks{state="active"}
        or max without (state) (node_zfs_zpool_state{state!="online"})
        or strobe_btrfs_devices_missing
      ) <= bool 0

RaidFailed:
  meaning: 'A RAID array or a ZFS pool has failed or did not assemble, so its data is unavailable.'
  chart:
    title: Array works
    unit: state
    topic: disk
    by: [instance, agent_host, device, zpool]
    expr: |-
      1 - (
        strobe_md_broken == 1 or strobe_md_inactive or strobe_md_broken
        or max without (state) (node_zfs_zpool_state{state=~"suspended|faulted|unavail"})
      )

DiskFailing:
  meaning: 'A disk hangs, has stopped answering, or fails its own SMART assessment.'
  chart:
    title: Disk healthy
    unit: state
    topic: disk
    by: [instance, agent_host, device, disk]
    expr: |-
      min by (instance, device, disk) (
        (
          rate(node_disk_io_time_seconds_total[2m]) > 0.9
          and rate(node_disk_reads_completed_total[2m]) + rate(node_disk_writes_completed_total[2m]) < 1
          unless rate(node_disk_discards_completed_total[2m]) > 0
          or node_nvme_info{state="dead"} or strobe_drive_state{state=~"hanging|error"}
        ) * 0
        or smartctl_device_smart_status or smartmon_device_smart_healthy or node_nvme_info or node_disk_io_time_seconds_total >= bool 0
      )

DiskErrors:
  meaning: 'A disk has unreadable sectors, or a disk or a btrfs file system has had new errors in the last day.'
  chart:
    title: Bad sectors and errors
    unit: count
    topic: disk
    by: [instance, agent_host, device, uuid, devid]
    expr: |-
      sum by (instance, device, attribute_name) ({
        __name__=~"smartctl_(device_attribute|device_media_errors|scsi_grown_defect_list|(read|write)_total_uncorrected_errors)",
        attribute_id=~"5|187|197|198|", attribute_value_type=~"raw|"
      })
      or node_btrfs_device_errors_total

DiskWornOut:
  meaning: 'An SSD has used at least {threshold} % of its rated endurance.'
  chart:
    title: Endurance used
    unit: percent
    topic: disk
    by: [instance, agent_host, device]
    has_threshold: true
    expr: 'smartctl_device_percentage_used'
  threshold:
    label: Endurance used at least
    unit: percent
    default: 90
    min: 10
    max: 255
    places: [{text: 'used >= {}'}]

FlashWornOut:
  meaning: 'An eMMC has used at least {threshold} % of its life, or is short of spare blocks.'
  chart:
    title: Life used
    unit: percent
    topic: disk
    by: [instance, agent_host, device]
    has_threshold: true
    expr: '100 * max without (type) (strobe_mmc_life_used_ratio)'
  threshold:
    label: Life used at least
    unit: percent
    default: 80
    min: 60
    max: 100
    places: [{text: ') >= {}', scale: 0.01}]

MemoryErrors:
  meaning: 'ECC memory has had an uncorrectable error, or at least {threshold} correctable ones in an hour.'
  chart:
    title: Memory errors since boot
    unit: count
    topic: memory
    by: [instance, agent_host, controller]
    expr: |-
      label_replace(node_edac_correctable_errors_total, "errors", "correctable", "", "")
      or label_replace(node_edac_uncorrectable_errors_total, "errors", "uncorrectable", "", "")
  threshold:
    label: Correctable errors in an hour at least
    unit: count
    default: 100
    min: 10
    max: 100000
    places: [{text: '>= {}'}]

Overheating:
  meaning: 'A chip, a disk or a BMC sensor has reached the temperature limit that its maker set.'
  chart:
    title: Temperature
    unit: celsius
    topic: sensors
    by: [instance, agent_host, chip, device, id]
    expr: 'node_hwmon_temp_celsius < 126 or smartctl_device_temperature{temperature_type="current"} or ipmi_temperature_celsius'

CpuTooHot:
  meaning: 'A CPU has been at its temperature limit for 2 hours.'
  chart:
    title: Temperature
    unit: celsius
    topic: sensors
    by: [instance, agent_host, chip]
    expr: 'node_hwmon_temp_celsius < 126'

FanFailed:
  meaning: 'A fan has stopped, or the BMC reports it as failed or missing.'
  chart:
    title: Fan works
    unit: state
    topic: sensors
    by: [instance, agent_host, chip, sensor, id]
    expr: 'node_hwmon_fan_rpm > bool 0 or (ipmi_fan_speed_state or ipmi_sensor_state{type="Fan"}) < bool 2'

PowerSupplyFailed:
  meaning: 'The BMC reports a power supply as failed, unplugged or missing.'
  chart:
    title: Power supply works
    unit: state
    topic: sensors
    by: [instance, agent_host, id]
    expr: 'strobe_ipmi_present{type="Power Supply"} == 0 or ipmi_sensor_state{type=~"Power Supply|Power Unit"} < bool 2'

ServerPartFailed:
  meaning: 'The BMC reports a failed drive, memory module or processor.'
  chart:
    title: Part works
    unit: state
    topic: sensors
    by: [instance, agent_host, id]
    expr: 'ipmi_sensor_state < bool 2'

BatteryFailed:
  meaning: 'The BMC reports a failed battery of the board or of a RAID controller.'
  chart:
    title: Battery works
    unit: state
    topic: sensors
    by: [instance, agent_host, id]
    expr: 'ipmi_sensor_state < bool 2'

Undervoltage:
  meaning: 'The supply voltage of a Raspberry Pi has dropped too low in the last 6 hours.'
  chart:
    title: Voltage sufficient
    unit: state
    topic: sensors
    by: [instance, agent_host, chip]
    expr: 'max without (sensor) (max_over_time(node_hwmon_in_lcrit_alarm_volts[3m])) == bool 0'

BondDegraded:
  meaning: 'A bonded network interface has lost a link.'
  chart:
    title: Active links
    unit: count
    topic: network
    by: [instance, agent_host, master]
    expr: 'node_bonding_active'

HardwareNotWatched:
  meaning: 'The health of a host''s drives or BMC cannot be read, so their failure would raise no alert.'

SystemdUnitFailed:
  meaning: 'A systemd unit has been in the failed state for 2 minutes.'
  chart:
    title: Failed units
    unit: count
    topic: other
    by: [instance, agent_host]
    expr: 'strobe_systemd_units_failed or on (instance) sum by (instance) (node_systemd_unit_state{state="failed"})'

LinkErrors:
  meaning: 'Over {threshold} % of the packets of a network interface have had errors for 10 minutes.'
  chart:
    title: Packets with errors
    unit: percent
    topic: network
    by: [instance, agent_host, device]
    has_threshold: true
    expr: |-
      label_replace(100 * rate(node_network_receive_errs_total[2m]) / (rate(node_network_receive_packets_total[2m]) + 100), "direction", "receive", "", "")
      or label_replace(100 * rate(node_network_transmit_errs_total[2m]) / (rate(node_network_transmit_packets_total[2m]) + 100), "direction", "transmit", "", "")
  threshold:
    label: Packets with errors above
    unit: percent
    default: 1
    min: 0.01
    max: 50
    places: [{text: ') > {}', scale: 0.01}]

LinkLost:
  meaning: 'A physical network interface that carried traffic has had no link for 4 minutes.'
  chart:
    title: Link
    unit: state
    topic: network
    by: [instance, agent_host, device]
    expr: 'node_network_carrier'

ClockOff:
  meaning: 'A host''s clock has differed from the broker''s by over {threshold} seconds for 10 minutes.'
  chart:
    title: Clock difference
    unit: seconds
    topic: other
    by: [instance, agent_host]
    has_threshold: true
    expr: 'abs(node_time_seconds - timestamp(node_time_seconds))'
  threshold:
    label: Clock difference above
    unit: seconds
    default: 55
    min: 55
    max: 86400
    places: [{text: ') > {}'}]

ContainerOomKills:
  meaning: 'A container or a pod has had at least {threshold} processes killed for lack of memory in 30 minutes.'
  chart:
    title: Memory in use
    unit: bytes
    topic: containers
    by: [instance, namespace, pod, name]
    expr: 'max by (instance, namespace, pod, name) (label_replace(container_memory_working_set_bytes, "name", "", "pod", ".+"))'
  threshold:
    label: Kills in 30 minutes at least
    unit: count
    default: 5
    min: 2
    max: 1000
    places: [{text: ')) >= {}'}]

ContainerRestarting:
  meaning: 'A container has restarted at least {threshold} times in an hour, and goes on restarting for another 15 minutes.'
  chart:
    title: Restarts in the last hour
    unit: count
    topic: containers
    by: [instance, namespace, pod, container, name]
    has_threshold: true
    expr: |-
      strobe_container_restarts_total - (strobe_container_restarts_total offset 1h <= strobe_container_restarts_total)
      or strobe_container_restarts_total
  threshold:
    label: Restarts in an hour at least
    unit: count
    default: 5
    min: 2
    max: 1000
    places: [{text: ') >= {}'}]

ContainerThrottled:
  meaning: 'A container has reached its CPU limit in over {threshold} % of its scheduling periods for 6 hours.'
  chart:
    title: Periods at the CPU limit
    unit: percent
    topic: containers
    by: [instance, namespace, pod, container, name]
    has_threshold: true
    expr: '100 * rate(container_cpu_cfs_throttled_periods_total{name!=""}[3m]) / (rate(container_cpu_cfs_periods_total{name!=""}[3m]) > 0)'
  threshold:
    label: Periods at the CPU limit above
    unit: percent
    default: 50
    min: 20
    max: 99
    places: [{text: ')) > {}', scale: 0.01}]

CpuPressure:
  meaning: 'On a host that is short of CPU, one workload has kept over {threshold} tasks of others waiting on average, for 15 minutes.'
  chart:
    title: Tasks of others that wait behind it
    unit: count
    topic: cpu
    by: [instance, namespace, pod, container, name]
    has_threshold: true
    expr: 'rate(strobe_culprit_cpu_wait_seconds_total[3m])'
  threshold:
    label: Waiting tasks above
    unit: count
    default: 0.1
    min: 0.1
    max: 1000
    places: [{text: '$culprit_wait > {}'}, {text: '$culprit_wait <= {}'}]

KernelProbesDetached:
  meaning: 'strobe-kernel has not measured CPU waits and disk latency for 15 minutes.'
  chart:
    title: Probes attached
    unit: state
    topic: other
    by: [instance]
    expr: 'strobe_kernel_up == 0 or strobe_kernel_attached'

CollectorStuck:
  meaning: 'One of an agent''s collectors has not returned for 3 minutes, so its metrics are missing.'
  chart:
    title: Time stuck
    unit: seconds
    topic: other
    by: [instance, collector]
    expr: 'strobe_collector_stuck_seconds'

PodCrashLooping:
  meaning: 'A pod''s container has restarted at least {threshold} times in 30 minutes, and has not recovered.'
  chart:
    title: Restarts
    unit: count
    topic: containers
    by: [cluster, namespace, pod, container]
    expr: 'max by (cluster, namespace, pod, container) ({__name__=~"kube_pod_(init_)?container_status_restarts_total", exported_pod=""})'
  threshold:
    label: Restarts in 30 minutes at least
    unit: count
    default: 3
    min: 2
    max: 5
    places: [{text: ') >= {}'}]

PodCannotStart:
  meaning: 'A pod''s container has not started for 5 minutes, because of its image or its configuration.'
  chart:
    title: Waiting containers in the namespace
    unit: count
    topic: other
    by: [cluster, namespace]
    expr: 'sum by (reason) (max by (cluster, namespace, pod, container, reason) ({__name__=~"kube_pod_(init_)?container_status_waiting_reason"}))'

PodPending:
  meaning: 'A pod has waited for a node, a volume or its init containers for 10 minutes.'
  chart:
    title: Pending pods in the namespace
    unit: count
    topic: containers
    by: [cluster, namespace]
    expr: 'sum by (cluster, namespace) (max by (cluster, namespace, pod) (kube_pod_status_phase{phase="Pending", exported_pod=""}))'

JobFailed:
  meaning: 'A Kubernetes Job, or the latest run of a CronJob, has failed after its last retry.'
  chart:
    title: Failed pods of Jobs in the namespace
    unit: count
    topic: other
    by: [cluster, namespace]
    expr: 'max by (job_name) (kube_job_status_failed) > 0'

PodsNotWatched:
  meaning: 'Strobe has been unable to watch the pods of a Kubernetes cluster for 5 minutes.'
  chart:
    title: Pods watched
    unit: state
    topic: other
    by: [cluster, instance]
    expr: 'up{job="strobe-kubernetes"}'

MonitoringObjectRefused:
  meaning: 'A ServiceMonitor, a PrometheusRule or a similar Kubernetes object cannot be used.'

KubeletUnverified:
  meaning: 'A kubelet is not scraped, because its certificate cannot be verified.'

DiskIoErrors:
  meaning: 'The kernel has logged an I/O error of a disk in the last 30 minutes.'

FilesystemCorrupt:
  meaning: 'The kernel has logged corruption of an ext, XFS or btrfs file system in the last 30 minutes.'

FilesystemShutDown:
  meaning: 'The kernel has logged in the last day that an XFS file system has shut down.'

SoftLockup:
  meaning: 'The kernel has logged a soft lockup of a CPU in the last 30 minutes.'

OomKills:
  meaning: 'In 30 minutes, the kernel has killed at least {threshold} processes at their memory limit, or any process of a syslog sender that ran out of memory.'
  threshold:
    label: Kills in 30 minutes at least
    unit: count
    default: 5
    min: 1
    max: 1000
    places: [{text: ') >= {}'}]

BrokerDown:
  meaning: 'A broker of the cluster has been down for 2 minutes.'
  chart:
    title: Brokers down
    unit: count
    topic: other
    expr: 'sum(strobe_finding{code="broker-down"})'

BrokerCrashing:
  meaning: 'A broker has crashed or been killed at least 3 times in the last hour.'

LeaderUnstable:
  meaning: 'The leader of the cluster has changed at least 8 times in the last hour.'

BrokerDiskFull:
  meaning: 'A broker cannot store data, because its disk is full or failing.'

ShardsWithoutOwner:
  meaning: 'Some hosts have had no broker to send to for 2 minutes.'

RedisAway:
  meaning: 'A broker has been unable to write to Redis for 5 minutes.'

RowsLost:
  meaning: 'Samples that an agent collected are permanently lost.'

SeriesRefused:
  meaning: 'A broker rejects new series, because a limit is reached.'

SenderRefused:
  meaning: 'A program of another local user, or a proxy, sends data without an API key.'

LogsRefused:
  meaning: 'A broker cannot store log lines, because of its disk or a limit.'

SizeLimitCutsRetention:
  meaning: 'A broker removes samples or log lines before their retention ends, to stay within its size limit.'

SealingFails:
  meaning: 'A broker cannot seal or expire samples, so its memory and its write-ahead log grow.'

ExpiryDelayed:
  meaning: 'A broker keeps data beyond its retention, because its clock has jumped or the retention is unknown.'

DataHasOneCopy:
  meaning: 'Some of a broker''s data has had no usable second copy for 5 minutes.'

ArchiveFailing:
  meaning: 'Uploads to the archive fail, lag or are paused, or archived objects are missing.'

ForwardingFailing:
  meaning: 'An output for metrics lags or drops samples, or aggregates are incomplete.'

DiscoveryFailing:
  meaning: 'A scrape job cannot refresh its targets, so new ones are not scraped.'

LogOutputBehind:
  meaning: 'An output for logs is over {threshold} seconds behind.'
  chart:
    title: Lag
    unit: seconds
    topic: other
    by: [broker, output]
    has_threshold: true
    expr: 'strobe_log_output_lag_seconds'
  threshold:
    label: Lag above
    unit: seconds
    default: 300
    min: 60
    max: 86400
    places: [{text: 'seconds > {}'}]

LogArchiveGap:
  meaning: 'A broker has removed log lines before they were archived.'

BrokerNotSound:
  meaning: 'A broker has been outdated, or has lacked some of its data, for 2 minutes.'

DataDamaged:
  meaning: 'A broker has read damaged data from its disk.'

BrokerClockOff:
  meaning: 'A broker''s clock has differed from the leader''s for 10 minutes.'

CertificateEnding:
  meaning: 'The certificate of an agent or a broker expires soon, and is not being renewed.'
