//! Has each broker of a cluster compute a leaf of a range query over its own series, so that no samples travel.
//!
//! ```text
//! here ───── rows ─┐
//! peer ───── rows ─┼─▶ series: sorted together         parts of groups: aggregated again
//! peer ───── rows ─┘
//! ```
//!
//! That is right only if no two stores have samples of one series. An *owner* is a `job` and `instance`, and every answer
//! names its owners. If some are in two answers, as after a failover, all are asked again without those, whose samples
//! are then fetched and merged as usual.
//!
//! Whatever is unusual makes all samples be fetched: rollups, Redis, native histograms, a store that
//! has a warning, or an older broker.

mod question;

pub(crate) use question::{PartialAggregation, StepsQuestion};

use crate::aggregate_scan::{FoldedGroup, ScanAggregation, all_series_differ};
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::fold::{Aggregation, RunningFold};
use crate::memory::HeldBytes;
use crate::native_histograms::histogram_among;
use crate::peers::PeerSelector;
use crate::pieces::LeafPiece;
use crate::read_plan::ReadPlan;
use crate::reduce::LeafReduction;
use crate::selector::HistogramParts;
use crate::tier::Tier;
use crate::value::sort_by_labels;
use crate::value::{StepSeries, Vector, value_count};
use hugepage_config::heap;
use promql_parser::label::Labels;
use promql_parser::parser::LabelModifier;
use question::{PageHead, PagePlace, StepsPage, series_weight};
use std::collections::BTreeSet;
use strobe_store::{LabelMatcher, MatchOp, SelectedPart};
use strobe_wire::limits::MESSAGE_BYTES_MAX;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

