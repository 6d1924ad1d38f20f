//! Reads udev's database, which knows the model, serial number and path of a disk.
//!
//! udev keeps a file a device in /run/udev/data, `b8:0` for a disk of this number, with lines `E:KEY=value`.

use std::collections::HashMap;
use std::fs;
use std::path::Path;

/// Returns the properties of the block device `major:minor`; none where there is no udev.
pub(crate) fn udev_properties(rootfs: &Path, number: &str) -> HashMap<String, String> {
    let text = fs::read(rootfs.join("run/udev/data").join(format!("b{number}")));
    let text = text.unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let property = |line: &str| {
        let (key, value) = line.strip_prefix("E:")?.split_once('=')?;
        Some((key.to_owned(), value.trim().to_owned()))
    };
    text.lines().filter_map(property).collect()
}
