//! The notes by which a peer says that a level does not reach back far enough there.
//!
//! The broker that asked turns them into its own horizon, so every broker plans the query alike. They are
//! sentences because a broker of an older version shows them as warnings. Their wording must not change.

use crate::compact::horizon::RetentionHorizon;

/// Returns the note that raw samples are complete only from `from_ms` on.
pub(super) fn raw_note(from_ms: i64) -> String {
    format!("{BEGINNING}{}{RAW_ENDING}", from_ms / 1000)
}

/// Returns the note that minutes are complete only from `from_ms` on.
pub(super) fn minutes_note(from_ms: i64) -> String {
    format!("{BEGINNING}{}{MINUTES_ENDING}", from_ms / 1000)
}

/// Returns the horizon that a note states, or `None` if it is about something else.
pub(super) fn parse(note: &str) -> Option<RetentionHorizon> {
    // A horizon is the millisecond after a rollup's row.
    let time_before = |ending: &str| {
        let seconds: i64 = note.strip_prefix(BEGINNING)?.strip_suffix(ending)?.parse().ok()?;
        seconds.checked_mul(1000)?.checked_add(1)
    };

    if let Some(raw_ms) = time_before(RAW_ENDING) {
        return Some(RetentionHorizon { raw_ms, minutes_ms: i64::MIN });
    }

    time_before(MINUTES_ENDING).map(|minutes_ms| RetentionHorizon { raw_ms: i64::MIN, minutes_ms })
}

const BEGINNING: &str = "samples before ";
const RAW_ENDING: &str = " s are kept as rollups there, which cannot answer this";
const MINUTES_ENDING: &str = " s are kept only as rollups of hours there";
