//! Why the dispatcher refuses an input.

/// A refusal, with a sentence for the user. Nothing has changed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DispatchError {
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    NotFound(String),
    /// A limit is reached. The same input may be accepted later.
    #[error("{0}")]
    Full(String),
}

/// Refuses an input as invalid unless a condition holds.
pub(super) fn require(holds: bool, otherwise: &str) -> Result<(), DispatchError> {
    if holds { Ok(()) } else { Err(DispatchError::Invalid(otherwise.to_owned())) }
}

/// Refuses times so far away that sums of them could overflow.
pub(super) fn require_times(times_ms: impl IntoIterator<Item = i64>) -> Result<(), DispatchError> {
    let mut times_ms = times_ms.into_iter();
    require(
        times_ms.all(|ms| ms.unsigned_abs() <= YEAR_10000_MS),
        "time out of range; the maximum year is 9999",
    )
}

const YEAR_10000_MS: u64 = 253_402_300_800_000;
