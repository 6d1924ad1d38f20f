//! Says which workload a cgroup belongs to, and names that. Paths begin with a slash.

use super::metrics::SubjectLabel;
use crate::collectors::common::Guest;
use crate::collectors::container::names::{GuestNames, NameLookup};
use std::path::Path;

/// The labels of a workload.
#[derive(Debug)]
pub(super) struct WorkloadLabels {
    pub(super) labels: Vec<SubjectLabel>,
    /// False if the runtime's files were not found.
    pub(super) are_complete: bool,
}

/// Returns the path of the workload that a cgroup is part of.
pub(super) fn workload_of(path: &str) -> &str {
    let ends = path.match_indices('/').map(|(at, _)| at).skip(1).chain([path.len()]);
    let mut ancestors = ends.filter_map(|end| path.get(..end));

    // A user's sessions come and go, so the user's slice stands for them.
    let is_unit = |path: &&str| {
        path.ends_with(".service")
            || path.ends_with(".scope")
            || path.starts_with("/user.slice/user-")
    };
    let container = ancestors.clone().find(|path| guest_at(path).is_some());
    container
        .or_else(|| ancestors.clone().find(is_unit))
        .or_else(|| ancestors.nth(1))
        .unwrap_or(path)
}

/// Returns the labels that the `container` collector would give it.
pub(super) fn labels_of(path: &str, lookup: &mut NameLookup<'_>) -> WorkloadLabels {
    let found = guest_at(path).map(|guest| lookup.find(path.trim_start_matches('/'), &guest));
    let are_complete = found.as_ref().is_none_or(|found| found.source.is_found());
    let plain_name = match path {
        OTHER_WORKLOADS => "(other)",
        "/" => "(host)",
        _ => path.rsplit('/').next().unwrap_or(path),
    };

    let names = found.map_or_else(|| GuestNames::named(plain_name), |found| found.names);
    let labels = vec![
        SubjectLabel::new("id", path),
        SubjectLabel::new("name", &names.name),
        SubjectLabel::new("image", &names.image),
        SubjectLabel::new("namespace", &names.namespace),
        SubjectLabel::new("pod", &names.pod),
        SubjectLabel::new("container", &names.container),
    ];
    WorkloadLabels { labels, are_complete }
}

/// Returns whether the cgroup exists in a hierarchy that the probes use.
pub(super) fn exists(sysfs: &Path, path: &str) -> bool {
    ["", "/cpu", "/blkio", "/unified"]
        .iter()
        .any(|mount| sysfs.join(format!("fs/cgroup{mount}{path}")).exists())
}

fn guest_at(path: &str) -> Option<Guest> {
    Guest::of(path.trim_start_matches('/')).filter(|guest| !matches!(guest, Guest::Pod(_)))
}

/// In place of a path, for all that have no room, or have ended before they mattered.
pub(super) const OTHER_WORKLOADS: &str = "";
