//! The settings that leave out mounts and devices by their names.
//!
//! A build without the feature `inputs` has no regular expressions, and reports what node_exporter does by default.

#[cfg(feature = "inputs")]
use super::device_filter::DevicePattern;
#[cfg(feature = "logs")]
use super::kubelet::KubeletCheck;
use super::mount_filter::MountFilter;
#[cfg(feature = "inputs")]
use strobe_wire::settings::{Settings, SettingsError};

/// All settings that leave things out by their names.
#[derive(Clone, Debug, Default)]
pub(crate) struct NameFilters {
    pub(crate) mounts: MountFilter,
    #[cfg(feature = "inputs")]
    pub(crate) netdev: DevicePattern,
    #[cfg(feature = "inputs")]
    pub(crate) netclass: DevicePattern,
    #[cfg(feature = "inputs")]
    pub(crate) diskstats: DevicePattern,
    /// Leaves out all containers while brokers get them from the kubelet. Only the build with logs has TLS over TCP.
    #[cfg(feature = "logs")]
    pub(crate) kubelet: Option<KubeletCheck>,
}

#[cfg(feature = "inputs")]
impl NameFilters {
    pub(crate) fn of(settings: &Settings) -> Result<Self, SettingsError> {
        Ok(Self {
            mounts: MountFilter::of(settings)?,
            #[cfg(feature = "logs")]
            kubelet: KubeletCheck::of(settings)?,
            netdev: DevicePattern::of(
                settings,
                "agent.netdev.device_include",
                "agent.netdev.device_exclude",
            )?,
            netclass: DevicePattern::excluding(settings, "agent.netclass.ignored_devices")?,
            diskstats: match DevicePattern::of(
                settings,
                "agent.diskstats.device_include",
                "agent.diskstats.device_exclude",
            )? {
                DevicePattern::Unset => {
                    DevicePattern::excluding(settings, "agent.diskstats.ignored_devices")?
                }
                set => set,
            },
        })
    }
}
