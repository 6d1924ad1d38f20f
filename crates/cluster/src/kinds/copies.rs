//! Which broker holds a copy of whose data, what awaits recovery, and what was lost.
//!
//! It is one record. A command replaces it, and names the revision that it was made from. The departure of a member
//! changes it too, so there is no moment at which a broker is gone and nothing says what became of its data.

use super::members::{self, MemberStage};
use crate::records::{AgreedKind, ClusterFeature, EncodedCommand, decode_command, key, load, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// The copies of a whole cluster.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct CopyTable {
    #[prost(uint64, tag = "1")]
    revision: u64,
    /// On how many disks each broker's data should be; 0 if that was never set.
    #[prost(uint32, tag = "2")]
    pub count: u32,
    /// The members that take part.
    #[prost(message, repeated, tag = "3")]
    pub brokers: Vec<BrokerCopies>,
    /// Copies whose holders have to adopt their data.
    #[prost(message, repeated, tag = "4")]
    pub orphans: Vec<OrphanedCopy>,
    /// What queries warn about.
    #[prost(message, repeated, tag = "5")]
    pub losses: Vec<LostRange>,
}

/// The copies of one member's data.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct BrokerCopies {
    /// That member.
    #[prost(uint64, tag = "1")]
    pub origin: u64,
    /// Empty if it has none.
    #[prost(string, tag = "2")]
    pub rack: String,
    /// The id of the copy that it writes to. The others stay until this one is complete.
    #[prost(uint64, tag = "3")]
    pub active: u64,
    /// Counts the times when it may have taken over another broker's data.
    #[prost(uint64, tag = "4")]
    pub adoptions: u64,
    /// At most one for each holder.
    #[prost(message, repeated, tag = "5")]
    pub copies: Vec<DataCopy>,
}

/// One directory on one holder.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct DataCopy {
    /// Random, and never 0.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// 0 for an orphan that no member has.
    #[prost(uint64, tag = "2")]
    pub holder: u64,
    /// Its [`CopyStage`].
    #[prost(enumeration = "CopyStage", tag = "3")]
    pub stage: i32,
}

/// How much a copy has.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, prost::Enumeration)]
#[repr(i32)]
pub enum CopyStage {
    /// Only recent data, if any.
    Partial = 0,
    /// The history, perhaps without what its origin has adopted lately.
    Behind = 1,
    /// Everything up to its last contact with the origin.
    Following = 2,
    /// Everything that the origin has acknowledged.
    Synchronous = 3,
}

/// A copy of data that its origin no longer has.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct OrphanedCopy {
    /// The broker that had the data.
    #[prost(uint64, tag = "1")]
    pub origin: u64,
    /// Where it is.
    #[prost(message, required, tag = "2")]
    pub copy: DataCopy,
    /// Whether what it lacks counts as lost, because no other copy had more.
    #[prost(bool, tag = "3")]
    pub is_best: bool,
}

impl OrphanedCopy {
    /// Returns the broker that holds the copy, unless that is gone too.
    #[must_use]
    pub fn holder(&self) -> Option<u64> {
        // The replicated state has 0 for nobody.
        (self.copy.holder != 0).then_some(self.copy.holder)
    }
}

/// A time of which samples and lines may be missing.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct LostRange {
    /// The broker that had them.
    #[prost(uint64, tag = "1")]
    pub origin: u64,
    /// `None` if they may be of any age.
    #[prost(int64, optional, tag = "2")]
    pub start_ms: Option<i64>,
    /// Inclusive.
    #[prost(int64, tag = "3")]
    pub end_ms: i64,
    /// Whether the cluster was restored without that broker, which ends the loss when it is restored too.
    #[prost(bool, tag = "4")]
    pub is_awaited: bool,
}

impl CopyTable {
    /// Reads it from the replicated state.
    #[must_use]
    pub fn of(state: &AgreedState) -> Self {
        load(state, &key(KIND, TABLE)).unwrap_or_default()
    }

