//! Recognises a pattern that only lists values, as a dashboard's "All" does. A set matches those at any number.

use foldhash::HashSet;

/// Returns the values of `a|b\.c` or `(a|b\.c)`, or `None` if the pattern has anything else.
pub(super) fn literal_set(pattern: &str) -> Option<HashSet<String>> {
    let pattern = pattern.strip_prefix('^').unwrap_or(pattern);
    let pattern = pattern.strip_suffix('$').unwrap_or(pattern);
    let group = pattern.strip_prefix("(?:").or_else(|| pattern.strip_prefix('('));
    let mut letters = group.and_then(|rest| rest.strip_suffix(')')).unwrap_or(pattern).chars();

    let mut values = HashSet::default();
    let mut value = String::new();
    while let Some(letter) = letters.next() {
        match letter {
            '|' => _ = values.insert(std::mem::take(&mut value)),
            '\\' => value
                .push(letters.next().filter(|it| SPECIAL.contains(*it) || r"\|/-".contains(*it))?),
            _ if SPECIAL.contains(letter) => return None,
            _ => value.push(letter),
        }
    }
    values.insert(value);
    Some(values)
}

const SPECIAL: &str = ".+*?()[]{}^$";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile_pattern;

    #[test]
    fn every_short_list_matches_as_its_regular_expression_does() {
        let parts = ["", "a", "|", "\\", "(", "(?:", ")", "^", "$", ".", "-"];
        let extend = |all: Vec<String>, _| {
            all.iter().flat_map(|text| parts.map(|part| format!("{text}{part}"))).collect()
        };
        let patterns: HashSet<String> =
            (0..5).fold(vec![String::new()], extend).into_iter().collect();
        let others: Vec<String> = (0..2).fold(vec![String::new()], extend);

        let mut lists = 0;
        for (pattern, set) in patterns.iter().filter_map(|it| Some((it, literal_set(it)?))) {
            let regex = compile_pattern(pattern).unwrap();
            assert!(
                others.iter().chain(&set).all(|it| regex.is_match(it) == set.contains(it)),
                "{pattern}"
            );
            lists += 1;
        }
        assert!(lists > 1000);
    }
}
