//! The defaults of the stores' size limits, which are shares of the disk.

use std::path::Path;
use strobe_wire::settings::{SettingSource, Settings};

/// How the default of one store's limit is found.
struct StoreShare {
    key: &'static str,
    /// The other files are left out, so that a full store's limit does not rise with each start.
    folder: &'static str,
    /// Both stores and a partner's copy of as much take 80 % of the disk.
    disk_percent: u64,
    bytes_min: u64,
}

/// Fits the limits that are not set to the disk of the state directory `dir`.
pub fn fit_to_disk(mut settings: Settings, dir: &Path) -> Settings {
    // The directory may not exist yet. If its disk cannot be asked at all, opening the stores says why.
    let disk_bytes =
        dir.ancestors().find_map(|path| strobe_journal::disk::total_bytes(path).ok()).unwrap_or(0);

    for share in SHARES {
        if *settings.source(share.key) == SettingSource::Default {
            let bytes = share.limit(disk_bytes, folder_bytes(&dir.join(share.folder)));
            settings = settings.with_default(share.key, &format!("{}MiB", bytes.div_ceil(1 << 20)));
        }
    }
    settings
}

impl StoreShare {
    /// A store that has moved to a smaller disk keeps what it has. So does one on ZFS, whose size varies.
    fn limit(&self, disk_bytes: u64, stored_bytes: u64) -> u64 {
        (disk_bytes / 100 * self.disk_percent).max(self.bytes_min).max(stored_bytes)
    }
}

/// A file that cannot be read counts as empty: a running broker removes files, and a starting one reports the error.
fn folder_bytes(folder: &Path) -> u64 {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => folder_bytes(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    });
    sizes.sum()
}

const SHARES: [StoreShare; 2] = [
    StoreShare {
        key: "broker.size_max",
        folder: "store/segments",
        disk_percent: 25,
        bytes_min: 20 << 30,
    },
    StoreShare {
        key: "broker.logs.size_max",
        folder: "logs/segments",
        disk_percent: 15,
        bytes_min: 10 << 30,
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_grows_with_the_disk_and_never_cuts_what_is_stored() {
        let limits_gib = |disk_gib: u64, stored_gib: u64| {
            SHARES.map(|share| share.limit(disk_gib << 30, stored_gib << 30) >> 30)
        };
        assert_eq!(limits_gib(16, 0), [20, 10]);
        assert_eq!(limits_gib(2000, 0), [500, 300]);
        assert_eq!(limits_gib(1000, 200), [250, 200]);
    }
}
