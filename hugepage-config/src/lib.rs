//! Memory regions on the largest pages that the host provides.
//!
//! [`MemoryRegion::map`] tries the wanted kind of page and falls back: hugetlb → transparent huge pages →
//! plain pages. A region reports which kind it got ([`MemoryRegion::obtained_pages`]) and why not a better one
//! ([`MemoryRegion::refusals`]).
//!
//! [`host`] reads the host's settings, [`measure`] finds out whether huge pages pay off, and [`plan`]
//! configures them. [`resident::give_back`] releases memory that a program needed only to start.

pub mod available;
#[expect(unsafe_code, reason = "a global allocator")]
pub mod heap;
pub mod host;
pub mod measure;
pub mod plan;
#[expect(unsafe_code, reason = "mmap, madvise and munmap: the region owns what it maps")]
pub mod region;
#[expect(unsafe_code, reason = "malloc_trim, mallopt, and madvise on code")]
pub mod resident;

pub use region::{MemoryRegion, ObtainedPages, PageRefusal, RegionError, WantedPages};
