//! One host of the live view: the newest row of each section, and what the fleet table shows of it.
//!
//! Figures are rounded as the table prints them. So two ticks that look the same compare equal, and no
//! browser is sent a change that nobody could see.

#![deny(clippy::indexing_slicing)]

use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use strobe_promql::{LabelScope, NAME};
use strobe_wire::frame::{self, RowView};
use strobe_wire::health::HostFreshness;
use strobe_wire::ids::{BootId, HostId, SchemaId};
use strobe_wire::message::{Hello, HostInfo};
use strobe_wire::schema::Schema;

use crate::fleet::{PreviousRow, PreviousValues, RowSummary, SummaryPlan, SummaryTotals};
use crate::traffic::{HostTraffic, MarkedLinks};
use crate::zfs_cache::ZfsCache;

/// A schema, with the plan that summarises its rows for the fleet table.
#[derive(Debug)]
pub(super) struct KnownSchema {
    pub(super) schema: Arc<Schema>,
    plan: SummaryPlan,
    marked: MarkedLinks,
    /// `None` if the plan has no columns.
    source: Option<SeriesSource>,
    /// The labels in which the plan's columns may differ from their host.
    label_names: BTreeSet<String>,
}

/// The labels of a scraped target or a remote-write sender. The agent's own columns have neither.
#[derive(PartialEq, Eq, Debug)]
struct SeriesSource {
    instance: Option<String>,
    job: Option<String>,
}

/// The latest state of one host.
#[derive(Debug, Default)]
pub(super) struct LiveHost {
    pub(super) info: HostInfo,
    sections: BTreeMap<String, LiveSection>,
    /// The marks of all its sections. They come in another section than the traffic.
    marked: MarkedLinks,
    /// As last sent to the fleet's watchers.
    sent: Option<HostSummary>,
}

#[derive(Debug)]
struct LiveSection {
    boot: BootId,
    boottime_ns: u64,
    schema: SchemaId,
    known: Arc<KnownSchema>,
    /// Whether `totals` still has figures of the schema before.
    has_old_figures: bool,
    previous: PreviousValues,
    totals: SummaryTotals,
    traffic: HostTraffic,
}

/// What the fleet table shows of a host, rounded as it is printed.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
struct HostSummary {
    state: &'static str,
    /// Left out while the host is fresh: it is not needed then, and would change every second.
    last_seen_ms: Option<i64>,
    cpu: Option<f64>,
    load1: Option<f64>,
    cores: Option<u32>,
    mem: Option<f64>,
    swap: Option<f64>,
    disk_busy: Option<f64>,
    fs: Option<f64>,
    rx: Option<f64>,
    tx: Option<f64>,
    pressure: PressureSummary,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
struct PressureSummary {
    cpu: Option<f64>,
    memory: Option<f64>,
    io: Option<f64>,
}

#[derive(Serialize)]
struct FleetRow<'a> {
    id: String,
    instance: &'a str,
    version: &'a str,
    kernel: &'a str,
    #[serde(flatten)]
    summary: HostSummary,
}

/// What became of a row.
pub(super) enum RowOutcome {
    Newer,
    Older,
    OverBound,
}

impl KnownSchema {
    pub(super) fn new(schema: Arc<Schema>) -> Self {
        let plan = SummaryPlan::of(&schema);
        let labels = plan.inputs(&schema).flat_map(|column| &column.labels.0);
        let label_names = labels.map(|(name, _)| name.clone()).chain([NAME.to_owned()]).collect();
        let source = plan.inputs(&schema).next().map(|column| SeriesSource {
            instance: column.labels.value("instance").map(str::to_owned),
            job: column.labels.value("job").map(str::to_owned),
        });
        Self { marked: plan.marked_links(&schema), source, schema, plan, label_names }
    }
}

impl SeriesSource {
    fn is_host(&self, host: &Hello) -> bool {
        self.instance.as_ref().is_none_or(|instance| *instance == host.instance)
            && self.job.as_ref().is_none_or(|job| *job == host.job)
    }
}

