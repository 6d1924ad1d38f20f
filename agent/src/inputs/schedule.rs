//! When periodic inputs are due.

/// Returns the next time on a periodic schedule. Missed times are skipped.
pub(crate) fn next_due_ns(due_ns: u64, every_ms: u64, now_ns: u64) -> u64 {
    let every_ns = every_ms.saturating_mul(1_000_000).max(1);
    let missed = now_ns.saturating_sub(due_ns) / every_ns;
    due_ns.saturating_add(every_ns.saturating_mul(missed + 1))
}

/// Returns when a target or command is first due. The offset comes from its name, so those with the same
/// interval are spread out, and in the same way after every start.
pub(crate) fn first_due_ns(name: &str, every_ms: u64, now_ns: u64) -> u64 {
    let hash = name.bytes().fold(17_u64, |hash, byte| hash.wrapping_mul(31) + u64::from(byte));
    now_ns + hash % every_ms.clamp(1, SPREAD_MS) * 1_000_000
}

const SPREAD_MS: u64 = 1_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_missed_is_not_made_up_for() {
        let second = 1_000_000_000;
        assert_eq!(next_due_ns(5 * second, 1_000, 5 * second), 6 * second);
        assert_eq!(next_due_ns(5 * second, 1_000, 9 * second + 1), 10 * second);
        assert_eq!(next_due_ns(5 * second, 1_000, 2 * second), 6 * second, "early is no reason");
        let first = first_due_ns("node", 15_000, 7);
        assert!((7..7 + SPREAD_MS * 1_000_000).contains(&first));
    }
}
