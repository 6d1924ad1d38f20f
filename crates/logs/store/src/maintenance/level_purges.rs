//! Remembers when segments were written, while levels have retentions of their own.
//!
//! An index does not tell the levels of its entries. Without this record, a segment whose debug lines are gone could
//! not be told from one that still has them, and would be rewritten at every start. Losing it costs one such rewrite.
//!
//! The file `level-purges` has the hash of the rules, and then each segment's number and time.

use crate::directory::StoreDirectory;
use crate::state::StoreView;
use foldhash::HashMap;
use strobe_wire::logs::varint;

/// By which time's cutoffs each segment was written.
#[derive(Debug, Default)]
pub(super) struct LevelPurges {
    rules_hash: u64,
    written_ns: HashMap<u64, i64>,
}

impl LevelPurges {
    pub(super) fn load(dir: &StoreDirectory) -> Self {
        let file = dir.load(FILE_NAME).unwrap_or_else(|why| {
            log::warn!("{why}; segments with expired levels are rewritten once more");
            None
        });
        let input = &mut file.as_ref().map_or(&[][..], |file| &file.bytes);
        let rules_hash = varint::take(input).unwrap_or(0);
        let entries =
            std::iter::from_fn(|| Some((varint::take(input)?, varint::take_signed(input)?)));
        Self { rules_hash, written_ns: entries.collect() }
    }

    /// Returns `i64::MIN` for a segment that was not written under these rules.
    pub(super) fn written_ns(&self, segment: u64, rules_hash: Option<u64>) -> i64 {
        let written_ns =
            self.written_ns.get(&segment).filter(|_| rules_hash == Some(self.rules_hash));
        written_ns.copied().unwrap_or(i64::MIN)
    }

    /// Notes a segment that was written with the cutoffs of `now_ns`, and forgets those that are gone.
    pub(super) fn note(&mut self, segment: u64, rules_hash: u64, now_ns: i64, view: &StoreView) {
        if std::mem::replace(&mut self.rules_hash, rules_hash) != rules_hash {
            self.written_ns.clear();
        }
        let listed = view.segments.iter().map(|each| each.summary.number);
        let known = listed.filter_map(|number| Some((number, *self.written_ns.get(&number)?)));
        self.written_ns = known.chain([(segment, now_ns)]).collect();
    }

    pub(super) fn save(&self, dir: &StoreDirectory) {
        let mut out = Vec::new();
        varint::put(&mut out, self.rules_hash);
        for (segment, written_ns) in &self.written_ns {
            varint::put(&mut out, *segment);
            varint::put_signed(&mut out, *written_ns);
        }
        if let Err(why) = dir.save(FILE_NAME, &out) {
            log::warn!("{why}; the next start may rewrite a segment once more");
        }
    }
}

const FILE_NAME: &str = "level-purges";