impl Evaluation<'_> {
    /// Returns whether [`Self::push_down`] is worth trying for the pieces of raw samples.
    pub(crate) fn may_push_down(&self, leaf: &LeafReduction) -> bool {
        self.peer_selector.is_some()
            && leaf.timing.may_share_sums
            && leaf.timing.steps.count > 0
            && !self.store.has_redis()
    }

    /// Returns the leaf's series, or its groups, sorted by labels. Returns `None` if samples have to be fetched.
    pub(crate) fn push_down(
        &self,
        matchers: &[LabelMatcher],
        leaf: &LeafReduction,
        grouping: Option<PartialAggregation>,
    ) -> Result<Option<Vector>, QueryError> {
        let Some(peers) = self.peer_selector.filter(|_| self.may_push_down(leaf)) else {
            return Ok(None);
        };

        // As for samples, peers get the scope as ordinary matchers.
        let question =
            StepsQuestion::new(self.narrow(matchers).into_owned(), leaf, grouping, self.audience);
        peers.warn_of_losses(leaf.time_range(), self.store);

        let held = self.meter.memory.held();
        let before = self.samples_scanned();
        let pages = self.collect_pages(peers, &question, leaf)?;
        let Some(mut pages) = pages else {
            self.uncount_samples(self.samples_scanned() - before);
            return self.meter.memory.settle(held, 0).map(|()| None);
        };

        // Sums round by their order, which must not be that of the answers' arrival.
        pages.sort_by_key(|page| page.head.owners.first().copied());
        let mut rows: Vector = pages.into_iter().flat_map(|page| page.rows).collect();
        sort_by_labels(&mut rows);
        match question.grouping {
            Some(grouping) => self.join_groups(&rows, grouping.aggregation),
            None => Ok(Some(rows)),
        }
    }

    /// Returns pages that cover each owner once.
    fn collect_pages(
        &self,
        peers: &dyn PeerSelector,
        question: &StepsQuestion,
        leaf: &LeafReduction,
    ) -> Result<Option<Vec<StepsPage>>, QueryError> {
        let held = self.meter.memory.held();
        let before = self.samples_scanned();
        let Some(pages) = self.ask_all(peers, question, leaf)? else { return Ok(None) };
        let skipped = shared_owners(&pages);
        if skipped.is_empty() {
            return Ok(Some(pages));
        }

        // With many of them, asking again would save less than it costs.
        let owner_count: usize = pages.iter().map(|page| page.head.owners.len()).sum();
        if skipped.len() > (owner_count / SHARED_ONE_IN).min(SHARED_OWNERS_MAX) {
            return Ok(None);
        }
        let instances = instances_of(&pages, &skipped);
        drop(pages);
        self.uncount_samples(self.samples_scanned() - before);
        self.meter.memory.settle(held, 0)?;

        let mut question = question.clone();
        question.skipped = skipped;
        let pages = self.ask_all(peers, &question, leaf)?;
        let Some(mut pages) = pages.filter(|pages| shared_owners(pages).is_empty()) else {
            return Ok(None);
        };

        let plan = ReadPlan::new(leaf, Tier::Raw, i64::MIN);
        let matchers = [&question.matchers[..], &[instances]].concat();
        let mut parts = self.select(&matchers, &plan, HistogramParts::Refused)?.parts;
        parts.retain(|part| question.skipped.contains(&owner_of(part)));
        if question.grouping.is_some() && !all_series_differ(&parts) {
            return Ok(None);
        }
        pages.push(self.compute_page(&question, leaf, parts)?);
        Ok(Some(pages))
    }

    /// Computes this store's page while the peers compute theirs, or a small one before.
    fn ask_all(
        &self,
        peers: &dyn PeerSelector,
        question: &StepsQuestion,
        leaf: &LeafReduction,
    ) -> Result<Option<Vec<StepsPage>>, QueryError> {
        let Some(parts) = self.select_own(question, leaf)? else { return Ok(None) };
        let is_small = parts.iter().map(SelectedPart::len).sum::<usize>() <= FEW_SERIES;
        let (own, others) = if is_small {
            (self.compute_page(question, leaf, parts), self.ask_peers(peers, question, leaf))
        } else {
            let (own, others) = std::thread::scope(|scope| {
                let asking =
                    scope.spawn(|| (self.ask_peers(peers, question, leaf), heap::take_growth()));
                (self.compute_page(question, leaf, parts), asking.join())
            });
            let (others, growth) =
                others.map_err(|_| QueryError::Internal("a thread has panicked"))?;
            heap::add_growth(growth);
            (own, others)
        };

        let own = own?;
        let Some(mut pages) = others? else { return Ok(None) };
        pages.push(own);

        // Fetching the samples fails with the proper error.
        let series_count: usize = pages.iter().map(|page| page.head.series_count).sum();
        if series_count > self.limits.series_max {
            return Ok(None);
        }
        self.meter.check_vector_size(pages.iter().map(|page| value_count(&page.rows)).sum())?;
        Ok(Some(pages))
    }

    fn ask_peers(
        &self,
        peers: &dyn PeerSelector,
        question: &StepsQuestion,
        leaf: &LeafReduction,
    ) -> Result<Option<Vec<StepsPage>>, QueryError> {
        let text_for = |page| {
            let mut question = question.clone();
            question.page = page;
            serde_json::to_string(&question).expect("it has no map")
        };
        let mut pages = Vec::new();
        let mut is_usable = true;
        let mut charged = Ok(());
        let mut received_values = 0;

        let mut on_answer = |body: &[u8]| {
            let page = StepsPage::decode(body, leaf.timing.steps.count);
            is_usable &= page.is_some();
            let page = page.filter(|_| is_usable && charged.is_ok())?;

            let bytes = page.rows.iter().map(StepSeries::bytes).sum();
            received_values += value_count(&page.rows);
            charged = self
                .meter
                .memory
                .charge(bytes)
                .and_then(|()| self.meter.check_vector_size(received_values))
                .and_then(|()| self.count_samples(page.head.sample_count));
            let next = page.head.next;
            pages.push(page);
            next.map(text_for)
        };
        let asked = peers.ask_standing(
            &text_for(question.page),
            self.store,
            self.meter.deadline(),
            &mut on_answer,
        )?;
        charged?;
        Ok((asked.is_some() && is_usable).then_some(pages))
    }

    /// Selects this store's series. Returns `None` if they cannot be computed apart from those of other stores.
    fn select_own(
        &self,
        question: &StepsQuestion,
        leaf: &LeafReduction,
    ) -> Result<Option<Vec<SelectedPart>>, QueryError> {
        let mut parts =
            self.store.select(&question.matchers, leaf.time_range(), &self.limits.store())?;
        parts.retain(|part| !question.skipped.contains(&owner_of(part)));

        // Pages follow this order. It also makes a sum round alike, whichever broker is asked.
        parts.sort_by_cached_key(owner_of);

        let has_histograms = histogram_among(&question.matchers, &parts).is_some();
        Ok((!has_histograms && all_series_differ(&parts)).then_some(parts))
    }

    fn compute_page(
        &self,
        question: &StepsQuestion,
        leaf: &LeafReduction,
        parts: Vec<SelectedPart>,
    ) -> Result<StepsPage, QueryError> {
        // A host has a part for each set of labels that it has had.
        let firsts = || parts.chunk_by(|a, b| a.source_key() == b.source_key()).map(|all| &all[0]);
        let owners = firsts().map(owner_of).collect();
        let instances =
            firsts().map(|part| part.label(0, "instance").unwrap_or_default().to_owned()).collect();
        let series_count = parts.iter().map(SelectedPart::len).sum();

        let steps = 0..leaf.timing.steps.count;
        let plan = ReadPlan::new(leaf, Tier::Raw, i64::MIN);
        let piece = LeafPiece { leaf: leaf.with_steps(steps.clone()), steps, plan, parts };
        let rows = match &question.grouping {
            None => self.scan_piece(&piece)?,
            Some(PartialAggregation { aggregation, is_without, labels, keeps_name }) => {
                let labels = Labels { labels: labels.clone() };
                let modifier = match is_without {
                    true => Some(LabelModifier::Exclude(labels)),
                    false => (!labels.is_empty()).then_some(LabelModifier::Include(labels)),
                };
                let operation = ScanAggregation {
                    aggregation: *aggregation,
                    modifier: modifier.as_ref(),
                    keeps_name: *keeps_name,
                };
                self.partial_rows(&piece, operation)?
            }
        };
        Ok(StepsPage {
            head: PageHead { owners, instances, series_count, ..PageHead::default() },
            rows,
        })
    }

    /// Returns [`Aggregation::partial_width`] rows for each group.
    fn partial_rows(
        &self,
        piece: &LeafPiece,
        operation: ScanAggregation<'_>,
    ) -> Result<Vector, QueryError> {
        let mut rows = Vector::new();
        for FoldedGroup { labels, fold } in self.fold_piece(piece, operation)? {
            rows.extend(
                fold.into_partial()
                    .into_iter()
                    .map(|values| StepSeries { labels: labels.clone(), values }),
            );
        }
        Ok(rows)
    }

    /// Aggregates the rows that have equal labels, which have to be next to each other. Returns `None` if that needs
    /// the members themselves.
    fn join_groups(
        &self,
        rows: &[StepSeries],
        aggregation: Aggregation,
    ) -> Result<Option<Vector>, QueryError> {
        let mut groups = Vector::new();
        for group in rows.chunk_by(|a, b| a.labels == b.labels) {
            self.meter.spend(value_count(group))?;
            let mut fold = RunningFold::new(aggregation);
            let columns = Vec::from_iter(group.iter().map(|row| row.values.as_slice()));
            columns
                .chunks(aggregation.partial_width())
                .for_each(|partial| fold.add_partial(partial));

            let values = fold.finish();
            if aggregation.may_have_overflowed(&values) {
                return Ok(None);
            }
            groups.push(StepSeries { labels: group[0].labels.clone(), values });
        }
        Ok(Some(groups))
    }

    /// Returns another broker's next page. Returns `None` if it has to fetch samples instead.
    fn page_for_peer(&self, question: &StepsQuestion) -> Option<StepsPage> {
        let leaf = question.leaf(self)?;
        if self.store.has_redis()
            || question
                .grouping
                .as_ref()
                .is_some_and(|grouping| !grouping.aggregation.has_partial_results())
            || !self.store.has_all_from(leaf.time_range().start_ms, BTreeSet::new())
        {
            return None;
        }

        let PagePlace { first_owner, weight_wanted } = question.page;
        let mut parts = self.select_own(question, &leaf).ok()??;
        parts.retain(|part| owner_of(part) >= first_owner);

        let mut sizes = parts.iter().scan(0, |count, part| {
            *count += part.spans().map(|span| series_weight(&leaf, span)).sum::<usize>();
            Some(*count)
        });
        let last_owner =
            sizes.position(|count| count >= weight_wanted).map(|at| owner_of(&parts[at]));
        let part_count =
            parts.partition_point(|part| last_owner.is_none_or(|last| owner_of(part) <= last));
        let next = parts
            .get(part_count)
            .map(|part| PagePlace { first_owner: owner_of(part), weight_wanted });
        parts.truncate(part_count);
        let has_several_owners = parts.first().map(owner_of) != parts.last().map(owner_of);

        match self.compute_page(question, &leaf, parts) {
            Ok(mut page) if self.store.warnings().is_empty() && self.store.notices().is_empty() => {
                page.head = PageHead { next, sample_count: self.samples_scanned(), ..page.head };
                Some(page)
            }
            // The asker waits only briefly for a sign of life, so it is told to ask for less.
            Err(QueryError::Timeout { .. }) if has_several_owners => {
                let next =
                    Some(PagePlace { first_owner, weight_wanted: weight_wanted / SHRINK_FACTOR });
                Some(StepsPage { head: PageHead { next, ..PageHead::default() }, rows: Vec::new() })
            }
            _ => None,
        }
    }
}

