//! Assigns patterns to the lines of one service as they arrive, and notices new ones.
//!
//! The first line of a shape decides its pattern, with the evidence of the shapes before it, and the shape keeps that
//! pattern. So the first few values of a variable that is a plain word have patterns of their own.
//!
//! A pattern is *new* if the learning period is over and it is unlike all known ones ([`novelty`]). Only
//! [`NEW_PER_MINUTE_MAX`] problems and as many other patterns are reported a minute. The rest are counted, and judged
//! at a later line of theirs.
//!
//! A full miner forgets a quarter of its shapes: first those that came in such a flood and those whose pattern has
//! another shape, then those that were not seen for the longest time.

mod novelty;
mod saved;

use crate::id::PatternId;
use crate::shape::LineShape;
use crate::slots::{ROUNDS_MAX, SlotTable};
use crate::writer::{contract, expand};
use foldhash::{HashMap, HashSet};
use novelty::{PatternWords, TraceTracker};
use std::cmp::Reverse;

pub use saved::MinerLoadError;

/// The limits of a [`PatternMiner`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MinerConfig {
    /// How many shapes are remembered. A typical one takes under 1 KiB, and none more than 6 KiB.
    pub shapes_max: usize,
    /// For how long after its first line a miner reports nothing as new.
    pub learning_ms: u64,
}

/// What a miner says about a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Observation {
    pub id: PatternId,
    /// Whether the line comes from a statement that the miner has not seen before.
    pub is_novel: bool,
    /// Whether a novel pattern is to be reported: after the learning period, within the rate limit, and once.
    pub is_new: bool,
    /// Whether the line is new and [a problem](LineShape::is_problem).
    pub is_problem: bool,
}

/// What a miner holds, and what it has dropped since it was created or loaded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MinerStats {
    pub shape_count: usize,
    pub pattern_count: usize,
    /// Shapes that were forgotten to make room.
    pub evicted_shapes: u64,
    /// Patterns that were new, but came when too many others were.
    pub suppressed_new: u64,
}

/// The patterns of one service, in bounded memory.
#[derive(Debug)]
pub struct PatternMiner {
    config: MinerConfig,
    first_line_ms: Option<u64>,
    /// By the hash of the shape.
    shapes: HashMap<u64, KnownShape>,
    patterns: HashMap<PatternId, KnownPattern>,
    slots: SlotTable,
    budget: MinuteBudget,
    trace: TraceTracker,
    stats: MinerStats,
}

#[derive(Debug)]
struct KnownShape {
    text: Box<str>,
    pattern: PatternId,
    last_line_ms: u64,
    /// Whether it is still to be decided if its pattern is new.
    is_deferred: bool,
}

#[derive(Debug)]
struct KnownPattern {
    text: Box<str>,
    /// `None` while all its shapes are deferred.
    words: Option<PatternWords>,
}

/// The number of new patterns in the current minute.
#[derive(Debug, Default)]
struct MinuteBudget {
    minute: u64,
    problem_count: usize,
    other_count: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ShapeOrigin {
    Line,
    Peer,
}

impl Observation {
    fn known(id: PatternId) -> Self {
        Self { id, is_novel: false, is_new: false, is_problem: false }
    }
}

impl MinerConfig {
    /// Suits one service.
    pub const STANDARD: Self = Self { shapes_max: 4096, learning_ms: 10 * 60_000 };
}

impl PatternMiner {
    /// Returns a miner that knows nothing. It allocates as it learns.
    pub fn new(config: MinerConfig) -> Self {
        Self {
            config,
            first_line_ms: None,
            shapes: HashMap::default(),
            patterns: HashMap::default(),
            slots: SlotTable::default(),
            budget: MinuteBudget::default(),
            trace: TraceTracker::default(),
            stats: MinerStats::default(),
        }
    }

    /// Learns from a line, and returns its pattern.
    pub fn observe(&mut self, text: &[u8], now_ms: u64) -> Observation {
        self.observe_shape(&LineShape::of(text), now_ms)
    }

    /// Does the same as [`Self::observe`] for a line that is already masked.
    pub fn observe_shape(&mut self, shape: &LineShape, now_ms: u64) -> Observation {
        self.take(shape, now_ms, ShapeOrigin::Line)
    }

    /// Learns a shape or a pattern that is known elsewhere, such as on another broker. It is never new.
    pub fn learn_shape(&mut self, shape: &LineShape, now_ms: u64) -> Observation {
        self.take(shape, now_ms, ShapeOrigin::Peer)
    }

    /// Returns the texts of the known patterns, in no order.
    pub fn patterns(&self) -> impl Iterator<Item = &str> {
        self.patterns.values().map(|pattern| &*pattern.text)
    }

    /// Returns the text of a pattern, unless all its shapes were evicted.
    pub fn pattern(&self, id: PatternId) -> Option<&str> {
        self.patterns.get(&id).map(|pattern| &*pattern.text)
    }

    /// Whether the learning period is still going on.
    pub fn is_learning(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.first_line_ms.unwrap_or(now_ms)) < self.config.learning_ms
    }

    /// Lets the learning period begin no later than `started_ms`, such as when another broker's did.
    pub fn backdate(&mut self, started_ms: u64) {
        self.first_line_ms = Some(self.first_line_ms.map_or(started_ms, |ms| ms.min(started_ms)));
    }

    /// Returns the miner's counters.
    pub fn stats(&self) -> MinerStats {
        MinerStats {
            shape_count: self.shapes.len(),
            pattern_count: self.patterns.len(),
            ..self.stats
        }
    }

