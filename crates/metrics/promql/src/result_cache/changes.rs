//! Asks all stores what has changed. Question and answer are JSON; an older broker's answer is anything else.

use crate::context::Evaluation;
use crate::error::QueryError;
use serde::{Deserialize, Serialize};
use strobe_store::{ChangeMark, Store};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangesQuestion {
    changes_since: Vec<ChangeMark>,
}

/// What one store or all of them answer.
#[derive(Serialize, Deserialize)]
pub(super) struct StoreChanges {
    /// The present mark of each store.
    pub(super) marks: Vec<ChangeMark>,
    pub(super) unchanged_before_ms: i64,
}

impl ChangesQuestion {
    /// Returns the answer for another broker, which is empty if this store cannot tell.
    pub(crate) fn answer(&self, store: &Store) -> Vec<u8> {
        let changes = StoreChanges::of(store, &self.changes_since);
        changes.and_then(|changes| serde_json::to_vec(&changes).ok()).unwrap_or_default()
    }
}

impl StoreChanges {
    /// Redis has the samples of other stores, whose changes are not known here.
    fn of(store: &Store, marks: &[ChangeMark]) -> Option<Self> {
        (!store.has_redis()).then(|| Self {
            marks: vec![store.change_mark()],
            unchanged_before_ms: store.unchanged_before_ms(marks),
        })
    }
}

impl Evaluation<'_> {
    /// Returns what has changed in the stores that this query reads, or `None` if one of them does not tell.
    pub(super) fn changes_since(
        &self,
        marks: &[ChangeMark],
    ) -> Result<Option<StoreChanges>, QueryError> {
        let Some(mut all) = StoreChanges::of(self.store, marks) else { return Ok(None) };

        if let Some(peers) = self.peer_selector {
            let question = ChangesQuestion { changes_since: marks.to_vec() };
            let question = serde_json::to_string(&question).expect("it has no map");
            let mut on_answer = |body: &[u8]| {
                let one: StoreChanges = serde_json::from_slice(body).ok()?;
                all.marks.extend(one.marks);
                all.unchanged_before_ms = all.unchanged_before_ms.min(one.unchanged_before_ms);
                None
            };
            let deadline = self.meter.deadline();
            let peer_count = peers.ask_standing(&question, self.store, deadline, &mut on_answer)?;
            if peer_count != Some(all.marks.len() - 1) {
                return Ok(None);
            }
        }

        // A store that is new has said so itself, but one that is gone could not.
        if all.marks.len() != marks.len() {
            all.unchanged_before_ms = i64::MIN;
        }
        Ok(Some(all))
    }
}
