//! The members and their copies, read from the replicated state at one moment.

use std::collections::BTreeMap;
use strobe_broker_base::peers::stand_ins::{DataLocations, StandInRoute};
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::copies::{BrokerCopies, CopyStage, CopyTable, DataCopy, OrphanedCopy};
use strobe_cluster::kinds::members::{self, Member, MemberStage};

#[derive(Debug, Default)]
pub(super) struct CopyView {
    /// 0 outside a cluster.
    pub(super) me: u64,
    pub(super) table: CopyTable,
    members: Vec<Member>,
}

impl CopyView {
    pub(super) fn of(state: &AgreedState, me: u64) -> Self {
        Self { me, table: CopyTable::of(state), members: members::members(state) }
    }

    pub(super) fn own(&self) -> Option<&BrokerCopies> {
        self.table.broker(self.me)
    }

    pub(super) fn has_synchronous_copy(&self) -> bool {
        self.own()
            .iter()
            .flat_map(|own| &own.copies)
            .any(|copy| copy.stage() == CopyStage::Synchronous)
    }

    pub(super) fn stage(&self, id: u64) -> MemberStage {
        self.members.iter().find(|member| member.id == id).map_or(MemberStage::Left, Member::stage)
    }

    pub(super) fn is_up(&self, id: u64) -> bool {
        self.members.iter().any(|it| it.id == id && !it.down && it.stage() != MemberStage::Left)
    }

    pub(super) fn other_voters(&self) -> impl Iterator<Item = u64> {
        self.members
            .iter()
            .filter(|it| it.id != self.me && it.stage() == MemberStage::Voter)
            .map(|it| it.id)
    }

    /// Returns whether an origin may write to this copy here.
    pub(super) fn accepts(&self, copy: u64) -> bool {
        self.table
            .brokers
            .iter()
            .flat_map(|it| &it.copies)
            .any(|it| it.id == copy && it.holder == self.me)
    }

    pub(super) fn locations(&self) -> DataLocations {
        let others = || self.table.brokers.iter().filter(|it| it.origin != self.me);
        let down = others().filter(|it| !self.is_up(it.origin));
        let down =
            down.filter_map(|it| Some((it.origin, it.best_copy(|holder| self.is_up(holder))?)));
        let removed = self
            .table
            .orphans
            .iter()
            .filter(|it| it.is_best && self.stage(it.origin) == MemberStage::Left);
        let usable = down
            .chain(removed.map(|it| (it.origin, it.copy)))
            .filter(|(_, copy)| copy.stage() > CopyStage::Partial && self.is_up(copy.holder));
        let route = |copy: DataCopy| StandInRoute {
            holder: copy.holder,
            copy: copy.id,
            is_exact: copy.stage() == CopyStage::Synchronous,
            is_whole: copy.stage() >= CopyStage::Following,
        };
        let stand_ins: BTreeMap<_, _> =
            usable.map(|(origin, copy)| (origin, route(copy))).collect();

        let is_answered = |it: &&OrphanedCopy| {
            stand_ins
                .get(&it.origin)
                .is_some_and(|route| route.copy == it.copy.id || route.is_exact && !it.is_best)
        };
        let mut recovering: Vec<_> =
            self.table.orphans.iter().filter(|it| !is_answered(it)).map(|it| it.origin).collect();
        recovering.dedup();

        let has_usable_copy = |broker: &&BrokerCopies| {
            let best = broker.best_copy(|holder| self.is_up(holder));
            self.stage(broker.origin) != MemberStage::Left
                && best.is_some_and(|copy| copy.stage() > CopyStage::Partial)
        };
        let is_leaving = |id: u64| self.stage(id) == MemberStage::Draining && self.is_up(id);
        DataLocations {
            is_since_join: self.members.iter().any(|member| member.id == self.me),
            staying: others()
                .map(|it| it.origin)
                .filter(|id| !is_leaving(*id) && !stand_ins.contains_key(id))
                .collect(),
            stand_ins,
            recovering,
            losses: self.table.losses.clone(),
            copied: others().filter(has_usable_copy).map(|broker| broker.origin).collect(),
            ..DataLocations::default()
        }
    }
}
