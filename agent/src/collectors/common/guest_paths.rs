//! Tells by a control group's path whether it is that of a container, a pod or a virtual machine.

use crate::container_names::is_container_id;

/// What runs in a control group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Guest {
    /// A container that is known by its id.
    Container(Runtime, String),
    /// A Kubernetes pod, by its uid. Its containers are below it.
    Pod(String),
    /// A system container, whose name is in the path.
    System(String),
    /// A virtual machine, likewise.
    Machine(String),
    /// A task that `ctr` has started, which has a name in place of an id.
    Task(String),
}

/// Whose files have a container's name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Runtime {
    Docker,
    Podman,
    Containerd,
    CriO,
    /// The cgroupfs driver of Docker and of containerd names a group by the bare id.
    Unknown,
}

impl Guest {
    /// `path` is relative to the root of the hierarchy. Tasks are not recognised by it.
    pub(crate) fn of(path: &str) -> Option<Self> {
        let mut names = path.rsplit('/');
        let (name, parent) = (names.next()?, names.next().unwrap_or(""));
        container(name, parent).or_else(|| pod(path, name)).or_else(|| named(name, parent))
    }
}

fn container(name: &str, parent: &str) -> Option<Guest> {
    let name = name.strip_suffix(".scope").unwrap_or(name);
    let (prefix, id) = name.rsplit_once(['-', ':']).unwrap_or(("", name));

    // Where the kubelet's driver is not the runtime's, the pod's slice and a colon come first.
    let runtime = match prefix.rsplit(':').next()? {
        "" if parent == "docker" => Runtime::Docker,
        "" => Runtime::Unknown,
        "docker" => Runtime::Docker,
        "libpod" | "libpod-payload" => Runtime::Podman,
        "cri-containerd" | "nerdctl" => Runtime::Containerd,
        "crio" => Runtime::CriO,
        _ => return None,
    };
    is_container_id(id).then(|| Guest::Container(runtime, id.to_owned()))
}

fn pod(path: &str, name: &str) -> Option<Guest> {
    let uid = match name.strip_suffix(".slice") {
        Some(slice) => slice.rsplit_once("-pod")?.1,
        None => name.strip_prefix("pod")?,
    };
    let is_uid = uid.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-' || byte == b'_');

    // A dash separates the levels in a slice's name, so systemd's driver writes underscores.
    (is_uid && !uid.is_empty() && path.contains("kubepods"))
        .then(|| Guest::Pod(uid.replace('_', "-")))
}

fn named(name: &str, parent: &str) -> Option<Guest> {
    let system = |name: &str| Some(Guest::System(name.to_owned()));
    let machine = |name: &str| Some(Guest::Machine(name.to_owned()));
    let between = |start: &str, end: &str| name.strip_prefix(start)?.strip_suffix(end);

    if let Some(escaped) = between("machine-", ".scope") {
        let name = escaped.replace("\\x2d", "-");
        return match (after_number(&name, "qemu-"), after_number(&name, "lxc-")) {
            (Some(domain), _) => machine(domain),
            (_, domain) => system(domain.unwrap_or(&name)),
        };
    }
    if let Some(name) = between("", ".libvirt-qemu") {
        return machine(after_number(name, "qemu-").unwrap_or(name));
    }
    if let Some(name) = between("", ".libvirt-lxc") {
        return system(after_number(name, "lxc-").unwrap_or(name));
    }
    if let Some(name) =
        between("lxc.payload.", "").or_else(|| between("systemd-nspawn@", ".service"))
    {
        return system(name);
    }
    match parent {
        "lxc" | "lxc.payload" => system(name),
        "qemu.slice" => machine(between("", ".scope")?),
        _ => None,
    }
}

/// Returns the domain in a name of libvirt, such as `qemu-7-domain`.
fn after_number<'a>(name: &'a str, driver: &str) -> Option<&'a str> {
    let (number, domain) = name.strip_prefix(driver)?.split_once('-')?;
    number.parse::<u32>().ok().map(|_| domain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_runtime_is_known_by_its_paths() {
        let id = "0a".repeat(32);
        let container = |runtime| Some(Guest::Container(runtime, id.clone()));
        let pod = || Some(Guest::Pod("1a-2b".to_owned()));
        let system = || Some(Guest::System("web-1".to_owned()));
        let machine = || Some(Guest::Machine("db-2".to_owned()));
        for (path, guest) in [
            ("system.slice/docker-ID.scope", container(Runtime::Docker)),
            ("docker/ID", container(Runtime::Docker)),
            ("machine.slice/libpod-ID.scope", container(Runtime::Podman)),
            ("libpod_parent/libpod-ID", container(Runtime::Podman)),
            ("system.slice/web.service/libpod-payload-ID", container(Runtime::Podman)),
            ("kubepods/pod1a-2b/ID", container(Runtime::Unknown)),
            ("kubepods.slice/x.slice/cri-containerd-ID.scope", container(Runtime::Containerd)),
            ("c.service/kubepods-pod1a_2b.slice:cri-containerd:ID", container(Runtime::Containerd)),
            ("system.slice/nerdctl-ID.scope", container(Runtime::Containerd)),
            ("kubepods/pod1a-2b/crio-ID", container(Runtime::CriO)),
            ("kubepods/burstable/pod1a-2b", pod()),
            ("kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod1a_2b.slice", pod()),
            ("lxc.payload.web-1", system()),
            ("lxc/web-1", system()),
            (r"machine.slice/machine-lxc\x2d77\x2dweb\x2d1.scope", system()),
            (r"machine.slice/machine-web\x2d1.scope", system()),
            ("machine.slice/systemd-nspawn@web-1.service", system()),
            (r"machine.slice/machine-qemu\x2d7\x2ddb\x2d2.scope", machine()),
            ("machine/qemu-7-db-2.libvirt-qemu", machine()),
            ("qemu.slice/db-2.scope", machine()),
            ("machine.slice/libpod-conmon-ID.scope", None),
            ("kubepods/pod1a-2b/crio-conmon-ID", None),
            ("system.slice/var-lib-docker-containers-ID-shm.mount", None),
            ("machine.slice/machine-libpod_pod_ID.slice", None),
            ("system.slice/podman.service", None),
            ("kubepods.slice/kubepods-burstable.slice", None),
            ("lxc.monitor.web-1", None),
            ("podded", None),
        ] {
            assert_eq!(Guest::of(&path.replace("ID", &id)), guest, "{path}");
        }
    }
}
