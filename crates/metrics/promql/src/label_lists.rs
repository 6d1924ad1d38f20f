//! Asks the other brokers for label names or values as plain lists. Question and answer are JSON.
//!
//! A broker that is older, or has something to warn of, answers anything else. All are then asked for example series.

use crate::deadline::Deadline;
use crate::error::QueryError;
use crate::peers::PeerSelector;
use crate::pushdown::ANSWER_BYTES_MAX;
use serde::{Deserialize, Serialize};
use strobe_store::{LabelMatcher, LabelQuestion, Store, TimeRange};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LabelListQuestion {
    pub(crate) list: LabelQuestion,
    pub(crate) matchers: Vec<LabelMatcher>,
    pub(crate) range: TimeRange,
}

impl LabelListQuestion {
    /// Returns the sorted texts of all stores, or `None` if some broker has sent no list.
    pub(crate) fn ask_all(
        &self,
        store: &Store,
        peers: &dyn PeerSelector,
        deadline: Deadline<'_>,
    ) -> Result<Option<Vec<String>>, QueryError> {
        let mut lists: Vec<Vec<String>> = Vec::new();
        let mut on_answer = |body: &[u8]| {
            lists.extend(serde_json::from_slice(body).ok());
            None
        };
        let question = serde_json::to_string(self).expect("it has no map");
        if peers.ask_standing(&question, store, deadline, &mut on_answer)? != Some(lists.len()) {
            return Ok(None);
        }
        peers.warn_of_losses(self.range, store);

        let mut texts = store.label_texts(&self.list, &self.matchers, self.range)?;
        texts.extend(lists.into_iter().flatten());
        texts.sort();
        texts.dedup();
        self.list.check_size(&texts)?;
        Ok(Some(texts))
    }

    /// Returns the answer for another broker.
    pub(crate) fn answer(&self, store: &Store) -> Vec<u8> {
        let store = store.for_peer(false);

        // After an empty answer the asker fetches a page, which carries the error or the warnings.
        let texts = store.label_texts(&self.list, &self.matchers, self.range).ok();
        let whole = texts.filter(|_| store.warnings().is_empty() && store.notices().is_empty());
        let answer = whole.and_then(|texts| serde_json::to_vec(&texts).ok());
        answer.filter(|answer| answer.len() <= ANSWER_BYTES_MAX).unwrap_or_default()
    }
}
