//! What collectors are built from. Nothing in this folder is a collector.
//!
//! A [`Collector`] is an entry of the catalog. It names either fixed [`ListedFile`]s or a function that fills
//! [`DiscoveredFiles`]. A [`FileFormat`] parses a file into [`ColumnValues`], where the sampler picks them up.

mod column;
mod column_values;
#[cfg(feature = "inputs")]
mod device_filter;
mod discovered_files;
mod entry;
mod file_format;
mod fstab;
mod guest_paths;
#[cfg(feature = "logs")]
mod kubelet;
mod listed_file;
mod mount_filter;
mod mount_intent;
mod name_filters;
mod per_cpu_table;
mod roots;
mod rpc_stats;
mod stack_key;
mod stateful;
mod top_k;
mod value_file;

#[cfg(test)]
pub(crate) use column_values::{ColumnEntry, ParseOutcome};

pub(crate) use column::{COUNTER, GAUGE, NANOSECONDS, bounded_label, column, metric_name_part};
pub(crate) use column_values::{COLUMNS_MAX, ColumnValues, CounterRepair, VanishPolicy};
#[cfg(feature = "inputs")]
pub(crate) use device_filter::{DeviceFilter, DevicePattern};
pub(crate) use discovered_files::{DISCOVERED_COLUMNS_MAX, DiscoveredFiles};
pub use entry::Collector;
pub(crate) use entry::{
    AbsencePolicy, CollectorSource, CpuBudget, HOUR_MS, KERNEL_SECTION, MINUTE_MS, RootOnlyFile,
    SECOND_MS, SLOW_MS,
};
pub(crate) use file_format::FileFormat;
pub(crate) use guest_paths::{Guest, Runtime};
pub(crate) use listed_file::{HOST_SECTION, ListedFile, TABLE_LINE_BYTES_MAX};
pub(crate) use mount_filter::MountFilter;
pub(crate) use mount_intent::{MountIntent, MountPoints, ReadOnlyCause};
pub(crate) use name_filters::NameFilters;
pub(crate) use per_cpu_table::{parse_per_cpu, per_cpu_columns};
pub(crate) use roots::FileRoots;
pub(crate) use rpc_stats::{RpcField, RpcLine, parse_rpc, rpc_columns};
pub(crate) use stack_key::StackKey;
pub(crate) use stateful::{NumberedSource, PollContext, PollOutcome, PolledSource, StatefulSource};
pub(crate) use top_k::{
    RANK_MEASURES, RankCandidate, RankRule, RemainderCounter, TopKSelector, growth, per_second,
    smooth_score,
};
pub(crate) use value_file::{ValueFileSpec, ValueFormat, counter_file, gauge_file, value_file};
