//! A file of /proc whose path is fixed, so that a collector's entry can list it.

#[cfg(feature = "inputs")]
use super::device_filter::DeviceFilter;
use super::file_format::FileFormat;
use super::roots::FileRoots;
use crate::kernel::open_file::{FileShape, OpenFile};
use strobe_wire::schema::Column;

/// Where a file is, how the kernel hands it out, and how it is parsed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ListedFile {
    /// Relative to /proc.
    pub(crate) path: &'static str,
    pub(crate) shape: FileShape,
    pub(crate) format: FileFormat,
    /// The section of its columns while it is read every tick.
    pub(crate) tick_section: &'static str,
    /// Whether the collector fails without this file.
    pub(crate) is_needed: bool,
    /// Opens it for reading every tick, where a plain [`OpenFile`] is not the cheapest way.
    pub(crate) open: Option<fn(&FileRoots) -> OpenFile>,
    /// Whether RTM_GETSTATS gives the same values, and is to be used where it is cheaper.
    #[cfg(not(feature = "small"))]
    pub(crate) has_link_stats: bool,
    /// What `doctor` appends to its description of how the file is read.
    pub(crate) doctor_note: &'static str,
    /// Makes the filter that its parser asks about each device.
    #[cfg(feature = "inputs")]
    pub(crate) filter: Option<fn(&FileRoots) -> DeviceFilter>,
    /// Adds labels to its columns that do not come from the file itself.
    pub(crate) add_labels: fn(&FileRoots, &mut [Column]),
}

impl ListedFile {
    pub(crate) const fn new(path: &'static str, shape: FileShape, format: FileFormat) -> Self {
        Self {
            path,
            shape,
            format,
            tick_section: HOST_SECTION,
            is_needed: true,
            open: None,
            #[cfg(not(feature = "small"))]
            has_link_stats: false,
            doctor_note: "",
            #[cfg(feature = "inputs")]
            filter: None,
            add_labels: |_, _| {},
        }
    }

    /// Marks a file that not every kernel has.
    pub(crate) const fn optional(self) -> Self {
        Self { is_needed: false, ..self }
    }

    /// Keeps its columns out of [`HOST_SECTION`], as is right for a set that changes with the devices.
    pub(crate) const fn tick_section(self, tick_section: &'static str) -> Self {
        Self { tick_section, ..self }
    }
}

/// The section of what is read every tick and concerns the whole host. It never loses a column.
pub(crate) const HOST_SECTION: &str = "host";
/// The longest line of most tables in /proc: a device's name and twenty numbers of twenty digits.
pub(crate) const TABLE_LINE_BYTES_MAX: usize = 512;
