//! How many seeds a long search tries.

/// Returns `few` in `make test`, and `all` in `make release-check`, which sets `STROBE_ALL_SEEDS`.
#[must_use]
pub fn few_or_all<T>(few: T, all: T) -> T {
    if std::env::var_os("STROBE_ALL_SEEDS").is_some() { all } else { few }
}
