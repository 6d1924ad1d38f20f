//! Compares two versions of the fleet's configuration: which lines differ, and which hosts that affects.

use strobe_wire::fleet_config::FleetConfig;
use strobe_wire::message::{Hello, HostInfo};

/// The keys whose values differ, each with its old and its new value. `None` means not set.
pub(crate) type Changes = Vec<(String, Option<String>, Option<String>)>;

/// A host, and what would change for it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct AffectedHost {
    pub(crate) hello: Hello,
    pub(crate) connected: bool,
    pub(crate) changes: Changes,
}

/// A line of a diff. Its sign is `-`, `+`, or a space if it is unchanged.
struct DiffLine<'t> {
    sign: char,
    text: &'t str,
}

/// Returns the hosts whose settings would change, sorted by name.
pub(crate) fn affected_hosts(
    before: &FleetConfig,
    after: &FleetConfig,
    hosts: &[HostInfo],
) -> Vec<AffectedHost> {
    let mut all = Vec::new();
    for info in hosts {
        // Effective values are compared, so an edit that another section overrides does not affect the
        // host.
        let changes = changes(&before.of_host(&info.hello), &after.of_host(&info.hello));
        if !changes.is_empty() {
            let (hello, connected) = (info.hello.clone(), info.connected);
            all.push(AffectedHost { hello, connected, changes });
        }
    }

    all.sort_by(|a, b| a.hello.instance.cmp(&b.hello.instance));
    all
}

/// Compares two lists of keys and values.
pub(crate) fn changes(before: &[(String, String)], after: &[(String, String)]) -> Changes {
    let find = |of: &[(String, String)], key: &str| {
        of.iter().find(|(name, _)| name == key).map(|(_, text)| text.clone())
    };

    let mut keys: Vec<&String> = before.iter().chain(after).map(|(key, _)| key).collect();
    keys.sort_unstable();
    keys.dedup();
    let both = keys.into_iter().map(|key| (key.clone(), find(before, key), find(after, key)));
    both.filter(|(_, before, after)| before != after).collect()
}

/// Returns a line-by-line diff, with [`CONTEXT_LINES`] unchanged lines around each change.
pub(crate) fn diff(before: &str, after: &str) -> String {
    let (a, b): (Vec<&str>, Vec<&str>) = (before.lines().collect(), after.lines().collect());

    // The comparison takes quadratic time, so the common beginning and end are set aside first.
    let prefix = a.iter().zip(&b).take_while(|(a, b)| a == b).count();
    let (a_rest, b_rest) = (a.get(prefix..).unwrap_or(&[]), b.get(prefix..).unwrap_or(&[]));
    let suffix = a_rest.iter().rev().zip(b_rest.iter().rev()).take_while(|(a, b)| a == b).count();
    let a_mid = a_rest.get(..a_rest.len() - suffix).unwrap_or(&[]);
    let b_mid = b_rest.get(..b_rest.len() - suffix).unwrap_or(&[]);

    let unchanged = |&text| DiffLine { sign: ' ', text };
    let mut lines: Vec<_> = a.iter().take(prefix).map(unchanged).collect();
    lines.extend(diff_lines(a_mid, b_mid));
    lines.extend(a.iter().skip(a.len() - suffix).map(unchanged));

    let is_near_change = |at: usize| {
        let from = at.saturating_sub(CONTEXT_LINES);
        lines.iter().skip(from).take(at - from + CONTEXT_LINES + 1).any(|line| line.sign != ' ')
    };
    let (mut out, mut skipped) = (String::new(), false);
    for (at, DiffLine { sign, text: line }) in lines.iter().enumerate() {
        if is_near_change(at) {
            if std::mem::take(&mut skipped) {
                out.push_str("  …\n");
            }
            out.push_str(&format!("{sign} {line}\n"));
        } else {
            skipped = true;
        }
    }
    out
}

/// Diffs by the longest common subsequence of lines.
fn diff_lines<'t>(a: &[&'t str], b: &[&'t str]) -> Vec<DiffLine<'t>> {
    // Replacing every line is a correct diff too, and needs no table.
    if CELLS_MAX < a.len().saturating_mul(b.len()) {
        let removed = a.iter().map(|text| DiffLine { sign: '-', text });
        return removed.chain(b.iter().map(|text| DiffLine { sign: '+', text })).collect();
    }

    // Cell (i, j) holds the length of the longest common subsequence of `a[i..]` and `b[j..]`.
    let width = b.len() + 1;
    let mut common = vec![0_u32; (a.len() + 1) * width];
    let cell = |common: &[u32], i: usize, j: usize| common.get(i * width + j).copied().unwrap_or(0);
    for i in (0..a.len()).rev() {
        for j in (0..b.len()).rev() {
            let best = match a.get(i) == b.get(j) {
                true => 1 + cell(&common, i + 1, j + 1),
                false => cell(&common, i + 1, j).max(cell(&common, i, j + 1)),
            };
            if let Some(place) = common.get_mut(i * width + j) {
                *place = best;
            }
        }
    }

    // Each step keeps the longer subsequence within reach. On a tie, removals come before additions.
    let (mut i, mut j, mut out) = (0, 0, Vec::new());
    loop {
        match (a.get(i), b.get(j)) {
            (Some(old), Some(new)) if old == new => {
                out.push(DiffLine { sign: ' ', text: old });
                (i, j) = (i + 1, j + 1);
            }
            (Some(old), new)
                if new.is_none() || cell(&common, i, j + 1) <= cell(&common, i + 1, j) =>
            {
                out.push(DiffLine { sign: '-', text: old });
                i += 1;
            }
            (_, Some(new)) => {
                out.push(DiffLine { sign: '+', text: new });
                j += 1;
            }
            _ => return out,
        }
    }
}

const CONTEXT_LINES: usize = 2;
const CELLS_MAX: usize = 1 << 22;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_differs_is_told() {
        let before = "a\nb\nc\nd\ne\nf\ng\nh";
        assert_eq!(diff(before, before), "");
        assert_eq!(
            diff(before, "a\nb\nc\nD\ne\nf\ng\nh"),
            "  b\n  c\n- d\n+ D\n  e\n  f\n".replacen("  b", "  …\n  b", 1)
        );
        assert_eq!(diff("", "x\ny"), "+ x\n+ y\n");
        assert_eq!(diff("x\ny", ""), "- x\n- y\n");
        assert_eq!(diff("a\nx\nb\ny", "a\nb\nz\ny"), "  a\n- x\n  b\n+ z\n  y\n");
        let many: String = (0..5_000).map(|n| format!("{n}\n")).collect();
        assert_eq!(diff(&many, &many.replace('1', "one")).lines().next(), Some("  0"));
    }

    #[test]
    fn whom_a_change_concerns() {
        let read = |text| FleetConfig::read(text).unwrap();
        let before = read("[agent]\ninterval = \"1s\"");
        let after = read("[agent]\ninterval = \"1s\"\n[host.web.agent]\nscores = false");
        let host = |instance: &str| HostInfo {
            hello: Hello { instance: instance.to_owned(), ..Hello::default() },
            ..HostInfo::default()
        };
        let found = affected_hosts(&before, &after, &[host("db"), host("web")]);
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].hello.instance, "web");
        let wanted = ("agent.scores".to_owned(), None, Some("false".to_owned()));
        assert_eq!(found[0].changes, [wanted]);
    }
}
