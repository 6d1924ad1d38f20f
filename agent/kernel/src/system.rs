//! The system calls that no library makes for us. Reading a map by its keys would take two calls for each entry.

use aya::maps::MapData;
use std::io;
use std::os::fd::{AsFd, AsRawFd};

/// A hash map of the kernel, whose keys and values have this many 64-bit words.
#[derive(Debug)]
pub(crate) struct WordMap<const KEY: usize, const VALUE: usize> {
    map: MapData,
    pub(crate) capacity: usize,
}

/// The commands of bpf(2) that work on many entries.
#[derive(Clone, Copy, Debug)]
enum BatchCommand {
    Lookup = 24,
    LookupAndDelete = 25,
    Delete = 27,
}

/// The member `batch` of `union bpf_attr`. The first four fields are addresses.
#[repr(C)]
#[derive(Default)]
struct BatchAttributes {
    in_batch: u64,
    out_batch: u64,
    keys: u64,
    values: u64,
    count: u32,
    map_fd: i32,
    elem_flags: u64,
    flags: u64,
}

impl<const KEY: usize, const VALUE: usize> WordMap<KEY, VALUE> {
    /// # Panics
    /// The map is of another kind, or has other sizes.
    pub(crate) fn new(map: aya::maps::Map) -> io::Result<Self> {
        let aya::maps::Map::HashMap(map) = map else { panic!("{map:?} is not a hash map") };
        let info = map.info().map_err(io::Error::other)?;
        assert_eq!(info.key_size() as usize, size_of::<[u64; KEY]>());
        assert_eq!(info.value_size() as usize, size_of::<[u64; VALUE]>());
        Ok(Self { map, capacity: info.max_entries() as usize })
    }

    pub(crate) fn for_each(&self, visit: impl FnMut([u64; KEY], &[u64; VALUE])) -> io::Result<()> {
        self.read(BatchCommand::Lookup, visit)
    }

    pub(crate) fn drain(&self, visit: impl FnMut([u64; KEY], &[u64; VALUE])) -> io::Result<()> {
        self.read(BatchCommand::LookupAndDelete, visit)
    }

    pub(crate) fn remove(&self, key: [u64; KEY]) -> io::Result<()> {
        let mut attributes =
            BatchAttributes { keys: key.as_ptr() as u64, count: 1, ..BatchAttributes::default() };
        // SAFETY: The kernel only reads one key, whose size `new` has checked.
        unsafe { self.call(BatchCommand::Delete, &mut attributes) }.map(drop)
    }

    fn read(
        &self,
        command: BatchCommand,
        mut visit: impl FnMut([u64; KEY], &[u64; VALUE]),
    ) -> io::Result<()> {
        let mut keys = vec![[0; KEY]; BATCH_ENTRIES as usize];
        let mut values = vec![[0; VALUE]; BATCH_ENTRIES as usize];
        let mut next_bucket = 0_u32;
        loop {
            let mut attributes = BatchAttributes {
                in_batch: (&raw const next_bucket) as u64,
                out_batch: (&raw mut next_bucket) as u64,
                keys: keys.as_mut_ptr() as u64,
                values: values.as_mut_ptr() as u64,
                count: BATCH_ENTRIES,
                ..BatchAttributes::default()
            };
            // SAFETY: Both buffers have `count` entries of the sizes that `new` has checked. A hash map's position is
            // the number of a bucket, in 32 bits.
            let has_more = unsafe { self.call(command, &mut attributes) }?;
            keys.iter()
                .zip(&values)
                .take(attributes.count as usize)
                .for_each(|(key, value)| visit(*key, value));
            if !has_more {
                return Ok(());
            }
        }
    }

    /// Returns false at the end of the map.
    ///
    /// # Safety
    /// The addresses in `attributes` must be valid for what `command` reads and writes.
    unsafe fn call(
        &self,
        command: BatchCommand,
        attributes: &mut BatchAttributes,
    ) -> io::Result<bool> {
        attributes.map_fd = self.map.fd().as_fd().as_raw_fd();
        let size = size_of::<BatchAttributes>();
        // SAFETY: `attributes` has the kernel's layout, and the caller vouches for its addresses.
        let status = unsafe {
            libc::syscall(libc::SYS_bpf, command as libc::c_long, &raw mut *attributes, size)
        };
        match nix::Error::result(status) {
            Ok(_) => Ok(true),
            Err(nix::Error::ENOENT) => Ok(false),
            Err(why) => Err(why.into()),
        }
    }
}

/// Gives freed memory back to the kernel. glibc would keep the tens of megabytes in which the BTF was parsed.
pub(crate) fn release_free_memory() {
    #[cfg(target_env = "gnu")]
    // SAFETY: It touches only memory that is free.
    unsafe {
        libc::malloc_trim(0);
    }
}

const BATCH_ENTRIES: u32 = 64;
