//! Notices that this broker's rule files have changed on the disk.
//!
//! `alertmanager.yml` is followed only on a volume of Kubernetes, where nobody is at hand to reload it. Elsewhere it
//! may be half edited, and it would replace the channels that were added in the dashboard.

use crate::documents::ReloadScope;
use crate::files::RulePaths;
use crate::settings::AlertSettings;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};

pub(super) struct FileFollower {
    loaded: FileStamps,
    /// What the last check found.
    seen: FileStamps,
    check_at: Instant,
}

/// Digests of the names, inodes, sizes and times of files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct FileStamps {
    rules: u64,
    routing: u64,
}

impl FileFollower {
    /// `loaded` must have been taken before the files were read, or a change in between would be missed.
    pub(super) fn new(loaded: FileStamps, now: Instant) -> Self {
        Self { loaded, seen: loaded, check_at: now + CHECK_EVERY }
    }

    /// Returns what has to be loaded. A change counts once two checks agree, so that no file is read half written.
    pub(super) fn poll(
        &mut self,
        now: Instant,
        stamp: impl FnOnce() -> FileStamps,
    ) -> Option<ReloadScope> {
        if now < self.check_at {
            return None;
        }
        self.check_at = now + CHECK_EVERY;

        let stamps = stamp();
        let is_settled = std::mem::replace(&mut self.seen, stamps) == stamps;
        let scope = if stamps.routing == self.loaded.routing {
            ReloadScope::ChangedRules
        } else {
            ReloadScope::Changed
        };
        (is_settled && stamps != self.loaded).then_some(scope)
    }

    /// Records that what [`Self::poll`] returned has been loaded, or refused for good.
    pub(super) fn settle(&mut self) {
        self.loaded = self.seen;
    }
}

impl FileStamps {
    /// `more_patterns` are the rule files of `prometheus.yml`.
    pub(super) fn take(settings: &AlertSettings, more_patterns: &[String]) -> Self {
        // An error is a state like any other, and the reload that it causes reports it.
        let rules = RulePaths::find(settings, more_patterns).map_or(0, |paths| digest(paths.all()));

        // The kubelet writes a new directory, and then swaps this link to it.
        let volume = settings
            .alertmanager_config
            .as_deref()
            .and_then(Path::parent)
            .map(|dir| dir.join("..data"));
        Self { rules, routing: digest(volume.iter()) }
    }
}

/// Links are followed, so the swap of a link to the files is a change too.
fn digest(paths: impl Iterator<Item = impl AsRef<Path>>) -> u64 {
    let mut hasher = DefaultHasher::new();
    for path in paths {
        let path = path.as_ref();
        let stamp = path
            .metadata()
            .ok()
            .map(|file| (file.ino(), file.size(), file.ctime(), file.ctime_nsec()));
        (path, stamp).hash(&mut hasher);
    }
    hasher.finish()
}

const CHECK_EVERY: Duration = Duration::from_secs(4);

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::symlink;

    #[test]
    fn the_swap_of_a_config_map_is_loaded_once_it_has_settled() {
        let dir = tempfile::tempdir().unwrap();
        let swap = |version: &str| {
            fs::create_dir(dir.path().join(version)).unwrap();
            fs::write(dir.path().join(version).join("a.yml"), "groups: []").unwrap();
            symlink(version, dir.path().join("..tmp")).unwrap();
            fs::rename(dir.path().join("..tmp"), dir.path().join("..data")).unwrap();
        };
        swap("..1");
        symlink("..data/a.yml", dir.path().join("a.yml")).unwrap();

        let rule_patterns = vec![dir.path().display().to_string()];
        let settings = AlertSettings { rule_patterns, ..AlertSettings::default() };
        let stamp = || FileStamps::take(&settings, &[]);
        let start = strobe_broker_base::system::clock::monotonic();
        let mut follower = FileFollower::new(stamp(), start);
        assert_eq!(follower.poll(start + CHECK_EVERY, stamp), None);

        swap("..2");
        assert_eq!(follower.poll(start + 2 * CHECK_EVERY, stamp), None);
        assert_eq!(follower.poll(start + 3 * CHECK_EVERY, stamp), Some(ReloadScope::ChangedRules));
        follower.settle();
        assert_eq!(follower.poll(start + 4 * CHECK_EVERY, stamp), None);
    }
}
