//! An anonymous, private, zeroed memory mapping that is unmapped on drop.
//!
//! ```text
//! Hugetlb      mmap(MAP_HUGETLB) + MADV_POPULATE_WRITE   ─ refused ─┐
//! Transparent  aligned mmap + madvise(MADV_HUGEPAGE)     ─ refused ─┤
//! Plain        mmap                                     last resort ┘
//! ```
//!
//! Invariants: `address .. address + mapped` is one mapping that only its [`MemoryRegion`] knows of,
//! readable and writable, until `Drop` unmaps it; `bytes <= mapped`; the address is page-aligned.
//!
//! Hugetlb pages are populated at once, because a hugetlb fault that fails later (a cgroup's
//! limit, a poisoned page) is a SIGBUS and not an error. `MADV_POPULATE_WRITE` is Linux 5.14;
//! an older kernel returns EINVAL, and the reservation made by mmap has to suffice.

use crate::host;
use nix::errno::Errno;
use nix::sys::mman::{MapFlags, MmapAdvise, ProtFlags, madvise, mmap_anonymous, munmap};
use std::ffi::c_void;
use std::fmt;
use std::num::NonZeroUsize;
use std::ptr::NonNull;

/// The best kind of page to try. If it is refused, the next smaller kind is tried.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum WantedPages {
    /// Pages of 4 KiB (or whatever the machine's size is).
    Plain,
    /// Transparent huge pages, where the kernel finds some.
    Transparent,
    /// Pages of the host's hugetlb pool, reserved and populated.
    Hugetlb,
}

/// The kind of page that backs a region.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ObtainedPages {
    /// Ordinary pages.
    Plain,
    /// Ordinary pages which the kernel was asked, and is allowed, to make huge. How many it
    /// did is known after the first touch: [`MemoryRegion::huge_bytes`].
    Transparent,
    /// Pages of the hugetlb pool.
    Hugetlb,
}

/// Why a better kind of page was not available.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PageRefusal {
    /// What was tried.
    pub wanted: WantedPages,
    /// What the kernel said, and what to do about it.
    pub why: String,
}

/// A region of zeroed memory. `Drop` unmaps it.
pub struct MemoryRegion {
    address: NonNull<c_void>,
    bytes: usize,
    mapped: usize,
    got: ObtainedPages,
    refusals: Vec<PageRefusal>,
}

/// A fresh mapping, before a [`MemoryRegion`] owns it.
struct RawMapping {
    address: NonNull<c_void>,
    /// Its length in bytes, rounded up to whole pages.
    mapped: usize,
}

/// A region that could not be mapped at all.
#[derive(Debug, thiserror::Error)]
pub enum RegionError {
    /// Nothing, or more than the address space, was asked for.
    #[error(
        "cannot map a region of {0} bytes: the size must be between 1 byte and half the address space"
    )]
    Size(usize),
    /// Even plain pages were refused.
    #[error("mapping {bytes} bytes failed: {why}; free memory or raise the address-space limit")]
    Map {
        /// Bytes asked for, rounded up.
        bytes: usize,
        /// The kernel's reason.
        why: Errno,
    },
}

// SAFETY: a region is an address and its length; the memory belongs to the process, not to a
// thread, and safe code reaches it only through `&mut self`.
unsafe impl Send for MemoryRegion {}
// SAFETY: as above: `&MemoryRegion` gives out a raw pointer at most.
unsafe impl Sync for MemoryRegion {}

impl MemoryRegion {
    /// Maps at least `bytes` bytes of zeroes on the best pages up to `want`.
    ///
    /// # Errors
    /// [`RegionError`] if plain pages are refused too, or the size is zero or absurd.
    pub fn map(bytes: usize, want: WantedPages) -> Result<Self, RegionError> {
        if bytes == 0 || usize::MAX / 4 < bytes {
            return Err(RegionError::Size(bytes));
        }

        let mut refusals = Vec::new();
        if want == WantedPages::Hugetlb {
            match map_hugetlb(bytes) {
                Ok(RawMapping { address, mapped }) => {
                    return Ok(Self {
                        address,
                        bytes,
                        mapped,
                        got: ObtainedPages::Hugetlb,
                        refusals,
                    });
                }
                Err(why) => refusals.push(PageRefusal { wanted: WantedPages::Hugetlb, why }),
            }
        }

        if WantedPages::Transparent <= want {
            match map_transparent(bytes) {
                Ok(RawMapping { address, mapped }) => {
                    return Ok(Self {
                        address,
                        bytes,
                        mapped,
                        got: ObtainedPages::Transparent,
                        refusals,
                    });
                }
                Err(why) => refusals.push(PageRefusal { wanted: WantedPages::Transparent, why }),
            }
        }

        let mapped = bytes.next_multiple_of(PAGE_BYTES_MAX);
        let address = map_anonymous(mapped, MapFlags::empty())
            .map_err(|why| RegionError::Map { bytes, why })?;
        Ok(Self { address, bytes, mapped, got: ObtainedPages::Plain, refusals })
    }

