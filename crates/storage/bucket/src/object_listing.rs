//! What all kinds of bucket have in common: the pages of a listing, and the size of an object.

use std::collections::BTreeMap;

/// Names directly below a key, with their sizes. Folders have size 0.
#[derive(Debug, Default)]
pub(crate) struct ListingPage {
    pub(crate) names: BTreeMap<String, u64>,
    pub(crate) next: Option<String>,
}

/// The largest object is a snapshot, at 300 bytes a file.
pub(crate) const OBJECT_BYTES_MAX: u64 = 256 << 20;
