//! Finds the series of hosts that have ended during an [interruption](crate::write::interruptions).
//!
//! ```text
//! broker A   net: eth0 eth1 ─ ─ ─                      no marker: A has not seen what came next
//! broker B                        net: eth0 ─ ─ ─      no marker: B has not seen eth1
//!                                ▏B asks A what is open, and ends eth1 here
//! ```
//!
//! The store that hears the host now asks every store, itself included, for its [open sections](super::open_sections).
//! The series of such a section have ended if the host's current sections lack them, and if one of these holds:
//!
//! - the host is down;
//! - its agent has restarted since;
//! - a section of the same name has come since;
//! - the section is overdue, by its own pace.
//!
//! Call [`EndSearch::new`], [`EndSearch::add_answer`] for each other broker, and [`EndSearch::finish`].

use super::open_sections::{AgentSection, HostQuestion, HostSections, OpenSection};
use crate::labels::SeriesName;
use crate::write::stale_markers::began_ms;
use crate::{HostInterruption, Store};
use std::collections::{BTreeSet, HashMap, HashSet};
use strobe_wire::ids::HostId;
use strobe_wire::schema::Labels;

/// An interruption, and how far the searches for it have come.
#[derive(Clone, Debug)]
pub struct SearchedHost {
    pub interruption: HostInterruption,
    /// Whether a later search may find more.
    pub is_open: bool,
    /// The ids of the sections whose series earlier searches have ended.
    ended_sections: BTreeSet<u64>,
}

/// Series of one host that need a stale marker.
#[derive(Clone, Debug)]
pub struct EndedSeries {
    pub(crate) host: HostId,
    pub(crate) time_ms: i64,
    pub(crate) names: BTreeSet<SeriesName>,
}

/// One search, for several hosts.
#[derive(Debug)]
pub struct EndSearch {
    hosts: Vec<HostEvidence>,
}

#[derive(Debug)]
struct HostEvidence {
    searched: SearchedHost,
    question: HostQuestion,
    /// This store's sections since the interruption.
    later: Vec<AgentSection>,
    boot_began_ms: i64,
    /// The answers of all stores together.
    found: HostSections,
}

impl SearchedHost {
    /// Returns an interruption that no search has looked at yet.
    #[must_use]
    pub fn new(interruption: HostInterruption) -> Self {
        Self { interruption, is_open: true, ended_sections: BTreeSet::new() }
    }
}

impl EndedSeries {
    /// Returns how many series need a marker.
    #[must_use]
    pub fn count(&self) -> usize {
        self.names.len()
    }
}

impl EndSearch {
    /// Begins a search with what `store` has itself.
    #[must_use]
    pub fn new(store: &Store, hosts: Vec<SearchedHost>) -> Self {
        Self { hosts: hosts.into_iter().map(|host| HostEvidence::new(store, host)).collect() }
    }

    /// Returns the question for [`Store::answer_end_search`] at the other brokers.
    ///
    /// # Errors
    /// It cannot be encoded.
    pub fn question(&self) -> Result<String, serde_json::Error> {
        let questions: Vec<_> = self.hosts.iter().map(|host| &host.question).collect();
        serde_json::to_string(&questions)
    }

    /// Adds another broker's answer. A broker that does not know the question sends a page instead, which is ignored.
    pub fn add_answer(&mut self, answer: &[u8]) {
        let Ok(answers) = serde_json::from_slice::<Vec<HostSections>>(answer) else { return };
        let mut answers = answers.into_iter();
        for host in &mut self.hosts {
            let Some(HostSections { has_later_rows, open }) = answers.next() else {
                host.searched.is_open = true;
                continue;
            };
            host.found.has_later_rows |= has_later_rows;
            host.found.open.extend(open);
        }
    }

    /// Notes that some broker has not answered, so that the search has to be repeated.
    pub fn note_missing_answer(&mut self) {
        self.hosts.iter_mut().for_each(|host| host.searched.is_open = true);
    }

    /// Returns each host with its series that have ended.
    pub fn finish(self) -> impl Iterator<Item = (SearchedHost, EndedSeries)> {
        self.hosts.into_iter().map(|mut host| {
            let ended = host.judge();
            (host.searched, ended)
        })
    }
}

