//! Releases resident memory that a program no longer uses.

use std::fs;

/// The addresses of one mapping.
#[derive(PartialEq, Eq, Debug)]
struct MappedRange {
    start: usize,
    bytes: usize,
}

/// Returns to the kernel the memory that was needed only during start-up.
///
/// That is the allocator's unused pages (only glibc's keeps any), and pages of code and constants. The
/// latter come back from the page cache when they are next touched.
pub fn give_back() {
    give_back_heap();
    let Ok(smaps) = fs::read_to_string("/proc/self/smaps") else { return };
    for MappedRange { start, bytes } in clean_file_mappings(&smaps) {
        // A fault also maps its neighbours in the page cache, from 64 KiB to 2 MiB, but stops at the end of a mapping.
        // A flag on every other piece makes each piece a mapping, for some 200 bytes of kernel memory.
        let piece_bytes = (bytes / PIECES_MAX).next_power_of_two().max(PIECE_BYTES_MIN);
        for piece in (1..bytes / piece_bytes).step_by(2) {
            let address = (start + piece * piece_bytes) as *mut libc::c_void;
            // SAFETY: this advice changes no content, and by default a core dump leaves out such pages anyway.
            unsafe {
                libc::madvise(address, piece_bytes, libc::MADV_DONTDUMP);
            }
        }

        // SAFETY: the mapping is of a file, cannot be written, and none of its pages differs from
        // the file (`Anonymous: 0 kB`): what is dropped reads the same when it is next touched.
        // An error leaves things as they were.
        unsafe {
            libc::madvise(start as *mut libc::c_void, bytes, libc::MADV_DONTNEED);
        }
    }
}