impl LiveSection {
    /// Whether its figures come only from series in `scope`, given that the host is in it.
    fn is_in(&self, scope: &LabelScope, host: &Hello) -> bool {
        if self.has_old_figures && scope.is_limited() {
            return false;
        }

        // Most scopes are about labels of hosts alone, and then no column needs a look.
        let KnownSchema { schema, plan, label_names, .. } = &*self.known;
        !scope.matchers().iter().any(|matcher| label_names.contains(&matcher.name))
            || plan.inputs(schema).all(|column| scope.allows_column(host, column))
    }
}

impl LiveHost {
    /// Updates the row's section, unless it has a newer row or the host has too many sections.
    pub(super) fn apply_row(
        &mut self,
        header: &frame::FrameHeader,
        known: &Arc<KnownSchema>,
        row: RowView<'_>,
        sections_max: usize,
    ) -> RowOutcome {
        let name = &known.schema.section;
        let mut traffic = HostTraffic::default();
        if let Some(section) = self.sections.get_mut(name) {
            // Rows are ordered by the time since boot, which cannot be set back as the wall clock can. It
            // starts anew with each boot.
            let same_boot = section.boot == header.boot;
            if same_boot && header.boottime_ns <= section.boottime_ns {
                return RowOutcome::Older;
            }

            // Rates need two rows with the same columns, of the same boot.
            let elapsed_ns = header.boottime_ns.saturating_sub(section.boottime_ns);
            let is_comparable = same_boot && section.schema == header.schema;
            let before =
                is_comparable.then_some(PreviousRow { values: &section.previous, elapsed_ns });
            let RowSummary { values: previous, totals } = known.plan.summarize_with_traffic(
                row,
                &known.schema,
                before,
                &self.marked,
                &mut traffic,
            );

            // After a change of columns the rates stay as they were for this one tick.
            let keeps_rates = same_boot && !is_comparable;
            section.totals = if keeps_rates { totals.or(&section.totals) } else { totals };
            section.traffic = if keeps_rates { section.traffic } else { traffic };
            section.previous = previous;

            // Limited watchers were not shown those old rates, and need the row even if it looks the same.
            if section.has_old_figures {
                self.sent = None;
            }
            section.boot = header.boot;
            section.boottime_ns = header.boottime_ns;
            section.has_old_figures =
                section.schema != header.schema || section.has_old_figures && !is_comparable;
            section.schema = header.schema;
            if std::mem::replace(&mut section.known, Arc::clone(known)).marked != known.marked {
                self.collect_marks();
            }
            return RowOutcome::Newer;
        }

        if sections_max <= self.sections.len() {
            return RowOutcome::OverBound;
        }
        let RowSummary { values: previous, totals } =
            known.plan.summarize(row, &known.schema, None);
        let section = LiveSection {
            boot: header.boot,
            boottime_ns: header.boottime_ns,
            schema: header.schema,
            known: Arc::clone(known),
            has_old_figures: false,
            previous,
            totals,
            traffic,
        };
        self.sections.insert(name.clone(), section);
        self.collect_marks();
        RowOutcome::Newer
    }

    fn collect_marks(&mut self) {
        let links = self.sections.values().flat_map(|section| &section.known.marked.0);
        self.marked = MarkedLinks(links.cloned().collect());
    }

    /// Replaces the host's description.
    pub(super) fn set_info(&mut self, info: HostInfo) {
        // Name, version and kernel are in the table's row but not in the summary that is compared.
        if info.hello != self.info.hello {
            self.sent = None;
        }
        self.info = info;
    }

    pub(super) fn is_in(&self, scope: &LabelScope) -> bool {
        scope.allows_host(&self.info.hello)
    }

    /// Whether a watcher with `scope` gets the same table row as one without a limit.
    pub(super) fn has_all_figures_in(&self, scope: &LabelScope) -> bool {
        !scope.is_limited() || self.sections.values().all(|it| it.is_in(scope, &self.info.hello))
    }

    /// The schemas its sections use now.
    pub(super) fn schemas(&self) -> impl Iterator<Item = SchemaId> {
        self.sections.values().map(|section| section.schema)
    }

    /// Returns the host's table row as JSON if it has changed since the last call.
    pub(super) fn take_changed_row(&mut self, now_ms: i64, id: HostId) -> Option<String> {
        let summary = self.summary(now_ms, &LabelScope::default());
        if self.sent == Some(summary) {
            return None;
        }
        self.sent = Some(summary);
        Some(self.json(id, summary))
    }

