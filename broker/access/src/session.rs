//! What the token of a session says, and which sessions have ended.
//!
//! A session lasts while its token is valid, its user has the stamp that it names, and no list says that it has
//! ended. This broker's own news count at once, and wait in the [`SessionBook`] until the brokers have agreed on them.

use std::collections::BTreeMap;
use strobe_broker_base::http::proof::SessionKey;
use strobe_cluster::kinds::sign_ins::{SignInList, SignInRecord};

/// The lists of sessions, by the stamp of their user.
#[derive(Debug, Default)]
pub(crate) struct SessionBook {
    pub(crate) agreed: BTreeMap<u64, SignInList>,
    unreported: BTreeMap<u64, SignInList>,
}

impl SessionBook {
    pub(crate) fn has_ended(&self, session: SessionKey) -> bool {
        self.lists(session.stamp).any(|list| list.has_ended(session.id, session.started_ms))
    }

    /// Returns when the session's newest token was made, if the session is listed.
    pub(crate) fn seen_ms(&self, session: SessionKey) -> Option<i64> {
        let records = self.lists(session.stamp).flat_map(SignInList::sessions);
        records.filter(|record| record.id == session.id).map(|record| record.seen_ms).max()
    }

    /// Returns the sessions of a user that nobody has ended. Some may have expired.
    pub(crate) fn sessions(&self, stamp: u64) -> Vec<SignInRecord> {
        let mut all = SignInList::default();
        self.lists(stamp).for_each(|list| all.merge(list));
        all.sessions().iter().filter(|session| !session.is_ended).cloned().collect()
    }

    /// Notes a session that has begun, been renewed or ended here.
    pub(crate) fn note(&mut self, stamp: u64, record: SignInRecord) {
        let news = SignInList::of(stamp, record);
        self.unreported.entry(stamp).and_modify(|list| list.merge(&news)).or_insert(news);
    }

    pub(crate) fn end(&mut self, session: SessionKey) {
        let mut record = session.record();
        record.is_ended = true;
        self.note(session.stamp, record);
    }

    pub(crate) fn unreported(&self) -> Vec<SignInList> {
        self.unreported.values().cloned().collect()
    }

    /// Returns the sessions of whose end only this broker knows.
    pub(crate) fn unreported_ends(&self) -> Vec<SessionKey> {
        let ends = self.unreported.values().flat_map(|list| {
            let ended = list.sessions().iter().filter(|session| session.is_ended);
            ended.map(|session| SessionKey::of(list.stamp(), session))
        });
        ends.collect()
    }

    /// Forgets a list that `agreed` now includes.
    pub(crate) fn on_reported(&mut self, list: &SignInList) {
        // If more has happened meanwhile, the whole list is reported again, which does no harm.
        if self.unreported.get(&list.stamp()) == Some(list) {
            self.unreported.remove(&list.stamp());
        }
    }

    fn lists(&self, stamp: u64) -> impl Iterator<Item = &SignInList> {
        self.agreed.get(&stamp).into_iter().chain(self.unreported.get(&stamp))
    }
}