    /// Returns the command that stores it, unless the table has changed since it was read.
    #[must_use]
    pub fn command(&self) -> EncodedCommand {
        EncodedCommand::encode(KIND, self)
    }

    /// Returns a member's entry.
    #[must_use]
    pub fn broker(&self, origin: u64) -> Option<&BrokerCopies> {
        self.brokers.iter().find(|it| it.origin == origin)
    }

    /// Returns a member's entry for a change.
    pub fn broker_mut(&mut self, origin: u64) -> Option<&mut BrokerCopies> {
        self.brokers.iter_mut().find(|it| it.origin == origin)
    }

    /// Returns the copies on one member, orphans included, each with its origin.
    pub fn held_by(&self, holder: u64) -> impl Iterator<Item = (u64, DataCopy)> {
        let live =
            self.brokers.iter().flat_map(|it| it.copies.iter().map(|copy| (it.origin, *copy)));
        live.chain(self.orphans.iter().map(|it| (it.origin, it.copy)))
            .filter(move |it| it.1.holder == holder)
    }

    /// Ends an orphan's recovery. `loss` is what it lacked.
    pub fn finish_recovery(&mut self, orphan: OrphanedCopy, loss: Option<LostRange>) {
        if self.orphans.extract_if(.., |it| *it == orphan).count() == 0 {
            return;
        }
        self.broker_mut(orphan.copy.holder).into_iter().for_each(BrokerCopies::note_adoption);

        loss.filter(|_| orphan.is_best).into_iter().for_each(|loss| self.add_loss(loss));
    }

    /// Has queries warn of a loss, also in a cluster that has never made copies.
    pub fn add_loss(&mut self, loss: LostRange) {
        self.count = self.count.max(1);
        self.losses.push(loss);
        if self.losses.len() > LOSSES_MAX {
            let oldest = self.losses.remove(0);
            let next = &mut self.losses[0];
            next.start_ms = next.start_ms.min(oldest.start_ms);
            next.end_ms = next.end_ms.max(oldest.end_ms);
            next.is_awaited = false;
        }
    }

    /// Takes a member out, as an origin and as a holder. Returns its entry.
    fn take_member(&mut self, id: u64) -> Option<BrokerCopies> {
        self.brokers.iter_mut().for_each(|it| it.copies.retain(|copy| copy.holder != id));
        self.orphans.iter_mut().filter(|it| it.copy.holder == id).for_each(|it| it.copy.holder = 0);
        self.brokers.extract_if(.., |it| it.origin == id).last()
    }

    /// A cluster that never used copies may have older members, whose state must stay the same as ours.
    fn store(mut self, state: &mut AgreedState) {
        if self.count > 0 {
            self.revision += 1;
            save(state, key(KIND, TABLE), &self);
        }
    }
}

impl BrokerCopies {
    /// Returns the copy that is written to.
    #[must_use]
    pub fn active_copy(&self) -> Option<DataCopy> {
        self.copies.iter().copied().find(|copy| copy.id == self.active)
    }

    /// Returns the most complete copy among those of the selected holders.
    pub fn best_copy(&self, is_selected: impl Fn(u64) -> bool) -> Option<DataCopy> {
        let selected = self.copies.iter().copied().filter(|copy| is_selected(copy.holder));
        selected.max_by_key(|copy| (copy.stage(), copy.id == self.active))
    }

    /// Lowers every copy to at most this stage.
    pub fn demote(&mut self, stage: CopyStage) {
        self.copies.iter_mut().for_each(|copy| copy.set_stage(copy.stage().min(stage)));
    }

    /// Records that its copies lack data which it has taken over.
    pub fn note_adoption(&mut self) {
        self.adoptions += 1;
        self.demote(CopyStage::Behind);
    }
}

/// A member has handed over its data.
pub(super) fn on_drained(state: &mut AgreedState, id: u64) {
    let mut table = CopyTable::of(state);
    table.take_member(id);
    table.store(state);
}

