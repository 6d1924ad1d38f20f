//! Finds the file systems that are read-only although they are meant to be writable.
//!
//! A change to read-only shows in a mount's history. This is for one that was read-only before the agent started, as
//! after a failed check at boot. The files are read once, so that a disk that hangs later does not stop the sampler.

use super::roots::FileRoots;
use crate::kernel::text::{lines, unescape_octal};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// Returns their mount points, as the host sees them.
pub(crate) fn unexpectedly_readonly(roots: &FileRoots) -> Vec<PathBuf> {
    // Without one of the files, fewer mounts are known to be meant otherwise. Many systems have no fstab.
    let mountinfo = fs::read(roots.procfs.join("1/mountinfo"))
        .or_else(|_| fs::read(roots.procfs.join("self/mountinfo")));
    let fstab = fs::read(roots.rootfs.join("etc/fstab"));
    compare(&mountinfo.unwrap_or_default(), &fstab.unwrap_or_default(), &roots.rootfs)
}

fn compare(mountinfo: &[u8], fstab: &[u8], rootfs: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for line in lines(mountinfo) {
        // proc(5): the 5th and 6th fields are the mount's, and the last has the options of its superblock.
        let fields = Vec::from_iter(line.split(|byte| *byte == b' '));
        let [_, _, _, _, point, own_options, .., shared_options] = fields[..] else { continue };
        let point = path_of(point);
        let point = Path::new("/").join(point.strip_prefix(rootfs).unwrap_or(&point));

        // A sandbox or a container has read-only mounts of file systems that are writable.
        let has_stopped = has_option(shared_options, b"emergency_ro");
        let is_meant_writable = || !has_option(own_options, b"ro") || is_writable_in(fstab, &point);
        if has_stopped || has_option(shared_options, b"ro") && is_meant_writable() {
            found.push(point);
        }
    }
    found
}

fn is_writable_in(fstab: &[u8], point: &Path) -> bool {
    let options_of = |line| {
        let mut fields = <[u8]>::split(line, u8::is_ascii_whitespace).filter(|it| !it.is_empty());
        let is_comment = fields.next()?.starts_with(b"#");
        let is_wanted = !is_comment && path_of(fields.next()?) == point;
        is_wanted.then(|| fields.nth(1).unwrap_or_default())
    };

    // Of several lines for one mount point, the last is on top. A bind mount inherits from its source.
    let options = lines(fstab).filter_map(options_of).last();
    options.is_some_and(|options| {
        ![&b"ro"[..], b"bind", b"rbind", b"noauto"].iter().any(|name| has_option(options, name))
    })
}

fn has_option(options: &[u8], name: &[u8]) -> bool {
    options.split(|byte| *byte == b',').any(|option| option == name)
}

fn path_of(field: &[u8]) -> PathBuf {
    PathBuf::from(OsStr::from_bytes(&unescape_octal(field)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_found(own: &str, shared: &str, fstab: &str) -> bool {
        let mountinfo =
            format!("30 1 8:1 / /host/my\\040data {own} shared:1 - ext4 /dev/a {shared}\n");
        let found = compare(mountinfo.as_bytes(), fstab.as_bytes(), Path::new("/host"));
        assert!(found.iter().all(|point| point == Path::new("/my data")), "{found:?}");
        !found.is_empty()
    }

    #[test]
    fn fstab_says_what_a_read_only_file_system_was_meant_to_be() {
        for (fstab, wanted) in [
            ("UUID=1 /my\\040data ext4 errors=remount-ro 0 1\n", true),
            ("  UUID=1\t/my\\040data/\text4\tdefaults\r\n", true),
            ("UUID=1 /my\\040data ext4", true),
            ("UUID=1 /my\\040data ext4 noatime,ro 0 1\n", false),
            ("UUID=1 /my\\040data ext4 noauto 0 1\n", false),
            ("#UUID=1 /my\\040data ext4 defaults 0 1\n", false),
            ("UUID=1 /other ext4 defaults 0 1\n", false),
            ("", false),
        ] {
            assert_eq!(is_found("ro,relatime", "ro", fstab), wanted, "{fstab}");
        }
    }

    #[test]
    fn an_error_shows_in_the_superblock_and_a_sandbox_does_not() {
        assert!(is_found("rw", "ro,errors=remount-ro", ""));
        assert!(is_found("rw", "rw,emergency_ro", ""));
        assert!(!is_found("ro", "rw", "UUID=1 /my\\040data ext4 defaults"));
    }
}
