//! Finds the alert that inhibits another, without comparing alerts in pairs.
//!
//! A scope is one rule together with one choice of values for its `equal` labels. Firing sources are sorted by
//! scope, so a target needs one look-up for each rule that it matches.

use super::record::hash_key;
use crate::labels::{LabelFingerprint, LabelSet};
use crate::routing::InhibitRule;
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(super) struct InhibitionIndex {
    sources: BTreeSet<FiringSource>,
}

/// The sides of one rule that an alert matches.
#[derive(Clone, Copy, Debug)]
pub(super) struct InhibitionRole {
    scope: u64,
    is_source: bool,
    is_target: bool,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct FiringSource {
    scope: u64,
    is_target: bool,
    fingerprint: LabelFingerprint,
}

pub(super) fn find_roles(rules: &[InhibitRule], labels: &LabelSet) -> Vec<InhibitionRole> {
    let mut roles = Vec::new();
    for (index, rule) in rules.iter().enumerate() {
        let (is_source, is_target) = (rule.source.matches(labels), rule.target.matches(labels));
        if is_source || is_target {
            let values = rule.equal.iter().map(|name| labels.value(name));
            // The index keeps apart rules whose `equal` labels have the same values.
            let scope = hash_key(values).wrapping_add(index as u64);
            roles.push(InhibitionRole { scope, is_source, is_target });
        }
    }
    roles
}

impl InhibitionIndex {
    pub(super) fn add(&mut self, fingerprint: LabelFingerprint, roles: &[InhibitionRole]) {
        self.sources.extend(sources(fingerprint, roles));
    }

    pub(super) fn remove(&mut self, fingerprint: LabelFingerprint, roles: &[InhibitionRole]) {
        for source in sources(fingerprint, roles) {
            self.sources.remove(&source);
        }
    }

    pub(super) fn inhibitor(&self, roles: &[InhibitionRole]) -> Option<LabelFingerprint> {
        roles.iter().filter(|role| role.is_target).find_map(|role| {
            // No source of the scope sorts before this one, so the search finds the first.
            let start = FiringSource {
                scope: role.scope,
                is_target: false,
                fingerprint: LabelFingerprint(0),
            };
            let source =
                self.sources.range(start..).next().filter(|source| source.scope == role.scope)?;

            // Alerts that match both sides would mute themselves and each other. They sort last in their scope.
            (!(role.is_source && source.is_target)).then_some(source.fingerprint)
        })
    }
}

fn sources(
    fingerprint: LabelFingerprint,
    roles: &[InhibitionRole],
) -> impl Iterator<Item = FiringSource> {
    let roles = roles.iter().filter(|role| role.is_source);
    roles.map(move |role| FiringSource {
        scope: role.scope,
        is_target: role.is_target,
        fingerprint,
    })
}