/// A member is gone with its data.
pub(super) fn on_removed(state: &mut AgreedState, origin: u64) {
    let mut table = CopyTable::of(state);
    if let Some(gone) = table.take_member(origin) {
        let best = gone.best_copy(|_| true).unwrap_or_default();
        let copies = gone.copies.into_iter().filter(|copy| *copy != best).chain([best]);
        table.orphans.extend(copies.map(|copy| OrphanedCopy {
            origin,
            copy,
            is_best: copy == best,
        }));
    }
    table.store(state);
}

/// Records in the state of a backup that only the data of the member `restored` is there so far.
pub fn await_other_members(state: &mut AgreedState, restored: u64, now_ms: i64) {
    let mut table = CopyTable::of(state);
    for member in members::members(state) {
        if member.id != restored
            && matches!(member.stage(), MemberStage::Voter | MemberStage::Draining)
        {
            table.add_loss(LostRange {
                origin: member.id,
                start_ms: None,
                end_ms: now_ms,
                is_awaited: true,
            });
        }
    }
    table.store(state);

    // No store asks this state what has changed.
    state.forget_changes();
}

/// A backup has no copies.
pub(super) fn on_restored(state: &mut AgreedState) {
    let mut table = CopyTable::of(state);
    table.brokers.clear();
    table.orphans.iter_mut().for_each(|orphan| orphan.copy.holder = 0);
    table.store(state);
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let table: CopyTable = decode_command(body)?;
    if table.revision != CopyTable::of(state).revision {
        return Err(CommandRefusal::Version);
    }
    let mut named = table
        .brokers
        .iter()
        .flat_map(|it| it.copies.iter().map(|copy| copy.holder).chain([it.origin]));
    if !named.all(|id| members::is_member(state, id)) {
        return Err(CommandRefusal::NoBroker);
    }
    table.store(state);
    Ok(0)
}

const FEATURE: ClusterFeature =
    ClusterFeature { name: "copies", is_in_use: |state| state.get(&key(KIND, TABLE)).is_some() };
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: Some(FEATURE), apply, is_kept_from_standalone: false };
const KIND: u8 = super::numbers::COPIES;
const TABLE: &[u8] = b"table";
/// Beyond this, the two oldest become one.
const LOSSES_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;
    use members::MemberChange;

    /// Three members, each with a complete copy on the next.
    fn ring() -> AgreedState {
        let mut state = members::first_state(1, "a", 1);
        for id in [2, 3] {
            state.run(&MemberChange::add("b", id)).unwrap();
            state.run(&MemberChange::promote(id)).unwrap();
        }
        let broker = |origin| {
            let copy = DataCopy {
                id: origin,
                holder: origin % 3 + 1,
                stage: CopyStage::Synchronous.into(),
            };
            BrokerCopies { origin, active: origin, copies: vec![copy], ..BrokerCopies::default() }
        };
        state
            .run(
                &CopyTable {
                    count: 2,
                    brokers: (1..=3).map(broker).collect(),
                    ..CopyTable::default()
                }
                .command(),
            )
            .unwrap();
        state
    }

    #[test]
    fn two_removals_in_either_order_leave_one_orphan_without_a_holder() {
        for order in [[1, 2], [2, 1]] {
            let mut state = ring();
            let before = CopyTable::of(&state);
            for id in order {
                state.run(&MemberChange::remove(id)).unwrap();
            }
            let mut orphans: Vec<_> = CopyTable::of(&state)
                .orphans
                .iter()
                .map(|it| (it.origin, it.copy.holder, it.is_best))
                .collect();
            orphans.sort_unstable();
            assert_eq!(orphans, [(1, 0, true), (2, 3, true)]);
            assert_eq!(state.run(&before.command()), Err(CommandRefusal::Version));
        }
    }

    #[test]
    fn a_drain_leaves_no_orphan() {
        let mut state = ring();
        state.run(&MemberChange::drain(1)).unwrap();
        state.run(&MemberChange::leave(1)).unwrap();

        let table = CopyTable::of(&state);
        assert_eq!(table.orphans, []);
        assert_eq!(
            Vec::from_iter(table.brokers.iter().flat_map(|it| &it.copies).map(|it| it.id)),
            [2]
        );
    }
}
