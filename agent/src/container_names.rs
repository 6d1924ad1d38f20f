//! What the names of files say about a container. Metrics and logs both use this, so their labels agree.

#![deny(clippy::indexing_slicing)]

/// A container's place in Kubernetes. What is not known is empty.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ContainerName<'a> {
    pub(crate) namespace: &'a str,
    pub(crate) pod: &'a str,
    pub(crate) container: &'a str,
    /// The container's id, or the pod's uid.
    pub(crate) id: &'a str,
}

/// Parses the name of a directory in /var/log/pods.
pub(crate) fn parse_pod_directory(directory: &str) -> Option<ContainerName<'_>> {
    // Kubernetes allows no underscore in these names.
    match *directory.split('_').collect::<Vec<_>>() {
        [namespace, pod, id] => Some(ContainerName { namespace, pod, container: "", id }),
        _ => None,
    }
}

/// Parses the name of a link in /var/log/containers.
pub(crate) fn parse_container_link(file: &str) -> Option<ContainerName<'_>> {
    let (rest, id) = file.strip_suffix(".log")?.rsplit_once('-')?;
    match *rest.split('_').collect::<Vec<_>>() {
        [pod, namespace, container] if is_container_id(id) => {
            Some(ContainerName { namespace, pod, container, id })
        }
        _ => None,
    }
}

/// Finds the container's name in Docker's `config.v2.json`. No other `Name` there begins with a slash.
pub(crate) fn parse_docker_name(json: &[u8]) -> Option<String> {
    name_after(json, br#""Name":"/"#)
}

/// Finds a container's name in Podman's `containers.json`, where it directly follows the id.
#[cfg(feature = "logs")]
pub(crate) fn parse_podman_name(json: &[u8], id: &str) -> Option<String> {
    name_after(json, format!(r#""id":"{id}","names":[""#).as_bytes())
}

fn name_after(json: &[u8], key: &[u8]) -> Option<String> {
    let rest = json.get(memchr::memmem::find(json, key)? + key.len()..)?;
    let name = str::from_utf8(rest.get(..memchr::memchr(b'"', rest)?)?).ok()?;
    (1..=256).contains(&name.len()).then(|| name.to_owned())
}

pub(crate) fn is_container_id(text: &str) -> bool {
    text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Returns what stands for a name that cannot be read.
pub(crate) fn short_id(id: &str) -> &str {
    id.get(..12).unwrap_or(id)
}

/// The files in which Podman lists its containers. The second has those that are removed when they end.
pub(crate) const PODMAN_LISTS: [&str; 2] = ["containers.json", "volatile-containers.json"];
/// A list has 700 bytes for each container.
pub(crate) const PODMAN_LIST_BYTES_MAX: usize = 8 << 20;