    /// Returns the host's table row as JSON, without the sections that have figures outside `scope`.
    pub(super) fn table_row(&self, now_ms: i64, id: HostId, scope: &LabelScope) -> String {
        self.json(id, self.summary(now_ms, scope))
    }

    fn json(&self, id: HostId, summary: HostSummary) -> String {
        let hello = &self.info.hello;
        let row = FleetRow {
            id: id.to_string(),
            instance: &hello.instance,
            version: &hello.version,
            kernel: &hello.kernel,
            summary,
        };
        serde_json::to_string(&row).unwrap_or_else(|_| "null".to_owned())
    }

    /// Returns the sections that describe this host, and not a node_exporter that its agent scrapes.
    fn own_sections(&self) -> impl Iterator<Item = &LiveSection> {
        // An agent without collectors may scrape the node_exporter beside it, which then stands for the host.
        let mut sources = self.sections.values().filter_map(|it| it.known.source.as_ref());
        let first = sources.next();
        let has_one_source = sources.all(|source| Some(source) == first);

        self.sections.values().filter(move |section| {
            let source = section.known.source.as_ref();
            has_one_source || source.is_none_or(|source| source.is_host(&self.info.hello))
        })
    }

    fn summary(&self, now_ms: i64, scope: &LabelScope) -> HostSummary {
        let mut all = SummaryTotals::default();
        let mut traffic = HostTraffic::default();
        let mut zfs_cache = ZfsCache::default();
        let mut has_marks = false;
        for section in self.own_sections().filter(|it| it.is_in(scope, &self.info.hello)) {
            all.add(&section.totals);
            traffic.add(&section.traffic);
            zfs_cache.add(section.known.plan.zfs_cache(&section.previous));
            has_marks |= !section.known.marked.0.is_empty();
        }
        if !has_marks {
            traffic.ignore_marks();
        }

        let available = all.memory_available.map(|bytes| bytes + zfs_cache.reclaimable_bytes());
        let state = HostFreshness::of(&self.info, now_ms);
        let to_permille = |share: f64| round(share, 1e3);
        let to_percent = |share: f64| round(share, 1e2);
        // As df does. The margin keeps an exact percentage from being raised by a rounding error.
        let up_to_percent = |share: f64| (share * 1e2 - 1e-9).ceil().max(0.0) / 1e2;
        HostSummary {
            state: state.word(),
            last_seen_ms: (state != HostFreshness::Fresh).then_some(self.info.last_seen_ms),
            cpu: all.cpu().map(to_permille),
            load1: all.load1.map(round_digits),
            cores: all.cores(),
            mem: SummaryTotals::used(all.memory_total, available).map(to_permille),
            swap: SummaryTotals::used(all.swap_total, all.swap_free).map(to_permille),
            disk_busy: all.disk_busy.map(to_percent),
            fs: all.filesystem.map(up_to_percent),
            rx: traffic.received.total().map(round_bytes),
            tx: traffic.sent.total().map(round_bytes),
            pressure: PressureSummary {
                cpu: all.pressure_cpu.map(to_permille),
                memory: all.pressure_memory.map(to_permille),
                io: all.pressure_io.map(to_permille),
            },
        }
    }
}

/// Rounds to a multiple of `1 / per`.
fn round(value: f64, per: f64) -> f64 {
    (value * per).round() / per
}

/// Rounds like the dashboard's `digits`: to three digits, but never within the integer part.
fn round_digits(value: f64) -> f64 {
    match value.abs() {
        size if 99.95 <= size => value.round(),
        size if 9.995 <= size => round(value, 10.0),
        _ => round(value, 100.0),
    }
}

/// Rounds to three digits of the binary unit that the value is printed in.
fn round_bytes(value: f64) -> f64 {
    let mut unit = 1.0;

    // A value that is just below the next unit is printed in that unit already.
    while unit * KIB * 0.9995 <= value.abs() && unit < UNIT_MAX {
        unit *= KIB;
    }
    if unit < KIB { value.round() } else { (round_digits(value / unit) * unit).round() }
}

const KIB: f64 = 1024.0;
/// The dashboard's largest unit is PiB.
const UNIT_MAX: f64 = KIB * KIB * KIB * KIB * KIB;