/// Answers another broker's question. The answer is empty if it has to fetch samples instead.
pub(crate) fn answer_peer(question: &StepsQuestion, evaluation: Evaluation<'_>) -> Vec<u8> {
    let store = evaluation.store.for_peer(false);
    let evaluation =
        Evaluation { store: &store, peer_selector: None, ..question.adapt(evaluation) };
    let answer = evaluation.page_for_peer(question).map(StepsPage::encode);
    answer.filter(|answer| answer.len() <= ANSWER_BYTES_MAX).unwrap_or_default()
}

/// All brokers have to compute the same.
fn owner_of(part: &SelectedPart) -> u64 {
    let [job, instance] =
        ["job", "instance"].map(|name| part.label(0, name).unwrap_or_default().as_bytes());
    xxh3_64_with_seed(instance, xxh3_64(job))
}

/// Returns the owners that are in more than one page.
fn shared_owners(pages: &[StepsPage]) -> BTreeSet<u64> {
    let mut owners: Vec<u64> = pages.iter().flat_map(|page| &page.head.owners).copied().collect();
    owners.sort_unstable();
    owners.array_windows().filter(|[a, b]| a == b).map(|[owner, _]| *owner).collect()
}

/// Returns a matcher for the instances of these owners.
fn instances_of(pages: &[StepsPage], owners: &BTreeSet<u64>) -> LabelMatcher {
    let all = pages.iter().flat_map(|page| page.head.owners.iter().zip(&page.head.instances));
    let wanted = all.filter(|(owner, _)| owners.contains(owner));
    let patterns: BTreeSet<String> = wanted.map(|(_, instance)| regex::escape(instance)).collect();
    LabelMatcher {
        name: "instance".to_owned(),
        op: MatchOp::Regex,
        value: Vec::from_iter(patterns).join("|"),
    }
}

/// Leaves room for the message around it.
pub(crate) const ANSWER_BYTES_MAX: usize = MESSAGE_BYTES_MAX - (1 << 20);
/// Computing so many takes about as long as starting a thread.
const FEW_SERIES: usize = 16;
const SHARED_ONE_IN: usize = 4;
/// Their names have to fit a regular expression.
const SHARED_OWNERS_MAX: usize = 500;
const SHRINK_FACTOR: usize = 4;
