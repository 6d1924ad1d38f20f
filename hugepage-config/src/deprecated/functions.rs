//! Released functions, each in terms of the one that is to be used instead.

use crate::plan::{AppliedStep, SetupPlan, SetupReport};
use std::io;
use std::path::{Path, PathBuf};

/// The same as `SetupPlan::apply`, with a tuple for the struct.
#[deprecated = "use `SetupPlan::apply`"]
pub fn apply(
    plan: &SetupPlan,
    root: &Path,
) -> (Vec<AppliedStep>, Result<(), (PathBuf, io::Error)>) {
    let SetupReport { applied, failure } = plan.apply(root);
    (applied, failure.map_or(Ok(()), |step| Err((step.path, step.why))))
}
