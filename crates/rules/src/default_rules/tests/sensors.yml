# The rules for temperatures, fans and power. Run it with `strobe rules test`. Each host is one case, and is named after it.
rule_files: [../default.yml]
evaluation_interval: 2m

tests:
  - name: a part at its limit fires, and odd sensors do not
    interval: 1m
    input_series:
      - {series: 'node_hwmon_temp_celsius{instance="cpu",chip="platform_coretemp_0",sensor="temp1"}', values: 60x9 100x50}
      - {series: 'node_hwmon_temp_crit_celsius{instance="cpu",chip="platform_coretemp_0",sensor="temp1"}', values: 100x60}
      - {series: 'node_hwmon_temp_celsius{instance="cpu",chip="platform_coretemp_0",sensor="temp2"}', values: 60x9 100x50}
      - {series: 'node_hwmon_temp_crit_celsius{instance="cpu",chip="platform_coretemp_0",sensor="temp2"}', values: 100x60}
      - {series: 'node_hwmon_temp_celsius{instance="nvme",chip="nvme_nvme0",sensor="temp1"}', values: 82x60}
      - {series: 'node_hwmon_temp_max_celsius{instance="nvme",chip="nvme_nvme0",sensor="temp1"}', values: 81.85x60}
      - {series: 'node_hwmon_temp_alarm{instance="nvme",chip="nvme_nvme0",sensor="temp1"}', values: 1x60}
      - {series: 'smartctl_device_temperature{instance="sas",device="sda",temperature_type="current"}', values: 40x9 66x50}
      - {series: 'smartctl_device_temperature{instance="sas",device="sda",temperature_type="drive_trip"}', values: 65x60}
      - {series: 'ipmi_temperature_state{instance="margin",id="1",name="P1 Therm Margin"}', values: 0x9 2x50}
      - {series: 'ipmi_temperature_celsius{instance="margin",id="1",name="P1 Therm Margin"}', values: -40x9 0x50}
      # A hot sensor loses its reading, or vanishes.
      - {series: 'ipmi_temperature_state{instance="no reading",id="1",name="Inlet"}', values: 0x9 2x9 NaNx40}
      - {series: 'ipmi_temperature_celsius{instance="no reading",id="1",name="Inlet"}', values: 22x9 47x9 NaNx40}
      - {series: 'ipmi_temperature_state{instance="vanished",id="1",name="Inlet"}', values: 0x9 2x9 stale}
      - {series: 'ipmi_temperature_celsius{instance="vanished",id="1",name="Inlet"}', values: 22x9 47x9 stale}
      - {series: 'up{instance="vanished"}', values: 1x60}
      # These stay quiet. The first is a floating input of a Super I/O chip.
      - {series: 'node_hwmon_chip_names{instance="odd",chip="platform_nct6775_656",chip_name="nct6793"}', values: 1x60}
      - {series: 'node_hwmon_temp_celsius{instance="odd",chip="platform_nct6775_656",sensor="temp1"}', values: 115x60}
      - {series: 'node_hwmon_temp_crit_celsius{instance="odd",chip="platform_nct6775_656",sensor="temp1"}', values: 100x60}
      - {series: 'node_hwmon_temp_max_celsius{instance="odd",chip="platform_nct6775_656",sensor="temp1"}', values: 80x60}
      - {series: 'node_hwmon_temp_alarm{instance="odd",chip="platform_nct6775_656",sensor="temp1"}', values: 1x60}
      - {series: 'node_hwmon_temp_celsius{instance="odd",chip="open_diode",sensor="temp2"}', values: 127x60}
      - {series: 'node_hwmon_temp_crit_celsius{instance="odd",chip="open_diode",sensor="temp2"}', values: 85x60}
      - {series: 'node_hwmon_temp_celsius{instance="odd",chip="no_limits",sensor="temp1"}', values: 45x60}
      - {series: 'node_hwmon_temp_crit_celsius{instance="odd",chip="no_limits",sensor="temp1"}', values: 0x60}
      - {series: 'node_hwmon_temp_max_celsius{instance="odd",chip="no_limits",sensor="temp1"}', values: 0x60}
      - {series: 'node_hwmon_temp_alarm{instance="odd",chip="no_limits",sensor="temp1"}', values: 1x60}
      - {series: 'node_hwmon_temp_celsius{instance="odd",chip="platform_coretemp_0",sensor="temp1"}', values: 50x9 100 100 50x48}
      - {series: 'node_hwmon_temp_crit_celsius{instance="odd",chip="platform_coretemp_0",sensor="temp1"}', values: 100x60}
      - {series: 'node_hwmon_temp_crit_alarm_celsius{instance="odd",chip="platform_coretemp_0",sensor="temp1"}', values: 0x9 0.001x50}
      - {series: 'node_hwmon_temp_celsius{instance="odd",chip="nvme_nvme0",sensor="temp2"}', values: 90x60}
      - {series: 'node_hwmon_temp_max_celsius{instance="odd",chip="nvme_nvme0",sensor="temp2"}', values: 65261.85x60}
      - {series: 'smartctl_device_temperature{instance="odd",device="sda",temperature_type="current"}', values: 30x60}
      - {series: 'smartctl_device_temperature{instance="odd",device="sda",temperature_type="drive_trip"}', values: 0x60}
      # A cold sensor, whose value ends when the BMC hangs, and one for an empty socket.
      - {series: 'ipmi_temperature_state{instance="odd",id="1",name="Inlet"}', values: 2x60}
      - {series: 'ipmi_temperature_celsius{instance="odd",id="1",name="Inlet"}', values: 2x30 stale}
      - {series: 'ipmi_temperature_state{instance="odd",id="2",name="CPU2 Temp"}', values: NaNx60}
    promql_expr_test:
      - expr: count by (instance) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 60m
        exp_samples: &hot
          - {labels: '{instance="cpu"}', value: 1}
          - {labels: '{instance="nvme"}', value: 1}
          - {labels: '{instance="sas"}', value: 1}
          - {labels: '{instance="margin"}', value: 1}
          - {labels: '{instance="no reading"}', value: 1}
          - {labels: '{instance="vanished"}', value: 1}
      - {expr: 'count by (instance) (ALERTS{alertname="Overheating", alertstate="firing"})', eval_time: 16m, exp_samples: *hot}
      - {expr: 'count by (instance) (ALERTS{alertname="Overheating", alertstate="firing"})', eval_time: 60m, exp_samples: *hot}

  - name: a fan that has failed has one alert, and an empty slot has none
    interval: 1m
    input_series:
      - {series: 'ipmi_fan_speed_state{instance="at install",id="1",name="FAN1"}', values: 2x60}
      - {series: 'ipmi_sensor_state{instance="status only",id="1",name="FAN0_Status",type="Fan"}', values: 2x60}
      - {series: 'ipmi_fan_speed_state{instance="no reading",id="1",name="FAN1"}', values: 0x2 NaNx57}
      - {series: 'ipmi_fan_speed_state{instance="rebooted",id="1",name="FAN1"}', values: 0x4 stale _x7 NaNx47}
      - {series: 'ipmi_sensor_state{instance="redundancy only",id="9",name="Fan Redundancy",type="Fan"}', values: 0x9 2x50}
      # Four sensors report one fan, and another fan fails too.
      - {series: 'ipmi_fan_speed_state{instance="pulled",id="1",name="Fan1A"}', values: 0x9 2x50}
      - {series: 'ipmi_fan_speed_state{instance="pulled",id="2",name="Fan1B"}', values: 0x9 2x50}
      - {series: 'ipmi_sensor_state{instance="pulled",id="3",name="Fan 1 Presence",type="Fan"}', values: 0x9 2x50}
      - {series: 'ipmi_sensor_state{instance="pulled",id="9",name="Fan Redundancy",type="Fan"}', values: 0x9 2x50}
      - {series: 'ipmi_fan_speed_state{instance="pulled",id="5",name="Fan2B"}', values: 0x11 2x48}
      # The duty cycle of a stopped fan falls afterwards.
      - {series: 'node_hwmon_fan_rpm{instance="hwmon",chip="platform_nct6775_656",sensor="fan2"}', values: 900x9 0x50}
      - {series: 'node_hwmon_pwm{instance="hwmon",chip="platform_nct6775_656",sensor="pwm2"}', values: 120x19 40x40}
      # These stay quiet.
      - {series: 'ipmi_fan_speed_state{instance="empty",id="1",name="FAN5"}', values: NaNx9 0 NaNx49}
      - {series: 'ipmi_sensor_state{instance="empty",id="2",name="Fan 6 Presence",type="Fan"}', values: 2x60}
      - {series: 'ipmi_sensor_state{instance="empty",id="3",name="Fan 7",type="Fan"}', values: 2x60}
      - {series: 'strobe_ipmi_present{instance="empty",id="3",name="Fan 7",type="Fan"}', values: 0x60}
      - {series: 'ipmi_sensor_state{instance="empty",id="9",name="Fans",type="Fan"}', values: 2x60}
      - {series: 'ipmi_fan_speed_state{instance="bmc reset",id="1",name="FAN1"}', values: 0x9 NaNx2 0x47}
      - {series: 'ipmi_fan_speed_state{instance="powered off",id="1",name="FAN1"}', values: 0x9 NaNx50}
      - {series: 'ipmi_chassis_power_state{instance="powered off"}', values: 1x9 0x50}
      - {series: 'node_hwmon_fan_rpm{instance="desktop",chip="platform_it87_656",sensor="fan1"}', values: 0x9 1350000 0x49}
      - {series: 'node_hwmon_fan_rpm{instance="desktop",chip="platform_it87_656",sensor="fan2"}', values: 900x9 0x50}
      - {series: 'node_hwmon_pwm{instance="desktop",chip="platform_it87_656",sensor="pwm2"}', values: 120x10 0x49}
      - {series: 'node_hwmon_fan_rpm{instance="desktop",chip="0000:02:00_0_0000:03:00_0",sensor="fan1"}', values: 1500x9 0x50}
      - {series: 'node_hwmon_chip_names{instance="desktop",chip="0000:02:00_0_0000:03:00_0",chip_name="amdgpu"}', values: 1x60}
    promql_expr_test:
      - expr: count by (instance, name, sensor) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 60m
        exp_samples: &fans
          - {labels: '{instance="at install",name="FAN1"}', value: 1}
          - {labels: '{instance="status only",name="FAN0_Status"}', value: 1}
          - {labels: '{instance="no reading",name="FAN1"}', value: 1}
          - {labels: '{instance="rebooted",name="FAN1"}', value: 1}
          - {labels: '{instance="redundancy only",name="Fan Redundancy"}', value: 1}
          - {labels: '{instance="pulled",name="Fan1A"}', value: 1}
          - {labels: '{instance="pulled",name="Fan2B"}', value: 1}
          - {labels: '{instance="hwmon",sensor="fan2"}', value: 1}
      - {expr: 'count by (instance, name, sensor) (ALERTS{alertname="FanFailed", alertstate="firing"})', eval_time: 20m, exp_samples: *fans}
      - {expr: 'count by (instance, name, sensor) (ALERTS{alertname="FanFailed", alertstate="firing"})', eval_time: 60m, exp_samples: *fans}

  - name: a power supply that fails or is pulled has one alert, and an empty bay has none
    interval: 1m
    input_series:
      # It has no input when Strobe is installed, and is pulled later.
      - {series: 'ipmi_sensor_state{instance="unplugged",id="2",name="PS2 Status",type="Power Supply"}', values: 2x19 0x40}
      - {series: 'strobe_ipmi_present{instance="unplugged",id="2",name="PS2 Status",type="Power Supply"}', values: 1x19 0x40}
      - {series: 'ipmi_sensor_state{instance="pulled",id="2",name="Power Supply 2",type="Power Supply"}', values: 0x60}
      - {series: 'strobe_ipmi_present{instance="pulled",id="2",name="Power Supply 2",type="Power Supply"}', values: 1x9 0x50}
      - {series: 'ipmi_sensor_state{instance="pulled",id="3",name="PS 2 Presence",type="Power Supply"}', values: 0x9 2x50}
      - {series: 'ipmi_sensor_state{instance="pulled",id="4",name="Power Supplies",type="Power Supply"}', values: 0x9 2x50}
      - {series: 'ipmi_sensor_state{instance="pulled",id="5",name="Pwr Unit Redund",type="Power Unit"}', values: 0x9 2x50}
      # ipmi_exporter shows a pulled supply only by the redundancy, or by a missing reading.
      - {series: 'ipmi_sensor_state{instance="redundancy:9290",id="2",name="Status",type="Power Supply"}', values: 0x60}
      - {series: 'ipmi_sensor_state{instance="redundancy:9290",id="4",name="PS Redundancy",type="Power Supply"}', values: 0x9 2x50}
      - {series: 'ipmi_sensor_state{instance="no reading:9290",id="2",name="PS2 Status",type="Power Supply"}', values: 0x9 NaNx50}
      # These stay quiet.
      - {series: 'ipmi_sensor_state{instance="single",id="2",name="PS2 Status",type="Power Supply"}', values: 0x60}
      - {series: 'strobe_ipmi_present{instance="single",id="2",name="PS2 Status",type="Power Supply"}', values: 0x60}
      - {series: 'ipmi_sensor_state{instance="single",id="3",name="PS 2 Presence",type="Power Supply"}', values: 2x60}
      - {series: 'ipmi_sensor_state{instance="single",id="4",name="PS Redundancy",type="Power Supply"}', values: 2x60}
      - {series: 'ipmi_sensor_state{instance="single",id="5",name="PS3 Status",type="Power Supply"}', values: NaNx60}
    promql_expr_test:
      - expr: count by (instance, name) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 60m
        exp_samples: &supplies
          - {labels: '{instance="unplugged",name="PS2 Status"}', value: 1}
          - {labels: '{instance="pulled",name="Power Supply 2"}', value: 1}
          - {labels: '{instance="redundancy:9290",name="PS Redundancy"}', value: 1}
          - {labels: '{instance="no reading:9290",name="PS2 Status"}', value: 1}
      - {expr: 'count by (instance, name) (ALERTS{alertname="PowerSupplyFailed", alertstate="firing"})', eval_time: 16m, exp_samples: *supplies}
      - {expr: 'count by (instance, name) (ALERTS{alertname="PowerSupplyFailed", alertstate="firing"})', eval_time: 60m, exp_samples: *supplies}

  - name: alerts outlast a reboot and a restart of the agent, name the part, and end with the repair
    interval: 1m
    input_series:
      - {series: 'up{instance="a",team="db"}', values: 1x19 0x9 1x60}
      - {series: 'ipmi_fan_speed_state{instance="a",team="db",id="1",name="FAN1"}', values: 0x9 NaNx9 stale _x9 NaNx9 stale NaNx18 0x30}
      - {series: 'ipmi_sensor_state{instance="a",team="db",id="2",name="PS2 Status",type="Power Supply"}', values: 0x19 stale _x9 0x9 stale 0x49}
      - {series: 'strobe_ipmi_present{instance="a",team="db",id="2",name="PS2 Status",type="Power Supply"}', values: 1x9 0x9 stale _x9 0x9 stale 0x18 1x30}
      - {series: 'node_hwmon_temp_celsius{instance="a",team="db",chip="pci0000:00_0000:03:00_0",sensor="temp1"}', values: 100x19 stale _x9 100x9 stale 100x18 60x30}
      - {series: 'node_hwmon_temp_crit_celsius{instance="a",team="db",chip="pci0000:00_0000:03:00_0",sensor="temp1"}', values: 100x90}
      - {series: 'node_hwmon_chip_names{instance="a",team="db",chip="pci0000:00_0000:03:00_0",chip_name="mlx5"}', values: 1x90}
    promql_expr_test:
      - {expr: 'changes(ALERTS_FOR_STATE[2h]) > 0', eval_time: 90m, exp_samples: []}
      - {expr: ALERTS, eval_time: 74m, exp_samples: []}
    alert_rule_test:
      - alertname: FanFailed
        eval_time: 58m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, team: db, id: 1, name: FAN1}
            exp_annotations:
              summary: Fan sensor FAN1 on a reports a failed or missing fan
              description: Check the temperatures, then reseat or replace the fan.
              runbook_url: /#/alerts/runbook?name=FanFailed
      - alertname: PowerSupplyFailed
        eval_time: 58m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, team: db, id: 2, name: PS2 Status, type: Power Supply}
            exp_annotations:
              summary: Power sensor PS2 Status (ID 2) on a reports a failed, unplugged or missing power supply
              description: Check its cord and its feed, then reseat or replace it.
              runbook_url: /#/alerts/runbook?name=PowerSupplyFailed
      - alertname: Overheating
        eval_time: 58m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, team: db, chip: "pci0000:00_0000:03:00_0"}
            exp_annotations:
              summary: mlx5 (pci0000:00_0000:03:00_0) on a has reached its temperature limit
              description: Check the fans, the airflow and the room temperature. Reduce the load until it has cooled.
              runbook_url: /#/alerts/runbook?name=Overheating

  - name: the short dips of a Raspberry Pi are one alert
    interval: 15s
    input_series:
      - {series: 'node_hwmon_in_lcrit_alarm_volts{instance="pi",chip="soc:firmware_raspberrypi_hwmon",sensor="in0"}', values: 0x40 0.001 0x160 0.001 0x40}
      - {series: 'node_hwmon_chip_names{instance="pi",chip="soc:firmware_raspberrypi_hwmon",chip_name="rpi_volt"}', values: 1x244}
      - {series: 'node_hwmon_in_lcrit_alarm_volts{instance="unused input",chip="i2c_0_0_0058",sensor="in1"}', values: 0.001x244}
      - {series: 'node_hwmon_chip_names{instance="unused input",chip="i2c_0_0_0058",chip_name="pmbus"}', values: 1x244}
    promql_expr_test:
      - expr: sum by (alertname, instance) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 60m
        exp_samples: [{labels: '{alertname="Undervoltage",instance="pi"}', value: 25}]