    /// Touches every page now, so that no later access faults. Costs the memory at once.
    pub fn prefault(&mut self) {
        // SAFETY: the whole range is ours (module invariant); populating changes no byte.
        if unsafe { madvise(self.address, self.mapped, MmapAdvise::MADV_POPULATE_WRITE) }.is_ok() {
            return;
        }

        // Kernels before 5.14 do not know that advice: touch each page instead.
        for byte in self.as_mut_slice().iter_mut().step_by(PAGE_BYTES_MIN) {
            // A volatile write of what is there already, so that the compiler keeps it.
            let at = std::ptr::from_mut(byte);
            // SAFETY: `at` comes from a unique reference.
            let value = unsafe { at.read_volatile() };
            // SAFETY: as above.
            unsafe { at.write_volatile(value) };
        }
    }

    /// Returns the kind of page that backs the region.
    #[must_use]
    pub fn obtained_pages(&self) -> ObtainedPages {
        self.got
    }

    /// Returns why better pages were refused; empty if the region got what was wanted.
    #[must_use]
    pub fn refusals(&self) -> &[PageRefusal] {
        &self.refusals
    }

    /// Returns the usable size, which is the one asked for.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the start address: page-aligned, and valid for [`MemoryRegion::bytes`] bytes while the
    /// region lives. A caller that writes through it must ensure exclusive access.
    #[must_use]
    pub fn address(&self) -> NonNull<u8> {
        self.address.cast()
    }

    /// Borrows the whole region exclusively.
    pub(crate) fn as_mut_slice(&mut self) -> &mut [u8] {
        // SAFETY: mapped, readable, writable and zero-initialised (module invariants), and
        // `&mut self` keeps every other safe access out.
        unsafe { std::slice::from_raw_parts_mut(self.address.cast().as_ptr(), self.bytes) }
    }

    /// How many bytes of the region lie on huge pages right now, as /proc/self/smaps counts
    /// them (a neighbour that the kernel merged with the region is counted too).
    #[must_use]
    pub fn huge_bytes(&self) -> usize {
        match self.got {
            ObtainedPages::Hugetlb => self.mapped,
            ObtainedPages::Plain | ObtainedPages::Transparent => {
                host::anon_huge_bytes(self.address.addr().get()).unwrap_or(0).min(self.mapped)
            }
        }
    }
}

impl Drop for MemoryRegion {
    fn drop(&mut self) {
        // SAFETY: the mapping is ours alone, and nothing borrows from `self` any more.
        let unmapped = unsafe { munmap(self.address, self.mapped) };
        debug_assert!(unmapped.is_ok(), "munmap failed: {unmapped:?}");
    }
}

impl fmt::Debug for MemoryRegion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Region")
            .field("bytes", &self.bytes)
            .field("mapped", &self.mapped)
            .field("got", &self.got)
            .field("refusals", &self.refusals)
            .finish_non_exhaustive()
    }
}

impl fmt::Display for ObtainedPages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Plain => "plain pages",
            Self::Transparent => "transparent huge pages",
            Self::Hugetlb => "hugetlb pages",
        })
    }
}

fn map_hugetlb(bytes: usize) -> Result<RawMapping, String> {
    let page = host::hugetlb_page_bytes().ok_or("this kernel has no hugetlb pages")?;
    let mapped = bytes.next_multiple_of(page);
    let address = map_anonymous(mapped, MapFlags::MAP_HUGETLB).map_err(|why| {
        format!("{why}: the pool does not have {} free pages of {page} bytes", mapped / page)
    })?;

    // SAFETY: the range was mapped just now and nobody else knows it.
    match unsafe { madvise(address, mapped, MmapAdvise::MADV_POPULATE_WRITE) } {
        Ok(()) | Err(Errno::EINVAL) => Ok(RawMapping { address, mapped }),
        Err(why) => {
            unmap(address, mapped);
            Err(format!("{why}: cannot allocate the pool's pages (a hugetlb cgroup limit?)"))
        }
    }
}

