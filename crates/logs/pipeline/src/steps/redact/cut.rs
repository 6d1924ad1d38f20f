//! Finds the beginning of a secret at the end of a line that was cut, or whose writer has paused.
//!
//! A preset recognises only a whole secret. So the text is continued in the ways that would complete one, and the
//! preset is asked again. An operator's pattern cannot be completed.

use super::rules::SecretRule;
use std::ops::Range;

/// Returns the place of what may be the beginning of a secret. It ends where the text does.
pub(super) fn find_cut_secret(rule: &SecretRule, text: &[u8]) -> Option<Range<usize>> {
    let searched_bytes =
        if matches!(rule, SecretRule::Tokens(_)) { TOKEN_BYTES_MAX } else { OTHER_BYTES_MAX };
    let (before, end) = text.split_at(text.len().saturating_sub(searched_bytes));
    let known_bytes_min = if matches!(rule, SecretRule::Cards) { CARD_BYTES_MIN } else { 1 };

    let start_with = |ending: &String| {
        let hits = rule.find(&[end, ending.as_bytes()].concat());
        let crossing = hits.into_iter().find(|hit| hit.end >= end.len())?;
        (crossing.start + known_bytes_min <= end.len()).then_some(crossing.start)
    };
    let start = endings(rule).iter().filter_map(start_with).min()?;
    Some(before.len() + start..text.len())
}

fn endings(rule: &SecretRule) -> Vec<String> {
    match rule {
        SecretRule::Emails => vec!["x.org".to_owned()],
        // Keys of a fixed length, keys of a minimum length or a JWT, and a password in a URL.
        SecretRule::Tokens(_) => (1..=12)
            .map(|count| "A".repeat(count))
            .chain([format!("{}.AA.A", "A".repeat(32)), "x@".to_owned()])
            .collect(),
        // One of ten last digits passes Luhn's check.
        SecretRule::Cards => (1..=12_usize)
            .flat_map(|width| (0..10).map(move |digit| format!("{digit:0width$}")))
            .collect(),
        SecretRule::Fields(_) | SecretRule::Pattern(_) => Vec::new(),
    }
}

/// A JWT may be this long before its second dot.
const TOKEN_BYTES_MAX: usize = 4 << 10;
const OTHER_BYTES_MAX: usize = 512;
/// The first six digits only name the issuer, and shorter numbers are common.
const CARD_BYTES_MIN: usize = 7;
