//! How the kernel is asked: files that stay open, sysfs, netlink, D-Bus. Nothing here names a metric.
#![deny(clippy::indexing_slicing)]

pub(crate) mod dbus;
pub(crate) mod descriptors;
pub(crate) mod device_stack;
pub(crate) mod directory;
pub(crate) mod epoll;
pub(crate) mod field_positions;
pub(crate) mod netlink;
pub(crate) mod open_file;
pub(crate) mod per_device_files;
#[cfg(feature = "services")]
#[expect(unsafe_code, reason = "nix has no wrappers for the descriptors of processes")]
pub(crate) mod pidfd;
pub(crate) mod process_files;
pub(crate) mod read_pool;
pub(crate) mod sock_diag;
pub(crate) mod statfs_pool;
pub(crate) mod sysfs;
pub(crate) mod taskstats;
pub(crate) mod text;
pub(crate) mod udev;

pub(crate) mod uname;
