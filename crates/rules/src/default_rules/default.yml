# The rules that are on from the start. Each means that a person has to do something.
# No window over a host's series is longer than three minutes: the past is read with `offset`, which costs
# the same however far back it looks.
# With agent.send_interval the last minute may be missing, which lowers a rate. So rates end a minute ago.
# `keep_unknown_for` makes the alerts of a lost host wait for it, so that it raises only HostLost.
# A fault that comes and goes is one alert: `for_share` lets it begin, and `keep_firing_for` bridges its breaks.
# A condition with guards against noise needs `ends_when`, or its alert would resolve as soon as a guard turned false.
# Templates have no arithmetic. To round a duration, `parseDuration` adds half of its largest unit, and the rest is cut off.
groups:
  - name: strobe-reachability
    interval: 15s
    keep_unknown_for: auto
    for_share: 0.5
    keep_firing_for: 3m
    definitions:
      check_down: max by (instance, check) (strobe_check_failed_recently or strobe_check_down)
      check_labels: max without (job) (strobe_check_info)
      # A monitor can give its targets a node's name, but they keep their namespace, and so never count as its agent.
      unverified_node: label_replace(strobe_kubelet_verified{namespace=""} == 0, "node", "$1", "instance", "(.+)")
      lost_node: label_replace(up{job!~"kubelet|cadvisor|pods", instance!~".*:.*", namespace=""} == 0, "node", "$1", "instance", "(.+)")
      lost_kubelet: up{job="kubelet", metrics_path=~"/metrics|", namespace=~"kube-system|"} == 0
    rules:
      - alert: HostLost
        # A quick reboot is over before this fires, and an agent announces a slow one.
        # In Kubernetes, one failure takes down several targets. No alert begins for those of a node whose agent is
        # lost, or for cAdvisor while its kubelet is down. KubeletUnverified and PodsNotWatched report the other targets
        # that are left out.
        expr: |-
          up{job!="strobe-kubernetes"} == 0
          unless (up{job=~"kubelet|cadvisor"} and on (node) $unverified_node)
          unless (up{job=~"kubelet|cadvisor|pods", node!=""} and on (node) $lost_node)
          unless ((up{job="cadvisor"} or up{job="kubelet", metrics_path=~"/metrics/.+"}) and on (cluster, instance) $lost_kubelet)
        ends_when: up != 0
        defers_to: {alert: PodCrashLooping, where: ['pod!=""'], equal: [cluster, namespace, pod]}
        for: 2m
        reboot_grace: 15m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ if $labels.agent_host }}Target {{ $labels.job }} on {{ $labels.agent_host }} ({{ $labels.instance }})
            {{- else if or (match "^(pods)?$" $labels.job) (and (match "^(node|node-exporter|strobe-check)$" $labels.job) (not (match ":" $labels.instance))) }}{{ $labels.instance }}
            {{- else }}Target {{ $labels.job }} on {{ $labels.instance }}{{ end }}
            {{- if and $labels.pod (ne $labels.job "pods") }} (pod {{ $labels.namespace }}/{{ $labels.pod }}){{ end }} is down or unreachable
          description: 'Check its power, network and agent or, for a scrape target, its error under Targets. If it was decommissioned, retire it.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=HostLost'

      - alert: CheckFailing
        # Without its own job, a check belongs to the host of its name, and is held back while that is lost. With
        # the strikes before it, the minute outlasts a reboot.
        # The latest reason is joined for the message. It is no label of the alert, so one outage stays one alert.
        # strobe_check_info has the labels of the check and of its host. It is 0 for those that it had before a change.
        expr: |-
          (
            $check_labels * on (instance, check) group_left (reason) (
              sgn(topk by (instance, check) (1, timestamp(strobe_check_reason))) * on (instance, check) group_left () $check_down
              or on (instance, check) $check_down
            )
            or on (instance, check) max without (job) (strobe_check_down)
          ) == 1
        # Every attempt of 3 minutes has passed, or the check was paused, removed or given other labels.
        ends_when: |-
          $check_down == 0 unless on (instance, check) (strobe_check_up and min_over_time(strobe_check_up[3m]) == 0)
          or label_replace(
            $check_labels == 0 or $check_down == 0 unless on (instance, check) strobe_check_up,
            "strobe_resolution", "the check was paused, removed or changed", "", ""
          )
        for: 1m
        # The broker's verdict covers a check that comes and goes.
        for_share: 1
        keep_firing_for: 0s
        labels: {severity: critical, reason: '', job_title: ''}
        annotations:
          summary: '{{ if match "^job:" $labels.check }}The job {{ $name := or $labels.job_title (reReplaceAll "^job:" "" $labels.check) }}{{ $name }}{{ if ne $name $labels.instance }} on {{ $labels.instance }}{{ end }}{{ else if eq (reReplaceAll "^https?://([^/:?]+).*" "$1" $labels.check) $labels.instance }}{{ $labels.check }}{{ else }}Check {{ $labels.check }} on {{ $labels.instance }}{{ end }} is failing{{ with $labels.reason }}: {{ . }}{{ end }}'
          description: 'Check the service. The Checks page has its history.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=CheckFailing'

      - alert: ProbeFailing
        # The value is the HTTP status, or 0 without one. Strobe's own checks raise CheckFailing instead.
        expr: (probe_success{job!="strobe-check"} == 0) + (probe_http_status_code{job!="strobe-check"} or probe_success{job!="strobe-check"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The probe of {{ $labels.instance }} is failing: {{ if gt $value 0.0 }}status {{ $value }}{{ else }}no valid response{{ end }}'
          description: 'Check the service. The page of blackbox_exporter has the log of each failed probe.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=ProbeFailing'

      - alert: CommandFailing
        # A Nagios plugin exits with 2 for critical and 3 for unknown.
        expr: strobe_exec_status >= 2 or strobe_exec_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Command {{ $labels.command }} on {{ $labels.instance }} is failing'
          description: 'Run it on that host as the agent user and check its output.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=CommandFailing'

  - name: strobe-capacity
    interval: 1m
    keep_unknown_for: auto
    for_share: 0.5
    keep_firing_for: 3m
    definitions:
      local: fstype=~"ext[234]|xfs|btrfs|zfs|f2fs"
      size: node_filesystem_size_bytes{$local}
      available: node_filesystem_avail_bytes{$local}
      # The writable datasets of a ZFS pool share its space, unless a quota leaves one of them less. The first stands
      # for all. They are as full as the largest of them: a sum would be wrong if all had the same quota.
      pool_label: '"pool", "$1", "device", "([^/]+).*"'
      zfs_available: label_replace(node_filesystem_avail_bytes{fstype="zfs"} and node_filesystem_readonly{fstype="zfs"} == 0, $pool_label)
      pooled: $zfs_available >= on (instance, pool) group_left () 0.9 * max by (instance, pool) ($zfs_available)
      free_pool: min by (instance, pool) ($pooled / ignoring (pool) group_left () $size)
      # A dataset that has an alert remains the first when another is created, and so does a mount of a device.
      space_alerts: ALERTS{alertname=~"DiskFull|DiskFullSoon", alertstate="firing"}
      alerts_of_device: count by (instance, device) ($space_alerts) or 0 * group by (instance, device) ($size)
      alerts_of_mount: count by (instance, mountpoint) ($space_alerts) or 0 * group by (instance, mountpoint) ($size)
      further_dataset: |-
        $pooled unless on (instance, device)
        topk by (instance, pool) (1, 0 * $pooled + on (instance, device) group_left () $alerts_of_device)
      # As in df, blocks that are reserved for root are neither used nor available. Some senders drop the free bytes
      # that tell of them.
      free_space: |-
        max without (pool) (0 * $pooled + on (instance, pool) group_left () $free_pool)
        or $available / ($size - node_filesystem_free_bytes{$local} + $available or $size)
      earlier_space: $free_space * $available offset 30m / $available
      free_inodes: node_filesystem_files_free{$local} / node_filesystem_files{$local}
      read_only: node_filesystem_readonly{$local}
      mount_error: node_filesystem_device_error{fstype!~"tmpfs|ramfs"}
      free_run: node_filesystem_avail_bytes{mountpoint="/run"} / node_filesystem_size_bytes{mountpoint="/run"}
      free_run_inodes: node_filesystem_files_free{mountpoint="/run"} / node_filesystem_files{mountpoint="/run"}
      conntrack_used: node_nf_conntrack_entries / (node_nf_conntrack_entries_limit > 0)
      file_handles_used: node_filefd_allocated / node_filefd_maximum
    rules:
      - alert: DiskFullSoon
        # Losing a fifth of the free space in an hour leaves four more hours. It must still be shrinking that fast, which
        # a finished backup is not, or go on shrinking in bursts. `topk` keeps one of the bind mounts of a device.
        expr: |-
          $free_space < 0.1 and 5 * $available < 4 * $available offset 1h
          and (241 * $available < 240 * $available offset 2m or $earlier_space < 0.1 and 9 * $available < 8 * $available offset 30m)
          and topk by (instance, device) (1, 0 * $size + on (instance, mountpoint) group_left () $alerts_of_mount)
          unless on (instance, device) $further_dataset
        # It has room again, or has kept what little it has for an hour. One that was pruned and fills again has neither.
        ends_when: |-
          ($free_space >= 0.1 or $free_space > 0.02 and $available > 0.95 * $available offset 1h)
          unless $available < 0.97 * $available offset 20m
        for: 15m
        keep_firing_for: 45m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.mountpoint }}{{ if eq $labels.fstype "zfs" }} (ZFS pool {{ reReplaceAll "/.*" "" $labels.device }}){{ end }} on {{ $labels.instance }} will be full within 4 hours'
          description: '{{ $value | humanizePercentage }} is free. Find what is writing, and free or add space.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=DiskFullSoon'

      - alert: DiskFull
        # One per cent of a large archive is still plenty of room. That exception ends when the threshold is raised.
        # In a copy, change the threshold wherever it stands after `$free_space` or before `<= bool`.
        expr: |-
          (
            $free_space < 0.01 and $available * (0.01 <= bool 1 / 100) < 5e9
            or ignoring (lacks) label_replace($free_inodes < 0.01, "lacks", "inodes", "", "")
          )
          and ignoring (lacks) topk by (instance, device) (1, ($read_only == 0) + on (instance, mountpoint) group_left () $alerts_of_mount)
          unless on (instance, device) $further_dataset
        ends_when: ($free_space >= 0.01 + 1 / 100 or $available * (0.01 <= bool 1 / 100) >= 10e9) unless $free_inodes < 0.02
        for: 3m
        keep_firing_for: 15m
        labels: {severity: critical, lacks: ''}
        annotations:
          summary: '{{ $labels.mountpoint }}{{ if eq $labels.fstype "zfs" }} (ZFS pool {{ reReplaceAll "/.*" "" $labels.device }}){{ end }} on {{ $labels.instance }} is {{ if ge $value 0.01 }}low on{{ else }}out of{{ end }} {{ or $labels.lacks "space" }}'
          description: '{{ $value | humanizePercentage }} is left. {{ if $labels.lacks }}Delete small files now; `du --inodes` finds them.{{ else }}Free or add space now.{{ end }}'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=DiskFull'

      - alert: FilesystemReadOnly
        # An agent knows what was meant. Otherwise a change counts, so mounts that are read-only by design stay quiet, also
        # if an update has opened them for a moment. A host that was off is compared with earlier times, and a new one
        # with its last minutes. A mount that has had this alert is not read-only by design.
        expr: |-
          topk by (instance, device) (1,
            $read_only == 1 and on (instance, device, mountpoint) (
              (
                $read_only offset 15m or $read_only offset 30m or $read_only offset 2h or $read_only offset 1d
                or min_over_time($read_only[3m] offset 1m)
              ) == 0
                unless $read_only offset 2h == 1
              or strobe_filesystem_readonly_unexpected
              or last_over_time(ALERTS{alertname="FilesystemReadOnly", alertstate="firing"}[3h])
            )
            unless strobe_filesystem_readonly_intended
          )
        ends_when: $read_only == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.mountpoint }} on {{ $labels.instance }} has become read-only'
          description: 'The kernel does this after an error. Check dmesg before remounting it.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=FilesystemReadOnly'

      - alert: FilesystemNotMounted
        # The agent leaves out the entries with noauto or nofail, and automounts.
        expr: strobe_fstab_mounted == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.mountpoint }} on {{ $labels.instance }} is in /etc/fstab, but is not mounted'
          description: 'Its files are missing, and new ones land on the disk below it. Try `mount {{ $labels.mountpoint }}`.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=FilesystemNotMounted'

      - alert: MountUnresponsive
        # A mount that the agent may not read has this error from the start. Strobe's agent tells that from a hang, and
        # for node_exporter the past has to. A healthy mount has it for a moment when another hangs.
        expr: |-
          max without (device_error) ($mount_error == 1)
          and ignoring (device_error) (strobe_filesystem_unresponsive == 1 or $mount_error offset 10m == 0 or $mount_error offset 1h == 0)
        ends_when: max without (device_error) ($mount_error) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.mountpoint }} on {{ $labels.instance }} hangs or is stale'
          description: 'Every process that uses it waits or fails. Check {{ $labels.device }} and the network to it.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=MountUnresponsive'

      - alert: RunDirectoryFull
        expr: $free_run < 0.05 or $free_run_inodes < 0.05
        ends_when: $free_run >= 0.1 unless $free_run_inodes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '/run on {{ $labels.instance }} is nearly full'
          description: '{{ $value | humanizePercentage }} is left. Without room there, services do not start and logins fail.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=RunDirectoryFull'

      - alert: ConntrackFull
        expr: $conntrack_used > 0.9
        ends_when: $conntrack_used < 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The connection-tracking table of {{ $labels.instance }} is {{ $value | humanizePercentage }} full'
          description: 'When it is full, the kernel drops new connections. Find their source, or raise net.netfilter.nf_conntrack_max.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=ConntrackFull'

      - alert: FileHandlesExhausted
        expr: $file_handles_used > 0.9
        ends_when: $file_handles_used < 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file handles'
          description: 'At the limit, only root can open a file or a socket. Find the process that leaks them, or raise fs.file-max.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=FileHandlesExhausted'

      - alert: MemoryExhausted
        # A container at its own limit stalls and is killed too, while the host has memory to spare.
        # The kernel counts ZFS' ARC as used, but ZFS gives it back down to its minimum size.
        expr: |-
          min_over_time(node_memory_MemAvailable_bytes[3m]) / node_memory_MemTotal_bytes < 0.1
          and (
            rate(node_pressure_memory_stalled_seconds_total[3m]) > 0.2
            or rate(node_pressure_memory_stalled_seconds_total[3m] offset 1m) > 0.2
            or increase(node_vmstat_oom_kill[3m]) > 0
          )
          unless (min_over_time(node_memory_MemAvailable_bytes[3m]) + min_over_time(node_zfs_arc_size[3m]) - node_zfs_arc_c_min)
            / node_memory_MemTotal_bytes >= 0.1
        keep_firing_for: 30m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is out of memory: processes are stalling or being killed'
          description: 'Find the process that grew, and restart or limit it. dmesg lists the killed processes.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=MemoryExhausted'

      - alert: ServiceCertificateEnding
        # Automatic renewal has failed if the last week has begun, or the last sixth of a short lifetime. An end of 0 is
        # that of a certificate which has not been issued. A verified chain leaves out the stale ones that a site may send.
        expr: |-
          strobe_check_certificate_expiry_timestamp_seconds - time() < clamp_max(
            (strobe_check_certificate_lifetime_seconds < 42 * 86400) / 6 or strobe_check_certificate_lifetime_seconds, 7 * 86400
          )
          or (
            probe_ssl_last_chain_expiry_timestamp_seconds{job!="strobe-check"} > 0
            or probe_ssl_earliest_cert_expiry{job!="strobe-check"} > 0
            or ssl_verified_cert_not_after{chain_no="0"} > 0
            or certmanager_certificate_expiration_timestamp_seconds > 0
          ) - time() < 7 * 86400
            unless 6 * (ssl_verified_cert_not_after - time()) > (ssl_verified_cert_not_after - ssl_verified_cert_not_before < 42 * 86400)
            unless certmanager_certificate_renewal_timestamp_seconds > time()
        for: 10m
        keep_firing_for: 30m
        labels: {severity: warning}
        annotations:
          summary: >-
            The certificate of {{ or (and $labels.check $labels.endpoint) $labels.name $labels.instance }}
            {{ if le $value 0.0 }}has expired{{ else if lt $value 60.0 }}expires within a minute{{ else }}expires in
            {{ printf (or (and (ge $value 86400.0) "12h%.0fs") (and (ge $value 3600.0) "30m%.0fs") "%.0fs30000ms") $value | parseDuration | humanizeDuration
            | reReplaceAll "d .*" " days" | reReplaceAll "h .*" " hours" | reReplaceAll "m .*" " minutes" | reReplaceAll "^(1 .*)s" "$1" }}{{ end }}
          description: 'Renew it and reload the service.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=ServiceCertificateEnding'

  - name: strobe-services
    # The agent's series have the exporters' names. An exporter's `instance` has a port, and its alert is left out while
    # the agent of that host sees the same fault. Empty labels carry a cause into the message, and are no part of the alert.
    interval: 15s
    keep_unknown_for: auto
    for_share: 0.5
    keep_firing_for: 3m
    definitions:
      exporter_host: '"agent", "$1", "instance", "(.+):[0-9]+"'
      own_host: '"agent", "$1", "instance", "(.+)"'
      answers: pg_up == 1 or mysql_up == 1 or redis_up == 1
      # The agent knows how a server has ended, and for how long it has run.
      down: |-
        strobe_service_down == 1
        or (
          pg_up == 0 and pg_up offset 10m == 1 or mysql_up == 0 and mysql_up offset 10m == 1
          or redis_up == 0 and redis_up offset 10m == 1
        ) unless on (instance, service) strobe_service_down
      session_labels: datname, state, usename, application_name, backend_type, wait_event_type, wait_event
      connections_used: |-
        strobe_service_out_of_connections == 1
        or sum without ($session_labels) (pg_stat_activity_count) / (pg_settings_max_connections - pg_settings_superuser_reserved_connections)
        or mysql_global_status_threads_connected / mysql_global_variables_max_connections
        or redis_connected_clients / (redis_config_maxclients > 0)
      exhausted: $connections_used >= 0.95
      # The agent counts only waits of 10 s or more. Exporters count every one.
      waiters: |-
        strobe_service_lock_waiters >= 3
        or sum without ($session_labels) (pg_stat_activity_count{wait_event_type="Lock", wait_event!="advisory"}) >= 10
        or mysql_global_status_innodb_row_lock_current_waits >= 10 unless on (instance, service) strobe_service_lock_waiters
      locked: |-
        $waiters * on (instance, service) group_left (user, application) topk by (instance, service) (1, strobe_service_lock_blocker)
        or ignoring (user, application) $waiters
      replicates: |-
        1 - strobe_service_replication_stopped or redis_master_link_up
        or mysql_slave_status_slave_io_running * mysql_slave_status_slave_sql_running
      stopped: $replicates == 0
      lag: |-
        pg_replication_lag_seconds - pg_settings_recovery_min_apply_delay_seconds or pg_replication_lag_seconds
        or mysql_slave_status_seconds_behind_master - mysql_slave_status_sql_delay or mysql_slave_status_seconds_behind_master
      lagging: |-
        $lag > 60 and (
          pg_replication_lag_seconds > pg_replication_lag_seconds offset 3m + 20
          or mysql_slave_status_seconds_behind_master > mysql_slave_status_seconds_behind_master offset 3m + 20
        )
      refusals: max without (err) (rate(redis_errors_total{err="OOM"}[2m]))
      refusing: $refusals > 0
      saves: redis_rdb_last_bgsave_status * redis_aof_last_write_status
      unsaved: $saves == 0
      # Scanners cause 501 and 505.
      errors: increase(strobe_http_requests_total{status=~"5..", status!~"501|505"}[1m])
      error_share: sum without (status) ($errors) / sum without (status) (increase(strobe_http_requests_total[1m]))
      slowdown: strobe_http_median_duration_seconds / strobe_http_usual_duration_seconds
      descriptors_used: strobe_service_open_fds / strobe_service_max_fds or process_open_fds / (process_max_fds > 0)
      short_of_descriptors: $descriptors_used > 0.9
    rules:
      - alert: DatabaseDown
        # A restart is over before this fires.
        expr: max without (agent) (label_replace($down, $exporter_host) unless on (agent) label_replace($down, $own_host))
        ends_when: $answers
        for: 90s
        labels: {severity: critical, reason: ''}
        annotations:
          summary: '{{ if $labels.reason }}The database {{ or $labels.service $labels.job }} on {{ $labels.instance }} {{ $labels.reason }}{{ else }}The exporter {{ or $labels.service $labels.job }} on {{ $labels.instance }} cannot reach its database{{ end }}'
          description: 'Find the cause in its log, and start it again. If it was removed on purpose, restart the agent.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=DatabaseDown'

      - alert: DatabaseLocked
        expr: max without (agent) (label_replace($locked, $exporter_host) unless on (agent) label_replace($locked, $own_host))
        ends_when: $answers
        for: 2m
        labels: {severity: critical, user: '', application: ''}
        annotations:
          summary: '{{ $value }} queries of {{ or $labels.service $labels.job }} on {{ $labels.instance }} wait for a lock{{ with $labels.user }} that the user {{ . }} holds{{ end }}{{ with $labels.application }}, from the application {{ . }}{{ end }}'
          description: 'End the blocking transaction, or its session.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=DatabaseLocked'

      - alert: DatabaseConnectionsExhausted
        # Queries that wait for a lock hold their connections.
        expr: max without (agent) (label_replace($exhausted, $exporter_host) unless on (agent) label_replace($exhausted, $own_host))
        ends_when: $connections_used < 0.85
        defers_to: {alert: DatabaseLocked, equal: [instance, service]}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The database {{ or $labels.service $labels.job }} on {{ $labels.instance }} is out of connections'
          description: 'Find the client that holds them. Shrink its pool, or raise the limit of the server.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=DatabaseConnectionsExhausted'

      - alert: ReplicationStopped
        expr: max without (agent) (label_replace($stopped, $exporter_host) unless on (agent) label_replace($stopped, $own_host))
        ends_when: $replicates == 1
        for: 5m
        labels: {severity: warning, master_uuid: ''}
        annotations:
          summary: 'Replication to {{ or $labels.service $labels.job }} on {{ $labels.instance }} has stopped'
          description: 'Check that its primary is up and reachable, and read the log of the replica.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=ReplicationStopped'

      - alert: ReplicationLagging
        # A replica that has replayed all that it has received has no lag, however idle its primary is.
        expr: max without (agent) (label_replace($lagging, $exporter_host) unless on (agent) label_replace($lagging, $own_host))
        ends_when: $lag < 30
        defers_to: {alert: ReplicationStopped, equal: [instance, service]}
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: 'The replica {{ or $labels.service $labels.job }} on {{ $labels.instance }} is {{ $value | humanizeDuration }} behind, and falling further behind'
          description: 'Check its disk and CPU, and look for a query that blocks the replay.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=ReplicationLagging'

      - alert: RedisOutOfMemory
        # A cache that evicts refuses nothing.
        expr: max without (agent) (label_replace($refusing, $exporter_host) unless on (agent) label_replace($refusing, $own_host))
        ends_when: $refusals == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.service $labels.job }} on {{ $labels.instance }} refuses writes for lack of memory'
          description: 'Raise maxmemory, delete keys, or set a maxmemory-policy that evicts.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=RedisOutOfMemory'

      - alert: RedisCannotSave
        expr: max without (agent) (label_replace($unsaved, $exporter_host) unless on (agent) label_replace($unsaved, $own_host))
        ends_when: $saves == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.service $labels.job }} on {{ $labels.instance }} cannot save its data to disk'
          description: 'By default it refuses writes meanwhile. Check the space and the permissions of its directory.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=RedisCannotSave'

      - alert: RequestsFailing
        # A burst of errors leaves the window before this fires. Each log is judged by itself, so a busy site hides no other.
        expr: |-
          topk by (instance, service) (1, 100 * $error_share >= 20 and sum without (status) ($errors) >= 2)
          * on (instance, service, log) group_left (status) sgn(topk by (instance, service, log) (1, $errors > 0))
        ends_when: max without (log) ($error_share) < 0.05
        for: 75s
        labels: {severity: critical, log: '', status: ''}
        annotations:
          summary: '{{ $value | printf "%.0f" }} % of the requests to {{ or $labels.service $labels.job }} on {{ $labels.instance }} fail with status {{ $labels.status }}{{ if eq $labels.status "502" }}: its upstream is down{{ else if eq $labels.status "503" }}: no upstream is available{{ else if eq $labels.status "504" }}: its upstream does not respond{{ end }}'
          description: 'They are in {{ $labels.log }}. Check the error log of the server, and the application behind it.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=RequestsFailing'

      - alert: RequestsSlow
        # The median of a few milliseconds varies by as much.
        expr: topk by (instance, service) (1, $slowdown >= 5 and strobe_http_median_duration_seconds >= 0.05)
        ends_when: max without (log) ($slowdown) < 3 or max without (log) (strobe_http_median_duration_seconds) < 0.03
        defers_to: {alert: RequestsFailing, equal: [instance, service]}
        for: 4m
        labels: {severity: warning, log: ''}
        annotations:
          summary: 'Requests to {{ or $labels.service $labels.job }} on {{ $labels.instance }} take {{ $value | printf "%.0f" }} times as long as usual'
          description: 'They are in {{ $labels.log }}. Check the application behind the server, and its database.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=RequestsSlow'

      - alert: DescriptorsExhausted
        expr: max without (agent) (label_replace($short_of_descriptors, $exporter_host) unless on (agent) label_replace($short_of_descriptors, $own_host))
        ends_when: $descriptors_used < 0.8
        defers_to: [{alert: RequestsFailing, equal: [instance, service]}, {alert: DatabaseConnectionsExhausted, equal: [instance, service]}]
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: '{{ or $labels.service $labels.job }} on {{ $labels.instance }} has used {{ $value | humanizePercentage }} of its file descriptors'
          description: 'At the limit it cannot open files or accept connections. Fix the leak, or raise the limit.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=DescriptorsExhausted'

  - name: strobe-hardware
    interval: 2m
    keep_unknown_for: auto
    for_share: 0.5
    keep_firing_for: 3m
    definitions:
      alert_labels: alertname, alertstate, severity
      disks: device=~"(sd|vd|xvd|nvme|mmcblk).*"
      cables: device=~"(en|eth|em|ib).*"
      md_inactive_disks: node_md_disks_required - ignoring (state) node_md_disks{state="active"}
      failed_md: strobe_md_broken == 1 or strobe_md_inactive == 1
      md_active: node_md_disks{state="active"}
      # A NAS creates its system mirror with more slots than it has disks. No other level runs with under half of them.
      empty_md_slots: |-
        $md_inactive_disks > 1
        and (node_md_disks_required > 3 and strobe_md_mirror == 1 or node_md_disks_required > 4 > ignoring (state) 2 * $md_active)
      lost_md_member: |-
        node_md_disks{state="failed"} > 0
        or $md_active < $md_active offset 10m or $md_active < $md_active offset 2h or $md_active < $md_active offset 8h
        or $md_active < $md_active offset 1d or $md_active < $md_active offset 32h or $md_active < $md_active offset 2d
        or $md_active < $md_active offset 3d or $md_active < $md_active offset 7d
      # Some kernels show an idle NVMe drive as busy, even with requests in flight. A hang also has tasks that wait,
      # requests that take long, more of them than before, or a deep queue that was busy just now.
      nvme: device=~"nvme.*"
      nvme_requests: node_disk_io_now{$nvme}
      waiting_nvme: |-
        $nvme_requests > 0 and on (instance, device) (
          $nvme_requests and on (instance) min_over_time(node_procs_blocked[2m] offset 1m) > 0
          or rate(node_disk_read_time_seconds_total{$nvme}[2m] offset 1m) + rate(node_disk_write_time_seconds_total{$nvme}[2m] offset 1m) > 0.5
          or $nvme_requests > 1 + min_over_time($nvme_requests[3m] offset 10m)
          or $nvme_requests >= 8
            and rate(node_disk_reads_completed_total{$nvme}[2m] offset 10m) + rate(node_disk_writes_completed_total{$nvme}[2m] offset 10m) > 100
          or ALERTS{alertname="DiskFailing", alertstate="firing"}
        )
      # An NVMe drive fails its verdict while it is hot (warning 2), and from the end of its rated endurance (warning 4).
      only_worn: |-
        (smartctl_device_critical_warning == 4 or smartctl_device_critical_warning == 6 and on (instance, job) strobe_hardware_up)
        and smartctl_device_percentage_used >= 100 and smartctl_device_media_errors == 0
        and smartctl_device_available_spare > smartctl_device_available_spare_threshold
      hot_nvme: |-
        (smartctl_device_critical_warning == 2 or smartctl_device_critical_warning == 6 and $only_worn)
        and on (instance, job) strobe_hardware_up
      attribute_labels: attribute_id, attribute_name, attribute_value_type, attribute_flags_short, attribute_flags_long
      pending_sectors: smartctl_device_attribute{attribute_id="197", attribute_value_type="raw"}
      # On some SSDs, attribute 197 is a copy of 5, and so never falls.
      retired_blocks: |-
        $pending_sectors == ignoring (attribute_id, attribute_name)
        smartctl_device_attribute{attribute_id="5", attribute_value_type="raw", attribute_flags_short="-O--CK"}
      # With these flags or names, an attribute is a rate or counts reads. Others have more in their upper 16 bits.
      no_rates: attribute_flags_short!="POSR--", attribute_name!~"Uncorrectable_Sector_Ct|Host_Reads_GiB|Read_Sectors_Tot_Ct"
      error_counters: '{__name__=~"smartctl_(device_attribute|device_media_errors|scsi_grown_defect_list|(read|write)_total_uncorrected_errors)", attribute_id=~"5|187|198|", attribute_value_type=~"raw|", $no_rates}'
      drive_errors: sum without ($attribute_labels) ($error_counters) % 2 ^ 32
      young_error_alert: time() - ALERTS_FOR_STATE{alertname="DiskErrors"} < 86400
      # A reading is compared with its limit, because alarm flags latch: coretemp's stays set until the next boot.
      # Unset limits read 0, 127, 255 or 65261.85 °C, and open inputs 127 °C. On Super I/O chips both can be anything.
      hot_chip: |-
        max without (sensor) (
          (
            node_hwmon_temp_celsius >= (node_hwmon_temp_crit_celsius > 50)
            or node_hwmon_temp_celsius >= (node_hwmon_temp_max_celsius > 50) - 5 and node_hwmon_temp_alarm == 1
          ) < 126
          unless on (instance, chip) node_hwmon_chip_names{chip_name=~"nct6.*|it8.*|w83.*|f71.*|f8.*|sch5.*|dme1737|pc87.*|smsc47.*"}
        )
      cpu_chip: node_hwmon_chip_names{chip_name=~"coretemp|k10temp|zenpower|cpu_thermal|x86_pkg_temp"}
      duty_cycle: label_replace(node_hwmon_pwm, "sensor", "fan$1", "sensor", "pwm(.*)")
      stopped_before: |-
        node_hwmon_fan_rpm offset 30m == 0 or node_hwmon_fan_rpm offset 3h == 0 or node_hwmon_fan_rpm offset 12h == 0
        or node_hwmon_fan_rpm offset 20h == 0 or node_hwmon_fan_rpm offset 1d == 0
      # A BMC's state is 0 for nominal, 1 for a warning, 2 for critical, and NaN without a reading.
      fan_state: ipmi_fan_speed_state or ipmi_sensor_state{type="Fan"}
      supply_state: ipmi_sensor_state{type=~"Power Supply|Power Unit"}
      supply_present: strobe_ipmi_present{type="Power Supply"}
      # The sensors of presence and of redundancy are critical for an empty bay or socket.
      fault_sensors: name!~"(?i).*((^|[^x])pres|prs|redund|mirror|spare).*"
      part_types: type=~"Drive Slot|Memory|Processor"
      part_present: strobe_ipmi_present{$part_types}
      # The arguments with which label_replace takes the 2 out of "PS2 Status".
      sensor_number: '"number", "$1", "name", "[^0-9]*([0-9]+).*"'
      # Nobody restarts scopes, the units of systemd-run and of Podman's health checks, or those of one connection, such
      # as sshd@3-10.0.0.1:22-10.0.0.2:5100.service.
      lasting_units: 'name!~".*[.]scope|run-(r[0-9a-f]+|u?[0-9]+|p[0-9]+-i[0-9]+)[.]service|[0-9a-f]{64}.*|.+@[0-9]+-([0-9_-]+-[0-9]+|.+:[0-9]+-.+:[0-9]+)[.]service"'
      # These fail whenever a network or a mirror is slow, and nothing depends on their next run.
      needed_units: 'name!~"(fwupd-refresh|.*wait-online(@.*)?|motd-news|apt-news|esm-cache|dnf5?-makecache|update-notifier-(download|motd))[.]service"'
    rules:
      - alert: SwapStorm
        # Pages that only go out are housekeeping, and swap that nobody waits for (zram) does no harm. Where the kernel
        # does not report waits, zram shows in that the pages come from no disk.
        expr: |-
          rate(node_vmstat_pswpin[2m] offset 1m) > 250 and rate(node_vmstat_pswpout[2m] offset 1m) > 250
          unless rate(node_pressure_memory_waiting_seconds_total[2m] offset 1m) < 0.1
          unless (
            2048 * rate(node_vmstat_pswpin[2m] offset 1m)
              > on (instance) group_left () sum by (instance) (rate(node_disk_read_bytes_total{device!~"z?ram.*"}[2m] offset 1m))
            unless node_pressure_memory_waiting_seconds_total
          )
        for: 10m
        keep_firing_for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is swapping heavily'
          description: 'Its processes need more memory than is available. Stop or move one.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=SwapStorm'

      - alert: RaidDegraded
        # A scrub leaves all disks active. md counts a disk that is gone as active until a request to it fails.
        expr: |-
          $md_inactive_disks > 0 unless ($empty_md_slots unless ignoring (state) $lost_md_member)
          or max without (state) (node_zfs_zpool_state{state="degraded"}) > 0
          or strobe_btrfs_devices_missing > 0
          or (strobe_md_disks_missing > 0 unless $failed_md)
        # An array that goes on to fail has not recovered. One with empty slots has when it has gained a disk.
        ends_when: |-
          (
            $failed_md or strobe_md_disks_missing or $md_inactive_disks or strobe_btrfs_devices_missing
            or max without (state) (node_zfs_zpool_state{state!="online"})
          ) <= 0
          or $empty_md_slots and ignoring (state) ($md_active > $md_active offset 10m or $md_active > $md_active offset 2h)
        for: 2m
        # An array that is gone, as after a reboot at which it did not start, has not been repaired.
        keep_unknown_for: 1d
        labels: {severity: critical}
        annotations:
          summary: '{{ with $labels.uuid }}The btrfs file system {{ . }}{{ else }}RAID array {{ $labels.device }}{{ $labels.zpool }}{{ end }} on {{ $labels.instance }} has lost a disk'
          description: 'Verify your backups, then replace the disk.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=RaidDegraded'

      - alert: RaidFailed
        # node_md_state is of no use here: the container of a healthy IMSM array is inactive too.
        expr: $failed_md or max without (state) (node_zfs_zpool_state{state=~"suspended|faulted|unavail"}) == 1
        for: 2m
        keep_unknown_for: 1d
        labels: {severity: critical}
        annotations:
          summary: '{{ with $labels.zpool }}ZFS pool {{ . }} on {{ $labels.instance }} is suspended or has failed{{ else }}RAID array {{ $labels.device }} on {{ $labels.instance }} is broken or did not assemble{{ end }}'
          description: 'Its data is unavailable. Check cables and power first, and do not create it anew.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=RaidFailed'

      - alert: DiskFailing
        # A disk that is merely busy completes requests; fstrim completes only discards. One that was taken offline after
        # a hang is no longer busy, and has recovered only when it completes requests again.
        # From SMART come a failed verdict, a drive that has stopped answering, and a failed drive that has vanished
        # within a day. Heat and wear alone are Overheating and DiskWornOut.
        # The sources name a drive differently (nvme0, nvme0n1, /dev/nvme0), and the first to fire keeps the alert.
        expr: |-
          (
            rate(node_disk_io_time_seconds_total{$disks}[2m] offset 1m) > 0.9
            and rate(node_disk_reads_completed_total{$disks}[2m] offset 1m)
              + rate(node_disk_writes_completed_total{$disks}[2m] offset 1m) < 1
            unless rate(node_disk_discards_completed_total{$disks}[2m] offset 1m) > 0
            unless ($nvme_requests unless $waiting_nvme)
          )
          or (
            rate(node_disk_reads_completed_total{$disks}[2m] offset 1m) + rate(node_disk_writes_completed_total{$disks}[2m] offset 1m) == 0
            and ignoring ($alert_labels) ALERTS{alertname="DiskFailing", alertstate="firing"}
          )
          or node_nvme_info{state="dead"}
          or (
            (
              (smartctl_device_smart_status == 0 unless $hot_nvme unless $only_worn)
              or smartctl_device_available_spare < smartctl_device_available_spare_threshold
              or max without (state, serial_number) (strobe_drive_state{state="hanging"})
              or max without (state, serial_number) (strobe_drive_state{state="error"})
                and on (instance, device) (smartctl_device_smart_status or ALERTS{alertname="DiskFailing", alertstate="firing"})
              or (smartctl_device_smart_status offset 30m or smartctl_device_smart_status offset 1d)
                and ignoring ($alert_labels) ALERTS{alertname="DiskFailing", alertstate="firing"}
                unless smartctl_device_smart_status
            )
            unless on (instance, device) (
              (
                node_nvme_info{state="dead"}
                or label_replace(smartmon_device_smart_healthy == 0, "device", "$1", "disk", "/dev/(.+)")
                or label_replace(smartmon_device_smart_healthy == 0, "device", "$1", "device", "/dev/(.+)")
                or group by (instance, device) (label_replace(
                  label_replace(ALERTS{alertname="DiskFailing", device=~"nvme.+n.+"}, "block_device", "$1", "device", "(.*)"),
                  "device", "$1", "device", "(nvme[0-9]+).*"
                ))
              )
              unless on (instance, device) ALERTS{alertname="DiskFailing", alertstate="firing", state!="dead"}
            )
          )
          or (
            smartmon_device_smart_healthy == 0
            unless on (instance, disk) label_replace(ALERTS{alertname="DiskFailing", alertstate="firing", disk=""}, "disk", "/dev/$1", "device", "(.+)")
            unless on (instance, device) label_replace(ALERTS{alertname="DiskFailing", alertstate="firing", device=~"[a-z].*"}, "device", "/dev/$1", "device", "(.+)")
          )
        for: 4m
        keep_firing_for: 30m
        labels: {severity: critical}
        annotations:
          summary: 'Disk {{ $labels.device }}{{ $labels.disk }} on {{ $labels.instance }} is hanging or reports a failure'
          description: 'Check dmesg and smartctl, verify your backups, and replace the disk.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=DiskFailing'

      - alert: DiskErrors
        # Pending sectors are unreadable now, so any count, except the one that a healthy Crucial MX500 shows at times.
        # The other counters never fall, so only growth counts, and only while the name belongs to the same drive.
        # ALERTS_FOR_STATE holds the alert for a day where there is less history than that.
        expr: |-
          max without ($attribute_labels) (
            $pending_sectors % 2 ^ 32 > 0 unless ($pending_sectors == 1 and on (instance, device) smartctl_device{model_name=~".*MX500.*"})
            unless on (instance, device) $retired_blocks
          )
          or (
            $drive_errors > sum without ($attribute_labels) ($error_counters offset 4m) % 2 ^ 32
            unless on (instance, device) (smartctl_device unless smartctl_device offset 4m)
          )
          or (
            $drive_errors > sum without ($attribute_labels) ($error_counters offset 1d) % 2 ^ 32
            unless on (instance, device) (smartctl_device unless smartctl_device offset 1d)
          )
          or $drive_errors > 0 and ignoring (alertname, severity) $young_error_alert
          or max without (type) (
            node_btrfs_device_errors_total > node_btrfs_device_errors_total offset 4m
            or node_btrfs_device_errors_total > node_btrfs_device_errors_total offset 1d
            or node_btrfs_device_errors_total > 0 and ignoring (type, alertname, severity) $young_error_alert
          )
        defers_to:
          - {alert: DiskFailing, where: ['device!=""'], equal: [instance, device]}
          - {alert: RaidDegraded, where: ['uuid!=""'], equal: [instance, uuid]}
        keep_firing_for: 30m
        keep_unknown_for: 1d
        labels: {severity: warning}
        annotations:
          summary: '{{ if $labels.uuid }}Device {{ or $labels.device $labels.devid }} of the btrfs file system {{ $labels.uuid }} on {{ $labels.instance }} has new errors{{ else }}Disk {{ $labels.device }} on {{ $labels.instance }} has unreadable sectors or new media errors{{ end }}'
          description: 'Verify your backups and run a scrub. Replace the disk if the errors keep growing.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=DiskErrors'

      - alert: DiskWornOut
        expr: smartctl_device_percentage_used >= 90
        defers_to: {alert: DiskFailing, equal: [instance, device]}
        keep_unknown_for: 1d
        labels: {severity: warning}
        annotations:
          summary: 'SSD {{ $labels.device }} on {{ $labels.instance }} has used {{ $value }} % of its rated endurance'
          description: 'Plan its replacement. Until then, reduce what is written to it.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=DiskWornOut'

      - alert: FlashWornOut
        # An eMMC reports its wear in tenths, and warns when it has used 80 % of its spare blocks.
        expr: max without (type) (strobe_mmc_life_used_ratio) >= 0.8 or strobe_mmc_pre_eol_level > 0
        labels: {severity: warning}
        annotations:
          summary: 'The eMMC {{ $labels.device }} of {{ $labels.instance }} is nearly worn out'
          description: 'Back it up and plan its replacement. Until then, reduce what is written to it.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=FlashWornOut'

      - alert: MemoryErrors
        # The counters begin at 0 with each boot, which repairs nothing, so the alert stays for a day. An uncorrectable
        # error often crashes the host, and no alert begins while that is lost: the offsets find the error afterwards.
        expr: |-
          label_replace(
            max_over_time(node_edac_uncorrectable_errors_total[3m]) > 0
              or max_over_time(node_edac_uncorrectable_errors_total[3m] offset 15m) > 0
              or max_over_time(node_edac_uncorrectable_errors_total[3m] offset 2h) > 0,
            "severity", "critical", "", ""
          )
          or ignoring (severity) label_replace(
            node_edac_correctable_errors_total - node_edac_correctable_errors_total offset 1h >= 100
              or node_edac_correctable_errors_total - node_edac_correctable_errors_total offset 10m >= 100
              or increase(node_edac_correctable_errors_total[3m] offset 1m) >= 100,
            "severity", "warning", "", ""
          )
        keep_firing_for: 1d
        annotations:
          summary: 'Memory controller {{ $labels.controller }} on {{ $labels.instance }} reports {{ if eq $labels.severity "critical" }}uncorrectable{{ else }}many correctable{{ end }} errors'
          description: 'Find the module in dmesg or in the event log of the BMC, and replace it.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=MemoryErrors'

      - alert: Overheating
        # A CPU is made to run at its limit under load, and slows down to stay there. Well above it, that has failed.
        # A BMC also calls a cold sensor critical, but a margin to a limit is near 0 when its part is hot.
        expr: |-
          $hot_chip unless on (instance, chip) (
            $cpu_chip unless on (instance) node_load1 < 0.5
            unless on (instance, chip) node_hwmon_temp_celsius >= node_hwmon_temp_crit_celsius + 5
          )
          or max without (device) (label_replace(
            $hot_nvme unless on (instance, device) smartctl_device_temperature{temperature_type="current"} < 20,
            "chip", "nvme_$1", "device", "(.*)"
          ))
          or max without (temperature_type) (smartctl_device_temperature{temperature_type="current"})
            >= max without (temperature_type) (smartctl_device_temperature{temperature_type="drive_trip"} > 50)
          or ipmi_temperature_state == 2
            and (ipmi_temperature_celsius >= 20 or ipmi_temperature_state{name=~"(?i).*(margin|mr?gn|dts).*"})
          or ipmi_sensor_state{type="Temperature"} == 2
        ends_when: |-
          max without (sensor) (node_hwmon_temp_celsius) unless $hot_chip
          or max without (device) (label_replace(smartctl_device_critical_warning, "chip", "nvme_$1", "device", "(.*)"))
          or max without (temperature_type) (smartctl_device_temperature{temperature_type="current"})
          or (ipmi_temperature_state or ipmi_sensor_state{type="Temperature"}) <= 1
        for: 4m
        keep_firing_for: 10m
        keep_unknown_for: 1d
        labels: {severity: critical}
        annotations:
          summary: '{{ with $labels.chip }}{{ with printf "node_hwmon_chip_names{instance=%q, chip=%q}" $labels.instance . | query }}{{ . | first | label "chip_name" }} ({{ $labels.chip }}){{ else }}{{ $labels.chip }}{{ end }}{{ else }}{{ if $labels.id }}Sensor {{ $labels.name }}{{ else }}Disk {{ $labels.device }}{{ end }}{{ end }} on {{ $labels.instance }} has reached its temperature limit'
          description: 'Check the fans, the airflow and the room temperature. Reduce the load until it has cooled.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=Overheating'

      - alert: CpuTooHot
        expr: $hot_chip and on (instance, chip) $cpu_chip
        ends_when: max without (sensor) (node_hwmon_temp_celsius)
        defers_to: {alert: Overheating, where: {alertstate: firing}, equal: [instance, chip]}
        for: 2h
        keep_firing_for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The CPU of {{ $labels.instance }} has been at its temperature limit for hours'
          description: 'It slows down to protect itself. Check the fans, the heat sink and the airflow.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=CpuTooHot'

      - alert: FanFailed
        # The BMC's verdict on a fan counts at once. No reading (NaN), an absent fan, lost redundancy and 0 rpm in hwmon
        # are normal for an empty slot, so they count only after 3 good minutes.
        # `!= 0 != 1` leaves critical and NaN. A new alert yields to a better one: that of a redundancy sensor to any,
        # and that of a status sensor or a second rotor (Fan1B) to the speed sensor with its number.
        # GPUs, laptops and power supplies stop their fans on purpose, as does a duty cycle under 30 % (77 of 255).
        # So does a fan that has stood still before, unless it is driven at over 50 %, or was driven when that raised an alert.
        expr: |-
          (
            (
              ipmi_fan_speed_state == 2
              or (ipmi_sensor_state{type="Fan", name!~"(?i).*(pres|redund).*|fans"} == 2 unless strobe_ipmi_present{type="Fan"} == 0)
              or $fan_state != 0 != 1
                and ignoring ($alert_labels) (
                  avg_over_time(ipmi_fan_speed_state[3m] offset 3m) == 0
                  or avg_over_time(ipmi_fan_speed_state[3m] offset 15m) == 0
                  or avg_over_time(ipmi_fan_speed_state[3m] offset 1d) == 0
                  or avg_over_time(ipmi_sensor_state{type="Fan"}[3m] offset 3m) == 0
                  or avg_over_time(ipmi_sensor_state{type="Fan"}[3m] offset 15m) == 0
                  or avg_over_time(ipmi_sensor_state{type="Fan"}[3m] offset 1d) == 0
                  or last_over_time(ALERTS{alertname="FanFailed"}[1h])
                )
            )
            unless on (instance, id) (
              ipmi_sensor_state{type="Fan", name=~"(?i).*redund.*|fans"}
                and on (instance) ALERTS{alertname="FanFailed", name!~"(?i).*redund.*|fans"}
              or label_replace(ipmi_sensor_state{type="Fan"} or ipmi_fan_speed_state{name=~".*[0-9]B.*"}, $sensor_number)
                and on (instance, number) label_replace(ALERTS{alertname="FanFailed", type!="Fan", name=~".*[0-9].*", name!~".*[0-9]B.*"}, $sensor_number)
              or $fan_state and on (instance) ipmi_chassis_power_state == 0
            )
          )
          or (
            node_hwmon_fan_rpm == 0
            and ignoring ($alert_labels) (
              min_over_time(node_hwmon_fan_rpm[3m] offset 3m) > 0
              or min_over_time(node_hwmon_fan_rpm[3m] offset 15m) > 0
              or min_over_time(node_hwmon_fan_rpm[3m] offset 1d) > 0
              or ALERTS{alertname="FanFailed"}
            )
            unless on (instance, chip, sensor) (
              $duty_cycle < 77
              or $stopped_before unless $duty_cycle >= 128
                unless ($duty_cycle and ignoring ($alert_labels) last_over_time(ALERTS{alertname="FanFailed", alertstate="firing"}[1d]))
            )
            unless on (instance, chip) node_hwmon_chip_names{chip_name=~"amdgpu|radeon|nouveau|i915|xe|thinkpad|dell_.*|applesmc|macsmc.*|asus|asusec|hp|cros_ec|acpi_fan|surface_fan|steamdeck.*|system76.*|pwmfan|gpio_fan|corsairpsu"}
          )
        ends_when: $fan_state <= 1 or node_hwmon_fan_rpm > 0
        for: 4m
        keep_firing_for: 10m
        keep_unknown_for: 1d
        labels: {severity: warning}
        annotations:
          summary: '{{ if $labels.chip }}Fan {{ $labels.sensor }} of {{ $labels.chip }} on {{ $labels.instance }} has stopped{{ else }}Fan sensor {{ $labels.name }} on {{ $labels.instance }} reports a failed or missing fan{{ end }}'
          description: 'Check the temperatures, then reseat or replace the fan.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=FanFailed'

      - alert: PowerSupplyFailed
        # As in FanFailed: an absent supply, no reading and lost redundancy are normal for an empty bay, and count only
        # after 3 good minutes. The state of a pulled supply is often nominal, so strobe_ipmi_present has to tell.
        # A new alert of a redundancy or power unit sensor yields to any other, and that of a presence sensor to the
        # status sensor with its number.
        expr: |-
          (
            (ipmi_sensor_state{type="Power Supply", name!~"(?i).*(pres|redund).*|power supplies"} == 2 unless $supply_present == 0)
            or $supply_state != 0 != 1
              and ignoring ($alert_labels) (
                avg_over_time($supply_state[3m] offset 3m) == 0
                or avg_over_time($supply_state[3m] offset 15m) == 0
                or avg_over_time($supply_state[3m] offset 1d) == 0
                or last_over_time(ALERTS{alertname="PowerSupplyFailed"}[1h])
              )
            or $supply_present == 0
              and ignoring ($alert_labels) (
                min_over_time($supply_present[3m] offset 3m) == 1
                or min_over_time($supply_present[3m] offset 15m) == 1
                or min_over_time($supply_present[3m] offset 1d) == 1
                or last_over_time(ALERTS{alertname="PowerSupplyFailed"}[1h])
              )
          )
          unless on (instance, id) (
            (ipmi_sensor_state{type="Power Unit"} or ipmi_sensor_state{type="Power Supply", name=~"(?i).*redund.*|power supplies"})
              and on (instance) ALERTS{alertname="PowerSupplyFailed", type="Power Supply", name!~"(?i).*redund.*|power supplies"}
            or label_replace(ipmi_sensor_state{type="Power Supply", name=~"(?i).*pres.*"}, $sensor_number)
              and on (instance, number) label_replace(ALERTS{alertname="PowerSupplyFailed", name=~".*[0-9].*", name!~"(?i).*pres.*"}, $sensor_number)
            or $supply_state != $supply_state and on (instance) ipmi_chassis_power_state == 0
          )
        ends_when: ($supply_state or 1 - $supply_present) <= 1 unless $supply_present == 0
        for: 4m
        keep_unknown_for: 1d
        labels: {severity: critical}
        annotations:
          summary: 'Power sensor {{ $labels.name }} (ID {{ $labels.id }}) on {{ $labels.instance }} reports a failed, unplugged or missing power supply'
          description: 'Check its cord and its feed, then reseat or replace it.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=PowerSupplyFailed'

      - alert: ServerPartFailed
        # Behind a RAID controller, only the BMC tells of a failed drive.
        # An empty bay may be critical too, but a part that fails and vanishes with that was present before.
        expr: |-
          ipmi_sensor_state{$part_types, $fault_sensors} == 2
          unless ($part_present == 0 unless ($part_present offset 15m == 1 or $part_present offset 1d == 1))
        # A part that was pulled has not been replaced.
        ends_when: ipmi_sensor_state{$part_types} <= 1 unless $part_present == 0
        for: 4m
        keep_unknown_for: 1d
        labels: {severity: critical}
        annotations:
          summary: 'The BMC of {{ $labels.instance }} reports a failed {{ if eq $labels.type "Memory" }}memory module{{ else if eq $labels.type "Processor" }}processor{{ else }}drive{{ end }}: {{ $labels.name }} (ID {{ $labels.id }})'
          description: 'See `ipmitool sel elist` for the cause{{ if eq $labels.type "Drive Slot" }}, check the RAID controller and your backups,{{ end }} and replace the part.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=ServerPartFailed'

      - alert: BatteryFailed
        expr: ipmi_sensor_state{type="Battery", $fault_sensors} == 2
        ends_when: ipmi_sensor_state{type="Battery"} <= 1
        for: 4m
        keep_unknown_for: 1d
        labels: {severity: warning}
        annotations:
          summary: 'The BMC of {{ $labels.instance }} reports a failed battery: {{ $labels.name }}'
          description: 'Replace it. Until then a RAID controller writes slowly, or the board loses its settings without power.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=BatteryFailed'

      - alert: Undervoltage
        # The flag of a Raspberry Pi lasts 2 s and is read every 15 s, so one sample stands for many dips. Set, it is
        # 0.001. Other chips have this flag set on unused inputs.
        expr: |-
          max without (sensor) (max_over_time(node_hwmon_in_lcrit_alarm_volts[3m] offset 1m)) > 0
          and on (instance, chip) node_hwmon_chip_names{chip_name="rpi_volt"}
        keep_firing_for: 6h
        labels: {severity: warning}
        annotations:
          summary: 'The supply voltage of {{ $labels.instance }} has dropped too low'
          description: 'Use a stronger power supply or a shorter cable. Undervoltage corrupts SD cards.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=Undervoltage'

      - alert: BondDegraded
        # A backup link counts as active. A bond with one link left always fires. Any other may have members that were
        # never cabled, so it must have had more links, and the alert holds itself until one returns. That has to be
        # remembered for longer than `keep_firing_for`.
        # A member that has vanished with its card leaves a bond of one.
        expr: |-
          node_bonding_active == 1 and node_bonding_slaves > 1
          or (node_bonding_active < node_bonding_slaves or node_bonding_active == 1)
            and ignoring ($alert_labels) (
              node_bonding_active < min_over_time(node_bonding_active[3m] offset 3m)
              or node_bonding_active < min_over_time(node_bonding_active[3m] offset 15m)
              or node_bonding_active < min_over_time(node_bonding_active[3m] offset 1d)
              or ALERTS{alertname="BondDegraded"} unless on (instance, master) (
                node_bonding_active > min_over_time(node_bonding_active[3m] offset 1m)
                or node_bonding_active > min_over_time(node_bonding_active[3m] offset 4m)
                or node_bonding_active > min_over_time(node_bonding_active[3m] offset 7m)
                or node_bonding_active > max_over_time(node_bonding_active[3m] offset 1d)
              )
            )
        for: 4m
        labels: {severity: warning}
        annotations:
          summary: 'Bond {{ $labels.master }} on {{ $labels.instance }} has lost a link, and has {{ $value }} left'
          description: 'Find the link in /proc/net/bonding, and check its cable and its switch port.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=BondDegraded'

      - alert: HardwareNotWatched
        # strobe-hardware leaves drives and the BMC to an exporter that runs on the host. That exporter counts as
        # collected if its series have the host's name, without domain and port, or the serial number of one of its drives.
        expr: |-
          label_replace(strobe_hardware_up == 0, "cause", "helper", "", "")
          or (
            label_replace(max without (device, state, serial_number) (strobe_drive_state{state="denied"}), "cause", "denied", "", "")
            or label_replace(max without (state, serial_number) (strobe_drive_state{state="error"}), "cause", "drive", "", "")
            or label_replace(max without (collector) (ipmi_up{collector="ipmi"}) == 0, "cause", "bmc", "", "")
            or label_replace(max without (short_name) (
              label_replace(strobe_hardware_exporter, "short_name", "$1", "instance", "([0-9.]{7,}|[^.:]+).*")
              unless on (short_name, exporter) label_replace(
                label_replace(group by (instance) (smartctl_device), "exporter", "smartctl", "", "")
                  or label_replace(group by (instance) (strobe_drive_state{state="exporter", serial_number!=""} and on (serial_number) smartctl_device), "exporter", "smartctl", "", "")
                  or label_replace(group by (instance) (ipmi_up), "exporter", "ipmi", "", ""),
                "short_name", "$1", "instance", "([0-9.]{7,}|[^.:]+).*"
              )
            ), "cause", "exporter", "", "")
          )
            unless on (instance) strobe_hardware_up == 0
        # A helper that fails has not repaired what it reported before.
        ends_when: strobe_hardware_up == 1
        defers_to: {alert: DiskFailing, where: ['device!=""'], equal: [instance, device]}
        for: 10m
        keep_firing_for: 5m
        keep_unknown_for: 0s
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ if eq $labels.cause "helper" }}strobe-hardware on {{ $labels.instance }} has stopped reporting
            {{- else if eq $labels.cause "denied" }}strobe-hardware on {{ $labels.instance }} lacks the rights to read drives
            {{- else if eq $labels.cause "drive" }}The health of disk {{ $labels.device }} on {{ $labels.instance }} cannot be read
            {{- else if eq $labels.cause "bmc" }}The BMC of {{ $labels.instance }} does not answer
            {{- else }}{{ $labels.exporter }}_exporter runs on {{ $labels.instance }}, but its metrics do not arrive{{ end }}
          description: 'A failure of this hardware would raise no alert.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=HardwareNotWatched'

      - alert: SystemdUnitFailed
        # The agent's series exists only while its unit is failed.
        expr: |-
          strobe_systemd_unit_failed{$lasting_units, $needed_units} == 1
          or on (instance, name) max without (state, type) (node_systemd_unit_state{state="failed", $lasting_units, $needed_units}) == 1
        defers_to: {alert: DatabaseDown, equal: [instance, name]}
        for: 2m
        keep_firing_for: 4m
        keep_unknown_for: 0s
        labels: {severity: warning}
        annotations:
          summary: 'Unit {{ $labels.name }} on {{ $labels.instance }} has failed'
          description: 'See `systemctl status` for the cause. Restart the unit, or clear it with `systemctl reset-failed`.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=SystemdUnitFailed'

      - alert: LinkErrors
        # Drops are ordinary, errors are not. The 100 keeps a few errors on an idle link from counting.
        expr: |-
          rate(node_network_receive_errs_total{$cables}[2m] offset 1m)
            / (rate(node_network_receive_packets_total{$cables}[2m] offset 1m) + 100) > 0.01
          or rate(node_network_transmit_errs_total{$cables}[2m] offset 1m)
            / (rate(node_network_transmit_packets_total{$cables}[2m] offset 1m) + 100) > 0.01
        for: 10m
        keep_firing_for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Interface {{ $labels.device }} on {{ $labels.instance }} has packet errors'
          description: 'Check the cable, the transceiver and the switch port.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=LinkErrors'

      - alert: LinkLost
        # An interface that was taken down has no carrier series, and a spare one has received next to nothing since the
        # boot. A VLAN or a veth is linked to another interface. The member of a bond (flag 2048) raises BondDegraded.
        expr: |-
          node_network_carrier{$cables} == 0
          and node_network_receive_bytes_total{$cables} > 1e6
          and node_network_iface_link{$cables} == node_network_iface_id{$cables}
          unless (node_network_flags{$cables} % 4096 >= 2048 and on (instance) node_bonding_active)
        # A reboot resets the counter, and repairs no cable.
        ends_when: node_network_carrier{$cables} == 1
        for: 4m
        labels: {severity: warning}
        annotations:
          summary: 'Interface {{ $labels.device }} on {{ $labels.instance }} has lost its link'
          description: 'Check the cable and the switch port. If it is no longer used, take it down.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=LinkLost'

      - alert: ClockOff
        # The broker dates a host's samples by its own clock once the two differ by a minute.
        expr: abs(node_time_seconds - timestamp(node_time_seconds)) > 55
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            The clock of {{ $labels.instance }} is off by
            {{ printf (or (and (ge $value 86400.0) "12h%.0fs") (and (ge $value 3600.0) "30m%.0fs") "%.0fs30000ms") $value | parseDuration | humanizeDuration
            | reReplaceAll "d .*" " days" | reReplaceAll "h .*" " hours" | reReplaceAll "m .*" " minutes" | reReplaceAll "^(1 .*)s" "$1" }}
          description: 'Fix its time synchronisation. If all hosts have this alert, fix the clock of the broker.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=ClockOff'

  - name: strobe-containers
    # In a pod, `name` changes with each restart, so the rules remove it there.
    interval: 1m
    keep_unknown_for: auto
    for_share: 0.5
    keep_firing_for: 3m
    definitions:
      culprit_wait: rate(strobe_culprit_cpu_wait_seconds_total[3m] offset 1m)
      own_wait: rate(strobe_workload_cpu_wait_by_cause_seconds_total{cause="own"}[3m] offset 1m)
      host_wait: sum by (instance) (rate(strobe_workload_cpu_wait_by_cause_seconds_total{cause=~"own|neighbour"}[3m] offset 1m))
      half_of_cpus: 0.5 * max by (instance) (strobe_kernel_cpus)
    rules:
      - alert: ContainerOomKills
        # The threshold is that of OomKills, which fires first where the kernel's log is collected. A pod's cgroup
        # includes the kills of its containers and outlives them, so a pod has one alert. cAdvisor also reports
        # cgroups with neither a name nor a pod, which `vector` matches.
        # It does not begin for a pod that has PodCrashLooping, or had it while the kills still count.
        expr: |-
          max by (instance, namespace, pod, name) (label_replace(
            (
              container_oom_events_total and on (instance, id) time() - container_start_time_seconds < 1800
              or container_oom_events_total - container_oom_events_total offset 30m
            )
            unless on (cluster, namespace, pod) (
              (
                ALERTS{alertname="PodCrashLooping"}
                or ALERTS{alertname="PodCrashLooping", alertstate="firing"} offset 10m
                or ALERTS{alertname="PodCrashLooping", alertstate="firing"} offset 20m
              )
              unless on (namespace, pod) ALERTS{alertname="ContainerOomKills", alertstate="firing"}
            ),
            "name", "", "pod", ".+"
          )) >= 5
          unless on (name, pod) vector(1)
        defers_to: {alert: OomKills}
        for: 3m
        keep_firing_for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.pod }}Pod {{ $labels.namespace }}/{{ . }}{{ else }}Container {{ $labels.name }}{{ end }} on {{ $labels.instance }} is repeatedly OOM-killed'
          description: 'Raise its memory limit, or find the leak.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=ContainerOomKills'

      - alert: ContainerRestarting
        # The series appears with the first restart, and begins anew with the agent. Kubernetes waits up to 5 minutes
        # between restarts. `for` outlasts the 10 minutes, so a container that soon recovers stays quiet.
        expr: |-
          (
            strobe_container_restarts_total - (strobe_container_restarts_total offset 1h <= strobe_container_restarts_total)
            or strobe_container_restarts_total
          ) >= 5
          unless strobe_container_restarts_total == strobe_container_restarts_total offset 10m
        defers_to: {alert: PodCrashLooping, equal: [cluster, namespace, pod, container]}
        for: 15m
        keep_firing_for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Container {{ with $labels.pod }}{{ $labels.namespace }}/{{ . }}/{{ $labels.container }}{{ else }}{{ $labels.name }}{{ end }} on {{ $labels.instance }} keeps restarting'
          description: 'Check its exit code and its last log lines.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=ContainerRestarting'

      - alert: ContainerThrottled
        # The kernel counts only the periods in which a container runs, up to 10 a second by default. The 2 keeps
        # the short bursts of an idle one from counting. A pod's own cgroup has no name. A nightly job is over before this fires.
        expr: |-
          max by (instance, namespace, pod, container, name) (label_replace(
            (rate(container_cpu_cfs_throttled_periods_total{name!=""}[3m] offset 1m) > 2)
              / rate(container_cpu_cfs_periods_total{name!=""}[3m] offset 1m),
            "name", "", "pod", ".+"
          )) > 0.5
        for: 6h
        keep_firing_for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Container {{ with $labels.pod }}{{ $labels.namespace }}/{{ . }}/{{ $labels.container }}{{ else }}{{ $labels.name }}{{ end }} on {{ $labels.instance }} is heavily throttled'
          description: 'It reaches its CPU limit in {{ $value | humanizePercentage }} of the periods. Raise the limit, or reduce its load.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=ContainerThrottled'

      - alert: CpuPressure
        # It names the workload that held the CPUs during most of all waiting, that of its own threads included.
        # Otherwise a small service would be blamed for the many threads of a batch job that wait behind it.
        expr: |-
          $culprit_wait > 0.1
          and $culprit_wait + ignoring (cause) $own_wait > on (instance) group_left () 0.4 * ($host_wait > $half_of_cpus)
        # A second culprit lowers the share of the first, which is no relief.
        ends_when: $culprit_wait <= 0.1 or $culprit_wait and on (instance) $host_wait <= $half_of_cpus
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.pod }}{{ $labels.namespace }}/{{ . }}/{{ $labels.container }}{{ else }}{{ $labels.name }}{{ end }} makes others wait for CPU on {{ $labels.instance }}'
          description: 'Other workloads wait behind it for {{ printf "%.1f" $value }} s in every second. Lower its CPU weight, limit it, or move it.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=CpuPressure'

      - alert: KernelProbesDetached
        expr: strobe_kernel_attached == 0 or strobe_kernel_up == 0
        for: 15m
        keep_firing_for: 20m
        labels: {severity: warning}
        annotations:
          summary: 'CPU waits and disk latency are not measured on {{ $labels.instance }}'
          description: 'strobe-kernel is over its CPU budget, or does not answer the agent. See the logs of both.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=KernelProbesDetached'

      - alert: CollectorStuck
        # Its series end after 5 minutes, and with them their alerts, such as RaidDegraded. This fires before that.
        expr: strobe_collector_stuck_seconds > 0
        for: 3m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The collector {{ $labels.collector }} on {{ $labels.instance }} is stuck'
          description: 'A driver, a device or a remote file system does not answer. Its metrics are missing until it does.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=CollectorStuck'

  - name: strobe-kubernetes
    # The series come from a broker or from kube-state-metrics, and the source can change at any time. So the rules
    # remove the labels that describe the source. Series with `exported_pod` carry the name of the wrong pod.
    # A pod's series end when it is deleted, which resolves its alerts. The last term of each rule holds them while the
    # watch fails, and for an hour after all pod states of a cluster have ended.
    interval: 1m
    keep_unknown_for: 0s
    for_share: 0.5
    keep_firing_for: 3m
    definitions:
      alert_labels: alertname, alertstate, severity
      source: job, instance, uid, node, service, endpoint, prometheus, prometheus_replica
      pod: cluster, namespace, pod
      container: $pod, container
      restart_counter: '{__name__=~"kube_pod_(init_)?container_status_restarts_total", exported_pod=""}'
      restarts: max by ($container, uid) ($restart_counter)
      earlier_restarts: max by ($container, uid) ($restart_counter offset 10m)
      last_exit_reason: topk without (reason) (1, max without ($source) ({__name__=~"kube_pod_(init_)?container_status_last_terminated_reason", exported_pod=""} == 1))
      finished_pod: kube_pod_status_phase{phase=~"Succeeded|Failed", exported_pod=""} == 1 or kube_pod_deletion_timestamp{exported_pod=""}
      unwatched_cluster: |-
        up{job="strobe-kubernetes", namespace=""} == 0
        or (group by (cluster) (kube_pod_info offset 10m) or group by (cluster) (kube_pod_info offset 1h))
          unless group by (cluster) (kube_pod_info)
    rules:
      - alert: PodCrashLooping
        # It begins with 3 restarts in 30 minutes, if the container is down, has just restarted, or has restarted in each
        # of the last two 10 minutes. `for` outlasts a short burst, such as a wait for a database. It ends after
        # 10 minutes of running, as Kubernetes' back-off does. The value is the exit code, or -1 without one.
        expr: |-
          (
            (
              $last_exit_reason
                * on ($container) group_left () max by ($container) ({__name__=~"kube_pod_(init_)?container_status_last_terminated_exitcode", exported_pod=""})
              or ignoring (reason) -$last_exit_reason
              or ignoring (reason) -group without ($source) ($restart_counter)
            )
            and on ($container) (
              ($restarts - max by ($container, uid) ($restart_counter offset 30m) or $restarts) >= 3
              and on ($container) (
                {__name__=~"kube_pod_(init_)?container_status_(waiting|terminated)_reason", reason!~"Completed|ContainerCreating|PodInitializing|.*Image.*|CreateContainer.*", exported_pod=""} == 1
                or $restarts > min by ($container, uid) (min_over_time($restart_counter[3m]))
                or $restarts > ($earlier_restarts > max by ($container, uid) ($restart_counter offset 20m))
              )
              or ALERTS{alertname="PodCrashLooping", alertstate="firing"} and on ($container) (
                {__name__=~"kube_pod_(init_)?container_status_(waiting|terminated)_reason", reason!="Completed", exported_pod=""} == 1
                or $restarts > 0 unless $restarts == $earlier_restarts
              )
            )
            unless on ($pod) $finished_pod
          )
          or ignoring (reason) -(
            max without ($alert_labels) (ALERTS{alertname="PodCrashLooping", alertstate="firing"})
            and on (cluster) $unwatched_cluster
            unless on ($pod) kube_pod_status_phase{exported_pod=""}
          )
        for: 6m
        labels: {severity: warning, reason: ''}
        annotations:
          summary: >-
            Container {{ $labels.namespace }}/{{ $labels.pod }}/{{ $labels.container }} keeps restarting
            {{- if eq $labels.reason "OOMKilled" }}: it runs out of memory (OOMKilled)
            {{- else if ge $value 0.0 }}: it exits with code {{ $value }} ({{ $labels.reason }})
            {{- else if $labels.reason }}: {{ $labels.reason }}{{ end }}
          description: '{{ if eq $labels.reason "OOMKilled" }}Raise its memory limit, or find the leak.{{ else }}See `kubectl logs --previous -n {{ $labels.namespace }} {{ $labels.pod }} -c {{ $labels.container }}`.{{ end }}'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=PodCrashLooping'

      - alert: PodCannotStart
        # After one of these errors any reason for waiting counts, because the reason changes with each attempt.
        expr: |-
          (
            topk without (reason) (1, max without ($source) ({__name__=~"kube_pod_(init_)?container_status_waiting_reason", reason!="CrashLoopBackOff", exported_pod=""} == 1))
            and on ($container) (
              {__name__=~"kube_pod_(init_)?container_status_waiting_reason", reason=~".*Image.*|RegistryUnavailable|SignatureValidationFailed|CreateContainer.*", exported_pod=""} == 1
              or ALERTS{alertname="PodCannotStart"}
            )
            unless on ($pod) $finished_pod
          )
          or ignoring (reason) (
            max without ($alert_labels) (ALERTS{alertname="PodCannotStart", alertstate="firing"})
            and on (cluster) $unwatched_cluster
            unless on ($pod) kube_pod_status_phase{exported_pod=""}
          )
        defers_to: {alert: PodCrashLooping, where: {alertstate: firing}, equal: [cluster, namespace, pod, container]}
        for: 5m
        labels: {severity: warning, reason: ''}
        annotations:
          summary: >-
            Container {{ $labels.namespace }}/{{ $labels.pod }}/{{ $labels.container }} cannot start
            {{- if match "Image|Registry|Signature" $labels.reason }}: its image cannot be pulled ({{ $labels.reason }})
            {{- else if eq $labels.reason "CreateContainerConfigError" }}: its configuration is invalid or incomplete ({{ $labels.reason }})
            {{- else if $labels.reason }}: {{ $labels.reason }}{{ end }}
          description: 'The events in `kubectl describe pod -n {{ $labels.namespace }} {{ $labels.pod }}` have the error.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=PodCannotStart'

      - alert: PodPending
        # A new node takes a few minutes.
        expr: |-
          (
            (
              label_replace(
                max without ($source, container) (kube_pod_status_unschedulable{exported_pod=""} == 1),
                "reason", "no node can take it (Unschedulable)", "", ""
              )
              or ignoring (reason) label_replace(
                max without ($source, container, reason) ({__name__=~"kube_pod_(init_)?container_status_waiting_reason", reason="ContainerCreating", exported_pod=""} == 1),
                "reason", "its volumes, network or images are not ready (ContainerCreating)", "", ""
              )
              or ignoring (reason) label_replace(
                max without ($source, container, reason) ({__name__=~"kube_pod_(init_)?container_status_waiting_reason", reason="PodInitializing", exported_pod=""} == 1),
                "reason", "its init containers have not finished (PodInitializing)", "", ""
              )
              or ignoring (reason) max without ($source, container, phase) (kube_pod_status_phase{phase="Pending", exported_pod=""} == 1)
            )
            and on ($pod) kube_pod_status_phase{phase="Pending", exported_pod=""} == 1
            unless on ($pod) kube_pod_deletion_timestamp{exported_pod=""}
          )
          or ignoring (reason) (
            max without ($alert_labels) (ALERTS{alertname="PodPending", alertstate="firing"})
            and on (cluster) $unwatched_cluster
            unless on ($pod) kube_pod_status_phase{exported_pod=""}
          )
        defers_to:
          - {alert: PodCrashLooping, equal: [cluster, namespace, pod]}
          - {alert: PodCannotStart, equal: [cluster, namespace, pod]}
        for: 10m
        labels: {severity: warning, reason: ''}
        annotations:
          summary: 'Pod {{ $labels.namespace }}/{{ $labels.pod }} stays pending{{ with $labels.reason }}: {{ . }}{{ end }}'
          description: 'The events in `kubectl describe pod -n {{ $labels.namespace }} {{ $labels.pod }}` say what it waits for.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=PodPending'

      - alert: JobFailed
        # A job has failed only after its last retry. Of a CronJob, the latest finished run counts, and the run's name is
        # no label of the alert, so failures in a row stay one alert.
        expr: |-
          (
            topk without (job_name) (1,
              max without ($source, pod, container) (kube_job_status_start_time{exported_namespace=""})
                * on (cluster, namespace, job_name) group_left (cronjob) max by (cluster, namespace, job_name, cronjob) (
                  label_replace(kube_job_owner{owner_kind="CronJob", exported_namespace=""}, "cronjob", "$1", "owner_name", "(.+)")
                )
              and on (cluster, namespace, job_name) {__name__=~"kube_job_(failed|complete)", condition="true", exported_namespace=""} == 1
            )
            and on (cluster, namespace, job_name) kube_job_failed{condition="true", exported_namespace=""} == 1
          )
          or (
            max without ($source, pod, container, condition) (kube_job_failed{condition="true", exported_namespace=""} == 1)
            unless on (cluster, namespace, job_name) kube_job_owner{owner_kind="CronJob", exported_namespace=""}
          )
          or (
            max without ($alert_labels) (ALERTS{alertname="JobFailed", alertstate="firing"})
            and on (cluster) $unwatched_cluster
            unless on (cluster, namespace, job_name) kube_job_owner{exported_namespace=""}
            unless on (cluster, namespace, cronjob) label_replace(kube_job_owner{owner_kind="CronJob", exported_namespace=""}, "cronjob", "$1", "owner_name", "(.+)")
          )
        labels: {severity: warning, job_name: '{{ if not $labels.cronjob }}{{ $labels.job_name }}{{ end }}'}
        annotations:
          summary: '{{ with $labels.cronjob }}The last run of CronJob {{ $labels.namespace }}/{{ . }}{{ else }}Job {{ $labels.namespace }}/{{ $labels.job_name }}{{ end }} has failed'
          description: 'See `kubectl describe job -n {{ $labels.namespace }} {{ or $labels.job_name $labels.cronjob }}` and the logs of its pods.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=JobFailed'

      - alert: PodsNotWatched
        # An upgrade of the API server takes less.
        expr: up{job="strobe-kubernetes"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Strobe cannot watch the pods of {{ with $labels.cluster }}cluster {{ . }}{{ else }}its Kubernetes cluster{{ end }}'
          description: 'A failing pod or job may raise no alert. The Targets page has the error, under strobe-kubernetes.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=PodsNotWatched'

      - alert: MonitoringObjectRefused
        # A chart may create a monitor before its Secret. A broker that has just started has not read the objects yet.
        expr: strobe_kubernetes_object_refused{job="strobe-kubernetes"} == 1
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: 'The {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} is refused'
          description: 'Its targets are not scraped, or its new rules are not loaded. The Targets page has the reason.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=MonitoringObjectRefused'

      - alert: KubeletUnverified
        expr: strobe_kubelet_verified{namespace=""} == 0
        for: 3m
        keep_unknown_for: auto
        labels: {severity: warning}
        annotations:
          summary: 'The kubelet of {{ $labels.instance }} is not scraped, because its certificate cannot be verified'
          description: "Set `serverTLSBootstrap: true` for the kubelet and approve its certificate request. The chart's value `scrape.kubeletInsecureSkipVerify` also works, but is less safe."
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=KubeletUnverified'

  - name: strobe-kernel-logs
    # The journal, kmsg and syslog call the kernel `kernel`. Its files are kern.log on Debian, and messages on Red Hat.
    interval: 30s
    keep_unknown_for: auto
    rules:
      - alert: DiskIoErrors
        # Floppy, optical, loop and network block devices fail reads in normal use.
        keyword:
          logs: '{service_name=~"kernel|kern|messages"}'
          matches: '(I/O|critical medium) error, dev (sd|hd|vd|xvd|nvme|mmcblk|md|dm-)'
          by: [instance, host]
          within: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The kernel of {{ or $labels.host $labels.instance }} reports disk I/O errors'
          description: 'Check the disk that the lines name, and its cable. Make sure that its data is backed up.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=DiskIoErrors'

      - alert: FilesystemCorrupt
        keyword:
          logs: '{service_name=~"kernel|kern|messages"}'
          matches:
            - 'EXT[234]-fs error \(device '
            - 'XFS \(\S+\): (Metadata (corruption|CRC error) detected|Corruption )'
            - 'BTRFS \w+ \(device .*(corrupt (leaf|node)|csum failed|parent transid verify failed)'
          by: [instance, host]
          within: 30m
        labels: {severity: critical}
        annotations:
          summary: 'The kernel of {{ or $labels.host $labels.instance }} has found a corrupt file system'
          description: 'Back up what you can, then unmount and repair the file system that the lines name.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=FilesystemCorrupt'

      - alert: FilesystemShutDown
        # The kernel says it once, and the file system stays unusable until it is mounted again.
        keyword:
          logs: '{service_name=~"kernel|kern|messages"}'
          matches: 'XFS \(\S+\): .*(Shutting down filesystem|Filesystem has been shut down)'
          by: [instance, host]
          within: 30m
        keep_firing_for: 1d
        labels: {severity: critical}
        annotations:
          summary: 'An XFS file system on {{ or $labels.host $labels.instance }} has shut down'
          description: 'Every access to it fails. Fix the cause that the lines name, then unmount it and mount it again.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=FilesystemShutDown'

      - alert: SoftLockup
        keyword:
          logs: '{service_name=~"kernel|kern|messages"}'
          matches: 'soft lockup - CPU#'
          by: [instance, host]
          within: 30m
        labels: {severity: warning}
        annotations:
          summary: 'A CPU of {{ or $labels.host $labels.instance }} was stuck in the kernel'
          description: 'In a virtual machine, check the load of its hypervisor. Otherwise the stack trace in dmesg names the driver.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=SoftLockup'

      - alert: OomKills
        # MemoryExhausted covers hosts with an agent. One kill of a container at its own limit is routine.
        # The journal and a file may have the same kills, so each is counted by itself.
        # Any label but service_name can be demoted to metadata, which a selector would not see.
        expr: |-
          max by (instance, host) (sum by (instance, host, input, service_name) (count_over_time({service_name=~"kernel|kern|messages"} |= "Memory cgroup out of memory: Killed process" [30m]))) >= 5
          or sum by (instance, host) (count_over_time({service_name="kernel"} |= "Out of memory: Killed process" | input="syslog" [30m]))
        labels: {severity: warning}
        annotations:
          summary: 'The kernel of {{ or $labels.host $labels.instance }} is killing processes for lack of memory'
          description: 'The lines name the processes. Raise their memory limit, or find the leak.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=OomKills'

  - name: strobe-brokers
    interval: 15s
    keep_unknown_for: auto
    for_share: 0.5
    keep_firing_for: 3m
    rules:
      - alert: BrokerDown
        # A restart or an upgrade takes less.
        expr: strobe_finding{code="broker-down"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} is down'
          description: 'The leader cannot reach it. `strobe status` says whether it has stopped, or the link between them is broken.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=broker-down'

      - alert: BrokerCrashing
        expr: strobe_finding{code="broker-crashes"} == 1
        labels: {severity: critical}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} keeps crashing'
          description: 'It has crashed or been killed at least 3 times in the last hour. Read its log, and check its memory limit.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=broker-crashes'

      - alert: LeaderUnstable
        expr: strobe_finding{code="leader-changes"} == 1
        labels: {severity: warning}
        annotations:
          summary: 'The leader of the cluster keeps changing'
          description: 'It has changed at least 8 times in the last hour, which delays alerts. Look for brokers that crash or stall, and for packet loss.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=leader-changes'

      - alert: BrokerDiskFull
        expr: strobe_finding{code="store-refuses"} == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} cannot store data: its disk is full or failing'
          description: 'Free space now. Until then, no other rule sees new data from its hosts.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=store-refuses'

      - alert: ShardsWithoutOwner
        expr: strobe_finding{code="shards-without-owner"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Some hosts have no broker to send to'
          description: 'Bring a voting broker back online.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=shards-without-owner'

      - alert: RedisAway
        expr: strobe_finding{code="redis-away"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} cannot write to Redis'
          description: 'Fix Redis. The error is in the broker log.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=redis-away'

      - alert: RowsLost
        expr: strobe_finding{code="frames-lost"} == 1
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} reports permanently lost rows'
          description: 'Find the reason in strobe_broker_frames_lost_total on its /metrics, and fix the cause.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=frames-lost'

      - alert: SeriesRefused
        expr: strobe_finding{code="series-refused"} == 1
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} is rejecting new series because a limit is reached'
          description: 'Its log names the sender, the metric and the label. Drop that label, or raise the limit.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=series-refused'

      - alert: SenderRefused
        expr: strobe_finding{code="sender-refused"} == 1
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} refuses data that the local user {{ $labels.user }} sends without a key'
          description: 'Run `strobe key create NAME --role writer`, and give the key to that sender.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=sender-refused'

      - alert: LogsRefused
        expr: strobe_finding{code="logs-refused"} == 1
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} cannot store logs'
          description: 'Its log says why. Free disk space, or raise the limit that it names.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=logs-refused'

      - alert: SizeLimitCutsRetention
        expr: strobe_finding{code=~"samples-cut|logs-cut", largest=""} == 1
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} removes {{ if eq $labels.code "logs-cut" }}log lines{{ else }}samples{{ end }} before their time, because of its size limit'
          description: '{{ with printf "strobe_finding{code=%q, broker=%q, largest!=\"\"} == 1" $labels.code $labels.broker | query }}The most space goes to {{ . | first | label "largest" }}. {{ end }}See `strobe store space`. Raise the limit, send less, or shorten the retention.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=samples-cut'

      - alert: SealingFails
        expr: strobe_finding{code="sealing-fails"} == 1
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} cannot seal or expire samples'
          description: 'Its memory and its write-ahead log grow meanwhile. `strobe status` gives the error.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=sealing-fails'

      - alert: ExpiryDelayed
        expr: strobe_finding{code="expiry-delayed"} == 1
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} keeps data beyond its retention'
          description: 'Its clock has jumped, or it does not know the retention in force. Its log says which.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=expiry-delayed'

      - alert: DataHasOneCopy
        expr: strobe_finding{code="one-copy"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} has data without a usable second copy'
          description: 'The loss of one disk would lose it. The Cluster page shows how much it is, and why.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=one-copy'

      - alert: ArchiveFailing
        expr: strobe_finding{code="archive-failing"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} has trouble with its archive'
          description: 'Uploads fail, lag or are paused, or objects are missing. `strobe archive status` says which.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=archive-failing'

      - alert: ForwardingFailing
        expr: strobe_finding{code="forwarding-failing"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} has trouble forwarding or aggregating metrics'
          description: 'An output lags or drops samples, or aggregates are incomplete. `strobe cluster doctor` says which.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=forwarding-failing'

      - alert: DiscoveryFailing
        expr: strobe_finding{code="discovery-failing"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} cannot refresh the targets of a job'
          description: 'New targets are not scraped. `strobe targets` names the job and the reason.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=discovery-failing'

      - alert: LogOutputBehind
        expr: strobe_log_output_lag_seconds > 300
        labels: {severity: warning}
        annotations:
          summary: >-
            The log output {{ $labels.output }}{{ with $labels.broker }} of broker {{ . }}{{ end }} is
            {{ printf (or (and (ge $value 86400.0) "12h%.0fs") (and (ge $value 3600.0) "30m%.0fs") "%.0fs30000ms") $value | parseDuration | humanizeDuration
            | reReplaceAll "d .*" " days" | reReplaceAll "h .*" " hours" | reReplaceAll "m .*" " minutes" | reReplaceAll "^(1 .*)s" "$1" }} behind
          description: 'It is down or slow. Lines wait on the broker for as long as its retention allows.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=log-output-behind'

      - alert: LogArchiveGap
        expr: strobe_finding{code="log-archive-gap"} == 1
        labels: {severity: critical}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} has removed log lines before they were archived'
          description: 'Restore the database, or raise the local retention and size limit until it has caught up.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=log-archive-gap'

      - alert: BrokerNotSound
        expr: strobe_finding{code="not-sound"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} is outdated, or lacks some of its data'
          description: 'Run `strobe status` for the reason. Queries say what they lack.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=not-sound'

      - alert: DataDamaged
        expr: strobe_finding{code="damage-found"} == 1
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} has read damaged data'
          description: 'Check its disk. Its log names the file.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=damage-found'

      - alert: BrokerClockOff
        expr: strobe_finding{code="clocks-differ"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ with $labels.broker }}Broker {{ . }}{{ else }}The broker{{ end }} has clock skew relative to the leader'
          description: 'Fix time synchronisation on whichever broker is wrong.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=clocks-differ'

      - alert: CertificateEnding
        # The series of a host exists only while its renewal is overdue.
        expr: strobe_finding{code="a-certificate-ends"} == 1
        for: 10m
        keep_unknown_for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The certificate of {{ with $labels.instance }}{{ . }}{{ else }}broker {{ $labels.broker }}{{ end }} expires soon and is not being renewed'
          description: 'Check its log for the renewal error.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=a-certificate-ends'