    /// Estimates the heap memory in use. This takes time linear in the number of shapes.
    pub fn memory_bytes(&self) -> usize {
        let shape_texts: usize = self.shapes.values().map(|shape| shape.text.len()).sum();
        let pattern_bytes = |it: &KnownPattern| {
            it.text.len() + it.words.as_ref().map_or(0, PatternWords::memory_bytes)
        };
        shape_texts
            + self.patterns.values().map(pattern_bytes).sum::<usize>()
            + self.shapes.capacity() * (size_of::<KnownShape>() + 9)
            + self.patterns.capacity() * (size_of::<KnownPattern>() + 9)
            + self.slots.memory_bytes()
    }

    fn take(&mut self, shape: &LineShape, now_ms: u64, origin: ShapeOrigin) -> Observation {
        let is_in_trace = origin == ShapeOrigin::Line && self.trace.is_inside(shape);
        let known = self.shapes.get_mut(&shape.hash64());
        let is_first_line = known.is_none();
        let id = match known {
            Some(known) => {
                known.last_line_ms = known.last_line_ms.max(now_ms);
                if !known.is_deferred {
                    return Observation::known(known.pattern);
                }
                known.pattern
            }
            None => self.learn(shape, now_ms),
        };

        let may_be_new = origin == ShapeOrigin::Line && !self.is_learning(now_ms);
        let is_problem = shape.is_problem();
        let is_deferred =
            may_be_new && *self.budget.count(is_problem, now_ms) >= NEW_PER_MINUTE_MAX;
        if is_deferred && !is_first_line {
            return Observation::known(id);
        }
        let words = self.unjudged_words(id);
        let is_novel = !is_in_trace && words.as_ref().is_some_and(|words| self.is_novel(words));
        if is_deferred && is_novel {
            self.stats.suppressed_new += 1;
            return Observation { is_novel, ..Observation::known(id) };
        }

        self.shapes.entry(shape.hash64()).and_modify(|known| known.is_deferred = false);
        if words.is_some() {
            self.patterns.entry(id).and_modify(|pattern| pattern.words = words);
        }
        let is_new = is_novel && may_be_new;
        *self.budget.count(is_problem, now_ms) += usize::from(is_new);
        Observation { id, is_novel, is_new, is_problem: is_new && is_problem }
    }

    /// Chooses the pattern of a new shape, and remembers both.
    fn learn(&mut self, shape: &LineShape, now_ms: u64) -> PatternId {
        self.first_line_ms.get_or_insert(now_ms);
        if self.shapes.len() >= self.config.shapes_max {
            self.evict(self.config.shapes_max * 3 / 4);
        }

        let mut compact = contract(shape.text());
        self.slots.add(&compact);
        for _ in 0..ROUNDS_MAX {
            let Some(general) = self.slots.generalize(&compact) else { break };
            compact = general;
        }
        self.slots.add(&compact);

        let text = expand(&compact);
        let id = PatternId::of(&text);
        self.patterns.entry(id).or_insert_with(|| KnownPattern { text: text.into(), words: None });
        let known = KnownShape {
            text: shape.text().into(),
            pattern: id,
            last_line_ms: now_ms,
            is_deferred: true,
        };
        self.shapes.insert(shape.hash64(), known);
        id
    }

    /// Returns the words of a pattern that has not been judged yet.
    fn unjudged_words(&self, id: PatternId) -> Option<PatternWords> {
        let pattern = self.patterns.get(&id).filter(|pattern| pattern.words.is_none())?;
        Some(PatternWords::of(&pattern.text))
    }

    fn is_novel(&self, words: &PatternWords) -> bool {
        let mut known = self.patterns.values().filter_map(|pattern| pattern.words.as_ref());
        !words.is_empty() && !known.any(|known| words.is_variant_of(known))
    }

    /// Keeps the `count` shapes that are most worth it.
    fn evict(&mut self, count: usize) {
        let mut by_age: Vec<_> = self.shapes.iter().collect();
        by_age.sort_unstable_by_key(|(hash, shape)| (Reverse(shape.last_line_ms), **hash));
        let mut represented = HashSet::default();
        let mut ranked: Vec<_> = by_age
            .into_iter()
            .map(|(hash, shape)| (shape.is_deferred || !represented.insert(shape.pattern), *hash))
            .collect();
        ranked.sort_by_key(|(is_expendable, _)| *is_expendable);

        for (_, hash) in ranked.iter().skip(count) {
            self.shapes.remove(hash);
            self.stats.evicted_shapes += 1;
        }
        let used: HashSet<_> = self.shapes.values().map(|shape| shape.pattern).collect();
        self.patterns.retain(|id, _| used.contains(id));
        self.rebuild_slots();
    }

    fn rebuild_slots(&mut self) {
        self.slots = SlotTable::default();
        let shapes = self.shapes.values().map(|shape| &shape.text);
        for text in shapes.chain(self.patterns.values().map(|pattern| &pattern.text)) {
            self.slots.add(&contract(text));
        }
    }
}

impl MinuteBudget {
    fn count(&mut self, is_problem: bool, now_ms: u64) -> &mut usize {
        let minute = now_ms / 60_000;
        if minute != self.minute {
            *self = Self { minute, ..Self::default() };
        }
        if is_problem { &mut self.problem_count } else { &mut self.other_count }
    }
}

const NEW_PER_MINUTE_MAX: usize = 60;