/// Returns the allocator's unused pages to the kernel. Call it after freeing much memory.
pub fn give_back_heap() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: it takes the allocator's own locks and moves nothing that is in use.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// Lets every thread have a heap of its own, unless `MALLOC_ARENA_MAX` is set. Call it before threads start.
///
/// On a small machine glibc makes fewer heaps than a server has threads, and deals them out in turn. Short-lived
/// threads then leave their largest need in every heap, and take the locks of the other threads' heaps.
///
/// Each heap reserves 64 MiB of address space, which costs nothing unless that is limited (`ulimit -v`). Then threads
/// share so few heaps that these reserve an eighth of the limit at most.
///
/// A heap never shrinks in the eyes of `ulimit -d`, so under that limit too the threads share few heaps.
pub fn allow_heap_per_thread() {
    let heaps_max = crate::available::mappable_bytes()
        .filter(|_| std::env::var_os("MALLOC_ARENA_MAX").is_none())
        .map(|bytes| i32::try_from(bytes / (8 * HEAP_BYTES)).unwrap_or(i32::MAX));
    configure_heaps(heaps_max);
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn configure_heaps(heaps_max: Option<i32>) {
    let (parameter, count) = match heaps_max {
        Some(count) => (libc::M_ARENA_MAX, count.clamp(1, HEAPS_MAX)),
        // So many heaps are made before the cores are counted.
        None => (libc::M_ARENA_TEST, HEAPS_MAX),
    };
    // SAFETY: it sets one number under the allocator's lock.
    unsafe {
        libc::mallopt(parameter, count);
    }

    // Left alone, glibc raises these to 32 and 64 MiB, and every heap then keeps that much.
    if crate::available::memory_bytes() <= SMALL_MACHINE_BYTES {
        for parameter in [libc::M_MMAP_THRESHOLD, libc::M_TRIM_THRESHOLD] {
            // SAFETY: as above.
            unsafe {
                libc::mallopt(parameter, 4 << 20);
            }
        }
    }
}

#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
fn configure_heaps(_: Option<i32>) {}

/// Lists the read-only file mappings in `smaps` that have no modified page. Relocations modify some
/// read-only mappings.
fn clean_file_mappings(smaps: &str) -> Vec<MappedRange> {
    let mut found = Vec::new();
    let mut candidate = None;

    // A mapping's first line makes it a candidate, and its later `Anonymous:` line decides.
    for line in smaps.lines() {
        let mut words = line.split_ascii_whitespace();
        match (words.next(), words.next()) {
            (Some("Anonymous:"), Some("0")) => found.extend(candidate.take()),
            (Some(range), Some(access)) if !range.ends_with(':') => {
                let path = words.nth(3).is_some_and(|path| path.starts_with('/'));
                let is_read_only = access.starts_with("r-") && access.ends_with('p');
                candidate = parse_range(range).filter(|_| path && is_read_only);
            }
            _ => {}
        }
    }
    found
}

fn parse_range(range: &str) -> Option<MappedRange> {
    let (start, end) = range.split_once('-')?;
    let address = |text| usize::from_str_radix(text, 16).ok();
    let (start, end) = (address(start)?, address(end)?);
    Some(MappedRange { start, bytes: end.checked_sub(start)? })
}

/// `HEAP_MAX_SIZE` in glibc's `malloc/arena.c`.
const HEAP_BYTES: u64 = 64 << 20;
const PIECES_MAX: usize = 512;
const PIECE_BYTES_MIN: usize = 16 << 10;
/// It must exceed the threads that stay, of which `strobe up` has about 140.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
const HEAPS_MAX: i32 = 512;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
const SMALL_MACHINE_BYTES: u64 = 4 << 30;

#[cfg(test)]
mod tests {
    use super::*;

    // Of a real agent (Linux 6.1): constants, code, relocated constants, a heap, the vDSO.
    const SMAPS: &str = "\
56016dc12000-56016dd60000 r--p 00000000 fe:00 393255   /usr/bin/strobe agent
Rss:                 568 kB
Anonymous:             0 kB
VmFlags: rd mr mw me sd
56016dd60000-56016df77000 r-xp 0014d000 fe:00 393255   /usr/bin/strobe agent
Rss:                2140 kB
Anonymous:             0 kB
VmFlags: rd ex mr mw me sd
56016df77000-56016df8c000 r--p 00363000 fe:00 393255   /usr/bin/strobe agent
Anonymous:            84 kB
560191bda000-560191c67000 rw-p 00000000 00:00 0        [heap]
Anonymous:           480 kB
7f34d3900000-7f34d3901000 rw-p 00363000 fe:00 393255   /usr/bin/strobe agent
Anonymous:             0 kB
7f34d3902000-7f34d3903000 r--s 00000000 fe:00 393256   /usr/share/zone info
Anonymous:             0 kB
7ffd327ff000-7ffd32801000 r-xp 00000000 00:00 0        [vdso]
Anonymous:             0 kB
";

    #[test]
    fn only_what_reads_the_same_from_its_file_is_dropped() {
        let expected = vec![
            MappedRange { start: 0x5601_6dc1_2000, bytes: 0x14_e000 },
            MappedRange { start: 0x5601_6dd6_0000, bytes: 0x21_7000 },
        ];
        assert_eq!(clean_file_mappings(SMAPS), expected);
        assert_eq!(clean_file_mappings("garbage\nx-y r-xp 0 0 0 /x\nAnonymous: 0 kB\n"), vec![]);
    }

    #[test]
    fn code_and_constants_that_were_dropped_come_back() {
        let held = vec![b'x'; 1 << 20];
        give_back();
        assert!(held.iter().all(|byte| *byte == b'x'));
        assert_eq!(clean_file_mappings(SMAPS).len(), 2);
        // This program's own code is among what was dropped.
        let smaps = fs::read_to_string("/proc/self/smaps").expect("smaps");
        let here = give_back as *const () as usize;
        let holds =
            |MappedRange { start, bytes }: &MappedRange| (*start..start + bytes).contains(&here);
        let piece = clean_file_mappings(&smaps).into_iter().find(holds).unwrap();
        assert!(piece.bytes < 2 * PIECE_BYTES_MIN);
    }
}
