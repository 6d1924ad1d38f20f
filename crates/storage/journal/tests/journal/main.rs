//! The journal on disks that fill up.

mod full_disk;
mod short_writes;
