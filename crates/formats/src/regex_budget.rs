//! Bounds the memory of the regular expressions that users give Strobe to keep.
//!
//! A few bytes such as `\pL{60}` compile to megabytes. So whoever keeps patterns first adds up their
//! [estimates](estimated_bytes) in [`PatternCosts`], which compiles nothing, and refuses what exceeds its budget.
//! Equal patterns then [share](compile_shared) one program, and so count once.

use crate::go_regex;
use regex::{Regex, RegexBuilder};
use regex_syntax::hir::{Class, Hir, HirKind};
use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, Weak};
use strobe_wire::sync::lock;

/// The estimated memory of some patterns in Go's syntax.
#[derive(Clone, Debug, Default)]
pub struct PatternCosts {
    by_pattern: HashMap<String, usize>,
}

/// The programs in use, by their size limit and their source.
#[derive(Default)]
struct ProgramTable {
    programs: HashMap<(usize, String), Weak<Regex>>,
    /// The length at which the entries of dropped programs are removed.
    sweep_length: usize,
}

impl PatternCosts {
    /// Counts a pattern, unless it is counted already.
    pub fn add(&mut self, pattern: &str) {
        if !self.by_pattern.contains_key(pattern) {
            self.by_pattern.insert(pattern.to_owned(), estimated_bytes(pattern));
        }
    }

    /// Counts the patterns of `other` too.
    pub fn merge(&mut self, other: &Self) {
        self.by_pattern.extend(other.by_pattern.clone());
    }

    /// Returns the sum over all distinct patterns.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.by_pattern.values().copied().fold(0, usize::saturating_add)
    }

    /// Returns a sentence for the user if the patterns of `holder` take more than `bytes_max`.
    #[must_use]
    pub fn excess(&self, holder: &str, bytes_max: usize) -> Option<String> {
        describe_excess(holder, self.bytes(), bytes_max)
    }
}

/// Like [`PatternCosts::excess`], for a sum that the caller has made.
#[must_use]
pub fn describe_excess(holder: &str, bytes: usize, bytes_max: usize) -> Option<String> {
    let mebibytes = |bytes: usize| bytes as f64 / f64::from(1 << 20);
    (bytes > bytes_max).then(|| {
        format!(
            "the regular expressions of {holder} would take {:.1} MiB, and the limit is {:.1} MiB; \
             use fewer, or smaller repetition counts and classes",
            mebibytes(bytes),
            mebibytes(bytes_max),
        )
    })
}

/// Returns about how much memory a pattern in Go's syntax takes in use. An invalid one takes none.
#[must_use]
pub fn estimated_bytes(pattern: &str) -> usize {
    // Users of a pattern put it in a group, which makes one such as `a)(b` valid.
    let source =
        go_regex::translate(pattern).or_else(|_| go_regex::translate(&format!("(?:{pattern})")));
    let hir = source.ok().and_then(|source| regex_syntax::parse(&format!("(?:{source})")).ok());

    // The library builds one automaton to search forwards, and one to search backwards.
    hir.map_or(0, |hir| automaton_bytes(&hir).saturating_mul(2).saturating_add(FIXED_BYTES))
}

/// Checks the syntax of a pattern that has been translated, without compiling it.
///
/// # Errors
/// The library's reason, without the lines that show the pattern.
pub fn check_syntax(source: &str) -> Result<(), String> {
    regex_syntax::parse(source).map(drop).map_err(|why| last_line(&why.to_string()))
}

/// Compiles a pattern that has been translated, unless an equal one is in use.
///
/// # Errors
/// It is invalid, or one of its automata exceeds `size_limit`.
pub fn compile_shared(source: &str, size_limit: usize) -> Result<Arc<Regex>, regex::Error> {
    let key = (size_limit, source.to_owned());
    if let Some(known) = lock(&PROGRAMS).programs.get(&key).and_then(Weak::upgrade) {
        return Ok(known);
    }

    // A search builds states on demand and keeps them, by default up to 2 MiB for the smallest pattern.
    let own_bytes = regex_syntax::parse(source).map_or(0, |hir| automaton_bytes(&hir));
    let cache_bytes = own_bytes.saturating_mul(4).saturating_add(CACHE_BYTES_MIN);
    let mut builder = RegexBuilder::new(source);
    builder.size_limit(size_limit).dfa_size_limit(cache_bytes.min(CACHE_BYTES_MAX));
    let regex = Arc::new(builder.build()?);

    let mut table = lock(&PROGRAMS);
    if table.programs.len() >= table.sweep_length {
        table.programs.retain(|_, program| program.strong_count() > 0);
        table.sweep_length = 2 * table.programs.len() + SWEEP_LENGTH_MIN;
    }
    table.programs.insert(key, Arc::downgrade(&regex));
    Ok(regex)
}

