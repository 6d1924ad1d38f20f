//! Compares the mounts with what was meant: by /etc/fstab, and by whoever has made one read-only.
//!
//! `mount -o remount,ro` marks both the mount and its superblock. After an error the kernel marks only the superblock,
//! and a sandbox only the mount.

use super::fstab::{FstabEntry, FstabFile, has_option, path_of};
use super::roots::FileRoots;
use crate::kernel::text::lines;
use std::collections::{HashMap, HashSet};
use std::fs;
use std::path::{Component, Path, PathBuf};

/// The fstab of a host, and where its mounts are listed.
#[derive(Debug)]
pub(crate) struct MountIntent {
    procfs: PathBuf,
    rootfs: PathBuf,
    fstab: FstabFile,
}

/// Why a mount is read-only, where that is known.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ReadOnlyCause {
    Unexpected,
    Intended,
}

/// A mount point that fstab requires.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct RequiredMount<'a> {
    pub(crate) point: &'a Path,
    pub(crate) kind: &'a str,
    pub(crate) is_mounted: bool,
}

/// The mount points of a host, as it sees them.
#[derive(Debug, Default)]
pub(crate) struct MountPoints<'a> {
    pub(crate) all: HashSet<&'a Path>,
    /// Those below which a look-up can wait for a server.
    pub(crate) remote: HashSet<&'a Path>,
}

/// A line of mountinfo.
struct ListedMount<'a> {
    point: PathBuf,
    is_on_device: bool,
    is_ro: bool,
    superblock: &'a [u8],
}

impl MountIntent {
    pub(crate) fn new(roots: &FileRoots) -> Self {
        let fstab = FstabFile::default();
        Self { procfs: roots.procfs.clone(), rootfs: roots.rootfs.clone(), fstab }
    }

    /// Reads fstab if it has changed, and returns whether it has.
    pub(crate) fn refresh(&mut self) -> bool {
        self.fstab.refresh(&self.rootfs)
    }

    /// Returns the causes by mount point.
    pub(crate) fn read_only_causes(&self) -> HashMap<PathBuf, ReadOnlyCause> {
        // Without the file no cause is known, and the rule goes by a mount's history.
        let mountinfo = fs::read(self.procfs.join("1/mountinfo"))
            .or_else(|_| fs::read(self.procfs.join("self/mountinfo")));
        self.causes_in(&mountinfo.unwrap_or_default())
    }

    /// Returns what fstab requires, apart from the root.
    pub(crate) fn required_mounts(&self, mounted: &MountPoints<'_>) -> Vec<RequiredMount<'_>> {
        let entries = self.fstab.entries.iter();
        let required =
            entries.filter(|entry| entry.is_required() && entry.point.parent().is_some());
        required
            .map(|FstabEntry { point, kind, .. }| {
                let is_mounted = mounted.all.contains(&**point)
                    || mounted.all.contains(&*self.resolve(point, &mounted.remote));
                RequiredMount { point, kind, is_mounted }
            })
            .collect()
    }

    fn causes_in(&self, mountinfo: &[u8]) -> HashMap<PathBuf, ReadOnlyCause> {
        let mounts = Vec::from_iter(lines(mountinfo).filter_map(|line| self.listed_mount(line)));
        let remote =
            mounts.iter().filter(|mount| !mount.is_on_device && mount.point.parent().is_some());
        let remote = HashSet::from_iter(remote.map(|mount| &*mount.point));

        // The kernel lists a mount point with its links resolved.
        let entries = self.fstab.entries.iter();
        let entries = HashMap::<_, _>::from_iter(
            entries.map(|entry| (self.resolve(&entry.point, &remote), entry)),
        );

        let mut causes = HashMap::new();
        for mount in &mounts {
            // A later mount covers an earlier one.
            match mount.cause(entries.get(&mount.point).copied()) {
                Some(cause) => causes.insert(mount.point.clone(), cause),
                None => causes.remove(&mount.point),
            };
        }
        causes
    }

    fn listed_mount<'a>(&self, line: &'a [u8]) -> Option<ListedMount<'a>> {
        // proc(5): the 5th and 6th fields are the mount's, and the last has the options of its superblock.
        let fields = Vec::from_iter(line.split(|byte| *byte == b' '));
        let [_, _, _, _, point, own, .., source, superblock] = fields[..] else { return None };
        let point = path_of(point);
        Some(ListedMount {
            point: Path::new("/").join(point.strip_prefix(&self.rootfs).unwrap_or(&point)),
            is_on_device: source.starts_with(b"/dev/"),
            is_ro: has_option(own, "ro"),
            superblock,
        })
    }

    /// Follows symbolic links as the host would, but never into a remote file system.
    fn resolve(&self, point: &Path, remote: &HashSet<&Path>) -> PathBuf {
        let mut rest = point.to_owned();
        let mut resolved = PathBuf::from("/");
        for _ in 0..RESOLVE_STEPS_MAX {
            let mut components = rest.components();
            let Some(next) = components.next() else { break };
            let after = components.as_path().to_owned();
            match next {
                Component::ParentDir => _ = resolved.pop(),
                _ => resolved.push(next),
            }
            rest = after;

            if remote.contains(&*resolved) {
                break;
            }
            // An error means that it is no link.
            let relative = resolved.strip_prefix("/").unwrap_or(&resolved);
            if let Ok(target) = fs::read_link(self.rootfs.join(relative)) {
                resolved.pop();
                rest = target.join(rest);
            }
        }
        resolved.join(rest)
    }
}

