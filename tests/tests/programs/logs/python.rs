//! The Python that `scripts/setup test` prepares, with DuckDB and OpenTelemetry's SDK.

use std::path::PathBuf;
use std::process::Command;

pub(crate) fn python() -> Command {
    let home_cache = || PathBuf::from(std::env::var_os("HOME").unwrap()).join(".cache");
    let cache = std::env::var_os("XDG_CACHE_HOME").map_or_else(home_cache, PathBuf::from);
    let program = cache.join("strobe/python/bin/python");
    assert!(program.exists(), "{} is missing; run scripts/setup test", program.display());
    Command::new(program)
}
