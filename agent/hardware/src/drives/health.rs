//! What one reading of a drive has found, and its series.

use super::ata::SmartAttribute;
use crate::report::SampleWriter;

/// What a drive has said.
#[derive(Debug)]
pub(crate) enum DriveAnswer {
    Health(Box<DriveHealth>),
    Asleep,
    /// It has no SMART, or that is switched off.
    NoSmart,
}

/// The identity and the figures of a drive.
#[derive(Debug, Default)]
pub(crate) struct DriveHealth {
    pub(super) serial: String,
    /// The other labels of `smartctl_device`.
    pub(super) labels: Vec<(&'static str, String)>,
    /// The drive's own verdict.
    pub(super) has_passed: bool,
    pub(super) celsius: Option<i32>,
    pub(super) figures: Vec<DriveFigure>,
    pub(super) attributes: Vec<SmartAttribute>,
}

/// A series that stays true while the drive is not read.
#[derive(Debug)]
pub(super) struct DriveFigure {
    metric: &'static str,
    label: (&'static str, &'static str),
    value: u128,
}

impl DriveHealth {
    /// `interface` and `protocol` are smartctl's words for how the drive is reached.
    pub(super) fn new(interface: &str, protocol: &str, model: &str, serial: String) -> Self {
        // The exporter has `unknown` for these. A family comes only from smartctl's database.
        let labels = [
            ("interface", interface),
            ("protocol", protocol),
            ("model_family", "unknown"),
            ("model_name", if model.is_empty() { "unknown" } else { model }),
            ("ata_additional_product_id", "unknown"),
        ];
        let labels = labels.map(|(name, text)| (name, text.to_owned())).into();
        Self { serial, labels, ..Self::default() }
    }

    pub(super) fn add(&mut self, metric: &'static str, value: Option<u128>) {
        self.add_labelled(metric, ("", ""), value);
    }

    pub(super) fn add_labelled(
        &mut self,
        metric: &'static str,
        label: (&'static str, &'static str),
        value: Option<u128>,
    ) {
        self.figures.extend(value.map(|value| DriveFigure { metric, label, value }));
    }

    /// Writes all but the attributes and the temperature.
    pub(crate) fn write(&self, name: &str, out: &mut SampleWriter<'_>) {
        let device = ("device", name);
        let mut labels = vec![device, ("serial_number", &self.serial)];
        labels.extend(self.labels.iter().map(|(name, text)| (*name, text.as_str())));
        out.sample("smartctl_device", &labels, 1);

        out.sample(VERDICT, &[device], u8::from(self.has_passed));
        for figure in &self.figures {
            out.sample(figure.metric, &[device, figure.label], figure.value);
        }
    }

    pub(crate) fn write_temperature(&self, name: &str, out: &mut SampleWriter<'_>) {
        if let Some(celsius) = self.celsius {
            out.sample(TEMPERATURE, &[("device", name), ("temperature_type", "current")], celsius);
        }
    }

    pub(crate) fn write_attributes(&self, name: &str, out: &mut SampleWriter<'_>) {
        self.attributes.iter().for_each(|attribute| attribute.write(name, out));
    }
}

pub(crate) const VERDICT: &str = "smartctl_device_smart_status";
pub(super) const TEMPERATURE: &str = "smartctl_device_temperature";
pub(super) const POWER_ON_SECONDS: &str = "smartctl_device_power_on_seconds";
pub(super) const POWER_CYCLES: &str = "smartctl_device_power_cycle_count";
pub(super) const PERCENTAGE_USED: &str = "smartctl_device_percentage_used";
pub(super) const BYTES_READ: &str = "smartctl_device_bytes_read";
pub(super) const BYTES_WRITTEN: &str = "smartctl_device_bytes_written";