impl ListedMount<'_> {
    fn cause(&self, entry: Option<&FstabEntry>) -> Option<ReadOnlyCause> {
        let wants_writable = entry.is_some_and(FstabEntry::wants_writable);
        if has_option(self.superblock, "emergency_ro")
            || has_option(self.superblock, "ro") && (!self.is_ro || wants_writable)
        {
            return Some(ReadOnlyCause::Unexpected);
        }

        // The root is mounted read-only at first, needs no entry, and stays so after a failed check.
        let may_have_failed_check = entry.is_none() && self.point.parent().is_none();
        (self.is_ro && !wants_writable && !may_have_failed_check).then_some(ReadOnlyCause::Intended)
    }
}

/// It ends a cycle of links.
const RESOLVE_STEPS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::super::fstab::parse;
    use super::ReadOnlyCause::{Intended, Unexpected};
    use super::*;

    fn intent(rootfs: &Path) -> MountIntent {
        MountIntent::new(&FileRoots { rootfs: rootfs.to_owned(), ..FileRoots::default() })
    }

    fn cause_at(point: &str, own: &str, shared: &str, fstab: &str) -> Option<ReadOnlyCause> {
        let mut intent = intent(Path::new("/host"));
        intent.fstab.entries = parse(fstab.as_bytes());
        let mountinfo = format!("30 1 8:1 / /host{point} {own} shared:1 - ext4 /dev/a {shared}\n");
        intent.causes_in(mountinfo.as_bytes()).get(&path_of(point.as_bytes())).copied()
    }

    fn cause(own: &str, shared: &str, fstab: &str) -> Option<ReadOnlyCause> {
        cause_at("/my\\040data", own, shared, fstab)
    }

    #[test]
    fn fstab_says_what_a_read_only_file_system_was_meant_to_be() {
        for (fstab, wanted) in [
            ("UUID=1 /my\\040data ext4 errors=remount-ro 0 1\n", Unexpected),
            ("  UUID=1\t/my\\040data/\text4\tdefaults\r\n", Unexpected),
            ("UUID=1 /my\\040data ext4", Unexpected),
            ("UUID=1 /my\\040data ext4 ro,rw", Unexpected),
            ("UUID=1 /my\\040data ext4 noatime,ro 0 1\n", Intended),
            ("UUID=1 /my\\040data ext4 noauto 0 1\n", Intended),
            ("#UUID=1 /my\\040data ext4 defaults 0 1\n", Intended),
            ("UUID=1 /other ext4 defaults 0 1\n", Intended),
            ("", Intended),
        ] {
            assert_eq!(cause("ro,relatime", "ro", fstab), Some(wanted), "{fstab}");
        }
    }

    #[test]
    fn an_error_shows_in_the_superblock_and_a_sandbox_does_not() {
        let read_only = "UUID=1 /my\\040data ext4 ro";
        assert_eq!(cause("rw", "ro,errors=remount-ro", read_only), Some(Unexpected));
        assert_eq!(cause("rw", "rw,emergency_ro", ""), Some(Unexpected));
        assert_eq!(cause("ro", "rw", "UUID=1 /my\\040data ext4 defaults"), None);
        assert_eq!(cause("rw", "rw", read_only), None);
    }

    #[test]
    fn a_root_is_read_only_by_intent_only_if_fstab_says_so() {
        assert_eq!(cause_at("/", "ro", "ro", ""), None);
        assert_eq!(cause_at("/", "ro", "ro", "/dev/a / ext4 ro"), Some(Intended));
    }

    #[test]
    fn an_entry_counts_for_the_mount_that_its_link_leads_to() {
        let root = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("real", root.path().join("link")).unwrap();
        let mut intent = intent(root.path());
        intent.fstab.entries = parse(b"/dev/a /link ext4 defaults");
        let causes = intent.causes_in(b"30 1 8:1 / /real ro - ext4 /dev/a ro\n");
        assert_eq!(causes.get(Path::new("/real")), Some(&Unexpected));
    }

    #[test]
    fn required_mounts_follow_links_and_changes_of_fstab() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join("etc")).unwrap();
        for (link, target) in [("home", "/var/home"), ("etc/up", "../srv"), ("loop", "loop")] {
            std::os::unix::fs::symlink(target, root.path().join(link)).unwrap();
        }
        let mut intent = intent(root.path());
        let all = ["/", "/data", "/var/home", "/srv/www"].map(Path::new).into();
        let mounted = MountPoints { all, ..MountPoints::default() };
        let required = |intent: &MountIntent| {
            let texts = intent.required_mounts(&mounted).into_iter();
            Vec::from_iter(
                texts.map(|mount| format!("{} {}", mount.point.display(), mount.is_mounted)),
            )
        };
        assert!(!intent.refresh());

        let fstab = "\u{feff}# <file system> /comment ext4\n\
            a / ext4 defaults\nb /data/ xfs defaults\nc /home ext4\nd /etc/up/www none bind\n\
            nas:/ /nas nfs _netdev\ne /loop ext4 rw\nf none swap sw\ng /swap swap sw\n\
            h /usb vfat user,noauto\ni /opt ext4 nofail\nj /auto nfs x-systemd.automount\n\
            k /twice ext4 rw\nl /twice ext4 noauto\n";
        fs::write(root.path().join("etc/fstab"), fstab).unwrap();
        assert!(intent.refresh());
        assert_eq!(
            required(&intent),
            ["/data true", "/home true", "/etc/up/www true", "/nas false", "/loop false"]
        );
        assert!(!intent.refresh());

        fs::remove_file(root.path().join("etc/fstab")).unwrap();
        assert!(intent.refresh());
        assert_eq!(required(&intent), [""; 0]);
    }
}