/// Returns the reason of one of the library's errors. The lines before it show a translation, which nobody wrote.
#[must_use]
pub fn last_line(error: &str) -> String {
    error.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
}

/// The parser limits how deeply a pattern nests, and so this recursion.
fn automaton_bytes(hir: &Hir) -> usize {
    let own = match hir.kind() {
        HirKind::Empty | HirKind::Look(_) => 0,
        HirKind::Literal(literal) => literal.0.len() * STATE_BYTES,
        HirKind::Class(Class::Bytes(class)) => class.ranges().len() * TRANSITION_BYTES,
        HirKind::Class(Class::Unicode(class)) if class.is_ascii() => {
            class.ranges().len() * TRANSITION_BYTES
        }
        // Each range of characters becomes sequences of byte ranges, and the widest ones become many.
        HirKind::Class(Class::Unicode(class)) => {
            class.ranges().len() * 3 * STATE_BYTES + 24 * STATE_BYTES
        }
        HirKind::Capture(group) => automaton_bytes(&group.sub) + STATE_BYTES,
        HirKind::Repetition(repetition) => {
            let copies = repetition.max.unwrap_or(repetition.min).max(1);
            let copy_bytes = automaton_bytes(&repetition.sub).saturating_add(STATE_BYTES);
            copy_bytes.saturating_mul(copies as usize)
        }
        HirKind::Concat(parts) | HirKind::Alternation(parts) => {
            parts.iter().map(automaton_bytes).fold(0, usize::saturating_add)
        }
    };
    own.min(usize::MAX / 2) + STATE_BYTES
}

static PROGRAMS: LazyLock<Mutex<ProgramTable>> = LazyLock::new(Mutex::default);

/// The sizes in regex-automata 0.4.
const STATE_BYTES: usize = 24;
const TRANSITION_BYTES: usize = 8;
/// The library's tables for any pattern, and the states that usual searches add.
const FIXED_BYTES: usize = 8 << 10;
const CACHE_BYTES_MIN: usize = 64 << 10;
const CACHE_BYTES_MAX: usize = 2 << 20;
const SWEEP_LENGTH_MIN: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    /// The library reports no size, but refuses a pattern whose automaton exceeds a limit.
    #[test]
    fn the_estimate_is_at_least_the_size_of_an_automaton_and_not_far_above() {
        let hosts = Vec::from_iter((0..1000).map(|host| format!("w{host}.example"))).join("|");
        let patterns = [
            r"\pL{60}0",
            ".{500}",
            "[^a]{300}",
            "(?i)[a-zé]{900}",
            "(a{30}b){30}",
            r"\w{999}",
            &hosts,
        ];
        for pattern in patterns {
            let source = go_regex::translate(pattern).unwrap();
            let fits = |limit| RegexBuilder::new(&source).size_limit(limit).build().is_ok();
            assert!(fits(estimated_bytes(pattern)), "{pattern:.20}");
            assert!(!fits(estimated_bytes(pattern) / 16), "{pattern:.20}");
        }
    }

    #[test]
    fn nested_repetitions_are_priced_without_being_built() {
        let pattern = "(".repeat(20) + r"\pL" + &"){1000}".repeat(20);
        assert!(estimated_bytes(&pattern) > 1 << 30);
        assert!(estimated_bytes(r"a)(\pL{60}") > 1 << 20);
    }

    #[test]
    fn equal_patterns_share_a_program_and_count_once() {
        let first = compile_shared("^shared.*$", 1 << 20).unwrap();
        assert!(Arc::ptr_eq(&first, &compile_shared("^shared.*$", 1 << 20).unwrap()));
        assert_eq!(Arc::strong_count(&first), 1, "the table keeps nothing alive");

        let mut costs = PatternCosts::default();
        costs.add("a.*");
        costs.merge(&costs.clone());
        costs.add("a.*");
        assert_eq!(costs.bytes(), estimated_bytes("a.*"));
    }
}