impl HostEvidence {
    fn new(store: &Store, mut searched: SearchedHost) -> Self {
        let HostInterruption { host, at_ms, is_down } = searched.interruption;
        searched.is_open = false;

        // The row that ends the interruption may have put a marker 1 ms before itself.
        let mut later = store.agent_sections(host.0, at_ms.saturating_sub(1));
        later.retain(|section| section.has_ended || section.last_ms >= at_ms);
        let continued = later.iter().map(|section| (section.id, section.valid.clone()));
        let ended = searched.ended_sections.iter().map(|id| (*id, None));

        // The rows of one tick share their time, and the first of them may have gone to another broker.
        let question = HostQuestion {
            host: host.0,
            at_ms: at_ms.saturating_add(i64::from(!is_down)),
            covered: continued.chain(ended).collect(),
        };

        let source = store.shared.known_source(host.0);
        let boot_began_ms = source.map_or(0, |source| began_ms(source.read().boot));
        let found = store.open_sections(&question);
        Self { searched, question, later, boot_began_ms, found }
    }

    fn judge(&mut self) -> EndedSeries {
        let HostInterruption { host, at_ms, is_down } = self.searched.interruption;

        // Some broker hears the host after all. When its rows come here again, that is another interruption.
        if is_down && self.found.has_later_rows {
            self.found.open.clear();
        }

        // A store that has got only one row of a section does not know its pace, but another may.
        let paced = self.found.open.iter().filter(|section| section.step_ms != 0);
        let steps_ms: HashMap<_, _> =
            paced.map(|section| (section.name.clone(), section.step_ms)).collect();
        for section in self.found.open.iter_mut().filter(|section| section.step_ms == 0) {
            section.step_ms = steps_ms.get(&section.name).copied().unwrap_or(0);
        }

        let mut names = BTreeSet::new();
        let mut in_doubt = HashSet::new();
        let mut sections_in_doubt = BTreeSet::new();
        let mut time_ms = at_ms.saturating_sub(1);
        for section in std::mem::take(&mut self.found.open) {
            let has_ended = is_down || self.has_ended(&section);
            let series = section.series.into_iter();
            let series = series.map(|(name, labels)| SeriesName { name, labels: Labels(labels) });
            if has_ended {
                self.searched.ended_sections.insert(section.id);
                time_ms = time_ms.max(section.last_ms.saturating_add(1));
                names.extend(series);
            } else {
                self.searched.is_open = true;
                sections_in_doubt.insert(section.id);
                in_doubt.extend(series);
            }
        }

        // Several stores may have one section. The next search has to ask for it unless all of them are done with it.
        self.searched.ended_sections.retain(|id| !sections_in_doubt.contains(id));

        // A series may have moved to another section, even to one whose next row is still to come.
        if !names.is_empty() {
            let current = self.current_series();
            names.retain(|name| !current.contains(name) && !in_doubt.contains(name));
        }
        EndedSeries { host, time_ms, names }
    }

    fn has_ended(&self, open: &OpenSection) -> bool {
        let is_of_earlier_boot = open.last_ms < self.boot_began_ms;
        let is_replaced = self.later.iter().any(|later| later.schema.section() == open.name);

        // Only the host's own rows show that time has passed for it.
        let newest_ms = self.current_sections().map(|section| section.last_ms).max();
        let due_ms = self.question.at_ms + MISSED_ROWS * i64::from(open.step_ms) + LATE_ROW_MS;
        let is_overdue =
            open.step_ms != 0 && newest_ms.is_some_and(|newest_ms| newest_ms >= due_ms);

        is_of_earlier_boot || is_replaced || is_overdue
    }

    fn current_sections(&self) -> impl Iterator<Item = &AgentSection> {
        self.later.iter().filter(|section| !section.has_ended)
    }

    fn current_series(&self) -> HashSet<SeriesName> {
        let mut names = HashSet::new();
        for section in self.current_sections() {
            names.extend(
                section.valid_columns().map(|column| section.schema.name(column).to_name()),
            );
        }
        names
    }
}

/// A section is overdue when it has missed this many rows, and the next is later than a slow collector would be.
const MISSED_ROWS: i64 = 2;
const LATE_ROW_MS: i64 = 2_000;
