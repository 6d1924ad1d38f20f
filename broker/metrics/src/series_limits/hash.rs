//! The key of the series table.

use std::cell::RefCell;
use std::hash::{Hash, Hasher};
use std::sync::LazyLock;
use strobe_formats::remote_write::put_labels;
use strobe_wire::schema::Labels;
use xxhash_rust::xxh3::xxh3_128_with_secret;

/// 128 bits of a series' encoded labels. The secret is random, so that a sender cannot choose labels that collide.
/// They are bytes, since a `u128` would pad the table's entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SeriesHash([u8; 16]);

impl SeriesHash {
    pub(crate) fn of_bytes(labels: &[u8]) -> Self {
        static SECRET: LazyLock<[u8; 192]> = LazyLock::new(|| {
            let mut secret = [0; 192];
            getrandom::fill(&mut secret).expect("the kernel has random numbers");
            secret
        });
        Self(xxh3_128_with_secret(labels, &*SECRET).to_le_bytes())
    }

    /// Returns the hash that these labels have when Prometheus sends them.
    pub fn of(labels: &Labels) -> Self {
        thread_local! {
            static ENCODED: RefCell<Vec<u8>> = RefCell::default();
        }
        ENCODED.with_borrow_mut(|encoded| {
            encoded.clear();
            put_labels(encoded, labels.0.iter().map(|(name, value)| (&**name, &**value)));
            Self::of_bytes(encoded)
        })
    }
}

impl Hash for SeriesHash {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u128(u128::from_le_bytes(self.0));
    }
}