fn map_transparent(bytes: usize) -> Result<RawMapping, String> {
    if !host::transparent_allowed() {
        return Err("/sys/kernel/mm/transparent_hugepage/enabled is `never` or absent".into());
    }
    let page = host::transparent_page_bytes();
    let mapped = bytes.next_multiple_of(page);

    // Map one huge page too many, so that an aligned range fits inside, and unmap the excess.
    let address = map_anonymous(mapped + page, MapFlags::empty()).map_err(|why| why.to_string())?;
    let before = address.addr().get().next_multiple_of(page) - address.addr().get();
    // SAFETY: `before < page`, so the sum stays inside the mapping.
    let aligned = unsafe { address.byte_add(before) };

    if 0 < before {
        unmap(address, before);
    }
    if before < page {
        // SAFETY: `before + mapped < mapped + page`: still inside.
        unmap(unsafe { aligned.byte_add(mapped) }, page - before);
    }

    // SAFETY: the range is ours; the advice changes no byte.
    if let Err(why) = unsafe { madvise(aligned, mapped, MmapAdvise::MADV_HUGEPAGE) } {
        unmap(aligned, mapped);
        return Err(format!("madvise: {why}"));
    }
    Ok(RawMapping { address: aligned, mapped })
}

fn map_anonymous(bytes: usize, flags: MapFlags) -> Result<NonNull<c_void>, Errno> {
    let length = NonZeroUsize::new(bytes).ok_or(Errno::EINVAL)?;
    let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
    // SAFETY: an anonymous mapping at an address of the kernel's choice replaces nothing.
    unsafe { mmap_anonymous(None, length, access, MapFlags::MAP_PRIVATE | flags) }
}

/// Gives back a whole page range that was mapped here and that nobody uses.
fn unmap(address: NonNull<c_void>, bytes: usize) {
    // SAFETY: only called within this module on ranges it has just mapped itself.
    let unmapped = unsafe { munmap(address, bytes) };
    debug_assert!(unmapped.is_ok(), "munmap failed: {unmapped:?}");
}

/// The largest base page of the machines Linux runs on (arm64, ppc64): mapped lengths are
/// multiples of it, which are multiples of every smaller one.
const PAGE_BYTES_MAX: usize = 64 << 10;
/// The smallest base page.
const PAGE_BYTES_MIN: usize = 4 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_want_ends_in_zeroed_writable_memory_and_says_what_it_is() {
        for want in [WantedPages::Plain, WantedPages::Transparent, WantedPages::Hugetlb] {
            let mut region = MemoryRegion::map(3 << 20, want).unwrap();
            assert_eq!(region.bytes(), 3 << 20);
            assert_eq!(region.address().addr().get() % PAGE_BYTES_MIN, 0);
            region.prefault();
            assert!(region.as_mut_slice().iter().all(|byte| *byte == 0), "{want:?}");
            region.as_mut_slice().fill(7);
            // What was refused is exactly what lies between the wish and the outcome.
            let fell = match region.obtained_pages() {
                ObtainedPages::Hugetlb => 2,
                ObtainedPages::Transparent => 1,
                ObtainedPages::Plain => 0,
            };
            let wished = want as usize;
            assert_eq!(region.refusals().len(), wished - fell, "{region:?}");
        }
    }

    #[test]
    fn no_size_is_refused_and_a_huge_one_is_an_error_not_a_crash() {
        assert!(matches!(MemoryRegion::map(0, WantedPages::Plain), Err(RegionError::Size(0))));
        assert!(matches!(
            MemoryRegion::map(usize::MAX, WantedPages::Hugetlb),
            Err(RegionError::Size(_))
        ));
        let failed = MemoryRegion::map(1 << 60, WantedPages::Hugetlb);
        assert!(matches!(failed, Err(RegionError::Map { .. })), "{failed:?}");
    }

    #[test]
    fn dropping_unmaps() {
        // Looked at in its middle: another test's small mapping may come to stand where its ends were.
        let region = MemoryRegion::map(1 << 30, WantedPages::Plain).unwrap();
        let address = region.address().addr().get() + (1 << 29);
        assert!(host::is_mapped(address));
        drop(region);
        assert!(!host::is_mapped(address));
    }

    #[test]
    fn transparent_regions_are_aligned_so_that_huge_pages_fit() {
        let region = MemoryRegion::map(1, WantedPages::Transparent).unwrap();
        let pages = region.obtained_pages();
        assert_eq!(pages, ObtainedPages::Transparent, "this test needs transparent huge pages");
        assert_eq!(region.address().addr().get() % host::transparent_page_bytes(), 0);
    }
}
