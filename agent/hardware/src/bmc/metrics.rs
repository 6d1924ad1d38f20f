//! The series of a sensor. As in ipmi_exporter, its unit chooses their names, and what is unknown is NaN.

use super::records::{SensorRecord, SensorUnit};
use super::sensors::BmcSensor;
use super::states::{self, FAN};
use crate::report::SampleWriter;

/// The names of a sensor's two series.
struct SensorMetrics {
    value: &'static str,
    state: &'static str,
    divisor: f64,
    /// The `type` label, which only the generic metrics have.
    kind: &'static str,
}

pub(crate) fn write_state(sensor: &BmcSensor, out: &mut SampleWriter<'_>) {
    let BmcSensor { record, reading } = sensor;
    let metrics = SensorMetrics::of(record);
    let id = record.id.to_string();
    let labels = |kind| [("id", id.as_str()), ("name", &record.name), ("type", kind)];

    let state = reading.and_then(|reading| states::state(record, reading.bits));
    let state = state.map_or(f64::NAN, |state| (state as u8).into());
    out.sample(metrics.state, &labels(metrics.kind), state);

    // A pulled power supply has the state "nominal", so rules need this too.
    if let Some(is_present) = reading.and_then(|reading| states::is_present(record, reading.bits)) {
        let labels = labels(states::kind_name(record.kind));
        out.sample("strobe_ipmi_present", &labels, u8::from(is_present));
    }
}

pub(crate) fn write_value(sensor: &BmcSensor, out: &mut SampleWriter<'_>) {
    let BmcSensor { record, reading } = sensor;
    let metrics = SensorMetrics::of(record);
    let value = reading.and_then(|reading| record.value(reading.raw));

    let id = record.id.to_string();
    let labels = [("id", id.as_str()), ("name", &record.name), ("type", metrics.kind)];
    out.sample(metrics.value, &labels, value.map_or(f64::NAN, |value| value / metrics.divisor));
}

impl SensorMetrics {
    fn of(record: &SensorRecord) -> Self {
        let named = |value, state| Self { value, state, divisor: 1.0, kind: "" };
        match record.unit {
            SensorUnit::Celsius => named("ipmi_temperature_celsius", "ipmi_temperature_state"),
            SensorUnit::Volts => named("ipmi_voltage_volts", "ipmi_voltage_state"),
            SensorUnit::Amperes => named("ipmi_current_amperes", "ipmi_current_state"),
            SensorUnit::Watts => named("ipmi_power_watts", "ipmi_power_state"),
            SensorUnit::Rpm => named("ipmi_fan_speed_rpm", "ipmi_fan_speed_state"),
            SensorUnit::Percent if record.kind == FAN => {
                Self { divisor: 100.0, ..named("ipmi_fan_speed_ratio", "ipmi_fan_speed_state") }
            }
            SensorUnit::Percent | SensorUnit::Other => Self {
                kind: states::kind_name(record.kind),
                ..named("ipmi_sensor_value", "ipmi_sensor_state")
            },
        }
    }
}
