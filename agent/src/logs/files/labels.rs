//! The labels that a file's path gives its stream.

#![deny(clippy::indexing_slicing)]

use super::names::LogFileName;
use crate::container_names::{
    ContainerName, is_container_id, parse_container_link, parse_pod_directory, short_id,
};
use std::path::Path;
use strobe_wire::limits::LABEL_VALUE_BYTES_MAX;
use strobe_wire::logs::LogLabel;

/// Returns a stream's labels. `configured` ones replace those from the path.
pub(super) fn stream_labels(
    filename: &Path,
    docker_name: Option<&str>,
    configured: &[LogLabel],
) -> Vec<LogLabel> {
    let text = filename.to_string_lossy();
    let text = text.get(..text.floor_char_boundary(LABEL_VALUE_BYTES_MAX)).unwrap_or_default();
    let names: Vec<&str> = text.split('/').collect();

    let mut labels = vec![LogLabel::new("filename", text)];
    if let Some(ContainerName { namespace, pod, container, .. }) = container_name(&names) {
        let container = docker_name.unwrap_or(container);
        labels.push(LogLabel::new("service_name", container));
        labels.push(LogLabel::new("container", container));
        labels.push(LogLabel::new("namespace", namespace));
        labels.push(LogLabel::new("pod", pod));
    } else {
        labels.push(LogLabel::new("service_name", service_name(&names)));
        if let Some(id) = podman_id(filename) {
            labels.push(LogLabel::new("container", docker_name.unwrap_or_else(|| short_id(id))));
        }
    }

    let is_configured = |label: &LogLabel| configured.iter().any(|other| other.name == label.name);
    labels.retain(|label| !label.value.is_empty() && !is_configured(label));
    labels.extend_from_slice(configured);
    labels
}

/// Returns whether this is a log of Docker's `json-file` driver.
pub(super) fn is_docker_log(filename: &Path) -> bool {
    let name = filename.file_name().unwrap_or_default().to_string_lossy();
    docker_id(&name).is_some()
}

/// Returns the container of a log of Podman's `k8s-file` driver: `ID/userdata/ctr.log`.
pub(super) fn podman_id(filename: &Path) -> Option<&str> {
    let container =
        filename.ancestors().nth(2).filter(|_| filename.ends_with("userdata/ctr.log"))?;
    container.file_name()?.to_str().filter(|id| is_container_id(id))
}

fn container_name<'a>(names: &[&'a str]) -> Option<ContainerName<'a>> {
    if let Some(id) = docker_id(names.last()?) {
        return Some(ContainerName { namespace: "", pod: "", container: short_id(id), id });
    }

    match *names {
        [.., "pods", directory, container, _] => {
            Some(ContainerName { container, ..parse_pod_directory(directory)? })
        }
        [.., "containers", file] => parse_container_link(file),
        _ => None,
    }
}

fn docker_id(file_name: &str) -> Option<&str> {
    file_name.split_once("-json.log").map(|(id, _)| id).filter(|id| is_container_id(id))
}

/// `/var/log/nginx/access.log` is `nginx`, `/var/log/auth.log` is `auth`, and `/srv/shop/logs/error.log` is `shop`.
fn service_name(names: &[&str]) -> String {
    let Some((file, directories)) = names.split_last() else { return String::new() };
    let is_log_directory = |name: &&str| matches!(*name, "log" | "logs");
    let below =
        directories.iter().rposition(is_log_directory).and_then(|at| directories.get(at + 1));
    if let Some(directory) = below {
        return (*directory).to_owned();
    }

    let base = LogFileName::parse(file.as_ref()).base;
    let stem = Path::new(&base).file_stem().unwrap_or_default().to_string_lossy();

    // The files of numbered workers belong to one service, but the digit in `apache2` is part of its name.
    let unnumbered = stem.trim_end_matches(|character: char| character.is_ascii_digit());
    let is_numbered = unnumbered.ends_with(['-', '_']) || stem.len() - unnumbered.len() > 2;
    let name = if is_numbered { unnumbered.trim_end_matches(['-', '_']) } else { &stem };

    let parent = directories.iter().rfind(|name| !is_log_directory(name));
    match parent.filter(|parent| !matches!(**parent, "" | "var" | "tmp")) {
        Some(parent) if GENERIC_NAMES.contains(&name) => (*parent).to_owned(),
        _ if name.contains(char::is_alphabetic) => name.to_owned(),
        _ => file.trim_end_matches(".log").to_owned(),
    }
}

/// File names that do not say whose log it is.
const GENERIC_NAMES: [&str; 10] = [
    "access",
    "current",
    "debug",
    "error",
    "log",
    "out",
    "output",
    "production",
    "stderr",
    "stdout",
];
