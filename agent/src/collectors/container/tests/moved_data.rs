//! A container gets its name also where the runtime's data is not at its default place.

use super::*;

const DOCKER: &str = r#"{"Config":{"Image":"nginx:1"},"Name":"/web"}"#;
const PODMAN: &str = r#"[{"id":"ID","names":["web"],"metadata":"{\"image-name\":\"nginx:1\"}"}]"#;
const CRI_O: &str = r#"{"annotations":{"io.kubernetes.cri-o.ContainerType":"container",
    "io.kubernetes.cri-o.Name":"web","io.kubernetes.cri-o.ImageName":"nginx:1"}}"#;
const CONTAINERD: &str =
    r#"{"annotations":{"nerdctl/name":"web","io.kubernetes.cri.image-name":"nginx:1"}}"#;
const USER: &str = "user.slice/user-7.slice/user@7.service/user.slice";

/// Runs process 90 in `group`, on a host with these files, and checks that the container is named.
#[track_caller]
fn check(group: &str, files: &[(&str, &str)]) {
    let mut host = Host::version_2("container-moved");
    let group = group.replace("USER", USER).replace("ID", &id(1));
    host.start(&group);
    host.run(&group, 90, Some(1));
    host.write("etc/passwd", "u:x:7:7::/home/u:/bin/sh\n");
    for (path, text) in files {
        host.write(&path.replace("ID", &id(1)), &text.replace("ID", &id(1)));
    }

    let series = host.read_a_minute();
    assert_eq!(labels_of(&series, "last_seen"), ["nginx:1,web"]);
    assert_has(&series, "strobe_containers_unnamed{}=0");
}

