//! How fresh a host's data is: one rule for the broker's answers and the dashboard's colours.

use crate::message::HostInfo;

/// How fresh a host's data is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum HostFreshness {
    /// Heard from within three intervals or five seconds, whichever is longer.
    Fresh,
    /// Silent for longer, not yet lost.
    Late,
    /// Silent for ten intervals and for a minute.
    Lost,
}

impl HostFreshness {
    /// Every state, best first.
    pub const ALL: [Self; 3] = [Self::Fresh, Self::Late, Self::Lost];

    /// Classifies a host by how long it has been silent at `now_ms`.
    #[must_use]
    pub fn of(info: &HostInfo, now_ms: i64) -> Self {
        let interval_ms = i64::try_from(info.hello.interval_ms).unwrap_or(i64::MAX);

        // `last_seen_ms` is by the broker's clock, so a wrong clock on the host has no effect here.
        let age_ms = now_ms.saturating_sub(info.last_seen_ms);
        if age_ms <= interval_ms.saturating_mul(3).max(FRESH_MS) {
            Self::Fresh
        } else if age_ms <= interval_ms.saturating_mul(10).max(LATE_MS) {
            Self::Late
        } else {
            Self::Lost
        }
    }

    /// Returns the name used in JSON and labels.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Fresh => "fresh",
            Self::Late => "late",
            Self::Lost => "lost",
        }
    }
}

/// A brief network hiccup should not make a host late, however short its interval.
const FRESH_MS: i64 = 5_000;
const LATE_MS: i64 = 60_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn health_follows_the_interval() {
        let mut info = HostInfo { last_seen_ms: 0, ..HostInfo::default() };
        for (interval_ms, age_ms, wanted) in [
            (100, 5_000, HostFreshness::Fresh),
            (1_000, 5_000, HostFreshness::Fresh),
            (1_000, 5_001, HostFreshness::Late),
            (1_000, 60_000, HostFreshness::Late),
            (1_000, 60_001, HostFreshness::Lost),
            (60_000, 180_000, HostFreshness::Fresh),
            (60_000, 600_000, HostFreshness::Late),
            (60_000, 600_001, HostFreshness::Lost),
            (u64::MAX, i64::MAX, HostFreshness::Fresh),
        ] {
            info.hello.interval_ms = interval_ms;
            assert_eq!(HostFreshness::of(&info, age_ms), wanted, "{interval_ms} {age_ms}");
        }
    }
}