#[test]
fn docker_is_found_by_its_configuration() {
    let group = "system.slice/docker-ID.scope";
    for root in ["var/snap/docker/common/var-lib-docker", "var/lib/docker/231072.231072"] {
        check(group, &[(&format!("{root}/containers/ID/config.v2.json"), DOCKER)]);
    }
    for config in [
        ("etc/docker/daemon.json", r#"{"graph": "/srv/d"}"#),
        ("etc/docker/daemon.json", "\u{feff}{\r\n\t\"data-root\" : \"/srv/d/\"\r\n}"),
        ("var/snap/docker/current/config/daemon.json", r#"{"data-root": "/srv/d"}"#),
    ] {
        check(group, &[config, ("srv/d/containers/ID/config.v2.json", DOCKER)]);
        check(group, &[config, ("srv/d/1000.1000/containers/ID/config.v2.json", DOCKER)]);
    }
    check(
        "USER/docker-ID.scope",
        &[
            ("home/u/.config/docker/daemon.json", r#"{"data-root": "/srv/d"}"#),
            ("srv/d/containers/ID/config.v2.json", DOCKER),
        ],
    );
}

#[test]
fn docker_is_found_by_the_mounts_of_its_container() {
    for (host_mount, source, root) in [
        ("/ /", "/opt/docker", "opt/docker"),
        (r"/ /mnt/big\040disk", "", "mnt/big disk"),
        ("/@data /volume1", "/@data/@docker", "volume1/@docker"),
    ] {
        let of_host = format!("1 0 8:1 / / rw - ext4 a rw\n2 1 8:2 {host_mount} rw - xfs b rw\n");
        let own = format!("9 8 8:2 {source}/containers/ID/hosts /etc/hosts rw - xfs b rw\n");
        let config = format!("{root}/containers/ID/config.v2.json");
        let files =
            [("proc/1/mountinfo", &*of_host), ("proc/90/mountinfo", &own), (&config, DOCKER)];
        check("system.slice/docker-ID.scope", &files);
        check("USER/docker-ID.scope", &files);
    }
}

#[test]
fn a_remapped_docker_bundle_is_not_taken_for_containerd_s() {
    check(
        "custom-parent/ID",
        &[
            ("run/containerd/io.containerd.runtime.v2.task/moby-5.5/ID/config.json", "{}"),
            ("var/lib/docker/5.5/containers/ID/config.v2.json", DOCKER),
        ],
    );
}

#[test]
fn podman_and_cri_o_are_found_by_their_configuration() {
    let list = ("srv/u/overlay-containers/containers.json", PODMAN);
    for config in [
        ("usr/share/containers/storage.conf", "[storage]\ngraphroot='/srv/u' # moved\n"),
        ("etc/containers/storage.conf.d/disk.conf", "[storage]\n  graphroot = \"/srv/u\"\n"),
    ] {
        check("machine.slice/libpod-ID.scope", &[config, list]);
    }
    for config in [
        ("etc/containers/storage.conf", "[storage]\nrootless_storage_path = \"/srv/$USER\"\n"),
        ("home/u/.config/containers/storage.conf", "[storage]\ngraphroot = \"/srv/${USER}\"\n"),
    ] {
        check("USER/libpod-ID.scope", &[config, list]);
    }
    let transient = "run/user/7/containers/overlay-containers/volatile-containers.json";
    check("USER/libpod-ID.scope", &[(transient, PODMAN)]);
    check(
        "system.slice/crio-ID.scope",
        &[
            ("etc/crio/crio.conf.d/10-disk.conf", "[crio]\nrunroot = \"/srv/run\"\n"),
            ("srv/run/overlay-containers/ID/userdata/config.json", CRI_O),
        ],
    );
}

#[test]
fn podman_and_cri_o_are_found_by_the_arguments_of_conmon() {
    let conmon = "/usr/bin/conmon\0--api-version\x001\0-b\0/srv/p/vfs-containers/ID/userdata\0";
    let processes = [("proc/90/status", "Name:\tsh\nPPid:\t80\n"), ("proc/80/cmdline", conmon)];
    for (group, file) in [
        ("machine.slice/libpod-ID.scope", ("srv/p/vfs-containers/containers.json", PODMAN)),
        ("system.slice/crio-ID.scope", ("srv/p/vfs-containers/ID/userdata/config.json", CRI_O)),
    ] {
        check(group, &[processes[0], processes[1], file]);
    }
}

#[test]
fn containerd_is_found_by_its_configuration_or_its_mounts() {
    let bundle = ("srv/c/io.containerd.runtime.v2.task/ns/ID/config.json", CONTAINERD);
    let mounted = "5 1 0:9 / /srv/c/io.containerd.runtime.v2.task/ns/ID/rootfs rw - overlay o rw\n";
    for hint in [
        ("etc/containerd/config.toml", "version = 2\nstate = \"/srv/c\"\n"),
        ("proc/1/mountinfo", mounted),
    ] {
        check("system.slice/nerdctl-ID.scope", &[hint, bundle]);
    }
    let rootless = "run/user/7/containerd/io.containerd.runtime.v2.task/default/ID/config.json";
    check("USER/nerdctl-ID.scope", &[(rootless, CONTAINERD)]);
}

#[test]
fn a_container_whose_files_are_nowhere_is_counted() {
    let mut host = Host::version_2("container-nameless");
    host.start(&format!("system.slice/docker-{}.scope", id(1)));
    assert_has(&host.read(), "strobe_containers_unnamed{}=0");
    assert_has(&host.read_a_minute(), "strobe_containers_unnamed{}=1");

    let cause = naming_problem(&host.containers.as_ref().unwrap().roots).unwrap().cause;
    assert!(cause.starts_with("no files of 010101010101 in "), "{cause}");
    assert!(cause.contains("/var/lib/docker, "), "{cause}");
}

#[test]
fn a_task_of_ctr_is_found_in_a_moved_state_directory() {
    let mut host = Host::version_2("container-moved-task");
    host.write("etc/containerd/config.toml", "state = \"/srv/c\"\n");
    host.write("srv/c/io.containerd.runtime.v2.task/default/web/config.json", "{}");
    host.start("default/web");
    assert_has(&host.read(), "strobe_containers{}=1");
}

#[test]
fn a_nameless_container_that_fails_before_it_is_read_is_warned_of() {
    let mut host = Host::version_2("container-nameless-failing");
    host.start("system.slice");
    host.read();
    let group = format!("system.slice/docker-{}.scope", id(1));
    for _ in 0..2 {
        host.start(&group);
        host.stop(&group);
        host.read();
    }
    assert!(host.containers.as_ref().unwrap().has_warned);
}

#[test]
fn a_task_of_ctr_is_found_by_the_mount_of_its_root() {
    let mut host = Host::version_2("container-flag-task");
    let start = |host: &Host, state: &str, task: &str| {
        let rootfs = format!("{state}/io.containerd.runtime.v2.task/{task}/rootfs");
        host.write(&format!("{rootfs}/bin"), "");
        host.write("proc/1/mountinfo", &format!("2 1 0:9 / /{rootfs} rw - overlay overlay rw\n"));
        host.start(task);
    };
    start(&host, "srv/c", "default/web");
    host.start("batch/job");
    assert_has(&host.read(), "strobe_containers{}=1");

    // A second containerd starts while the agent runs.
    start(&host, "srv/d", "default/db");
    assert_has(&host.read(), "strobe_containers{}=2");
}
