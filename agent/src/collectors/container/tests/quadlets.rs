//! A quadlet gets a new id at each start. Its restarts must still be counted, or `ContainerRestarting` never fires.

use super::*;

const UNIT: &str = "system.slice/web.service";
const UNIT_FILE: &str = "run/systemd/generator/web.service";
const QUADLET: &str = "[Service]\nRestart=always\nEnvironment=PODMAN_SYSTEMD_UNIT=%n\n\
    ExecStart=/usr/bin/podman run --name systemd-%N --replace --rm --cgroups=split -d nginx\n";

fn host_with(files: &[(&str, &str)]) -> Host {
    let host = Host::version_2("container-quadlet");
    host.start("system.slice");
    for (path, text) in files {
        host.write(path, text);
    }
    host
}

fn payload(unit: &str, number: u8) -> String {
    format!("{unit}/libpod-payload-{}", id(number))
}

/// Starts a container in `unit` and restarts it three times, with `readings` after each start. As systemd does,
/// this removes the unit's group in between.
fn restart_three_times(host: &mut Host, unit: &str, readings: usize) -> Vec<(String, f64)> {
    host.start(&payload(unit, 1));
    host.read();
    for number in 2..5 {
        host.stop(unit);
        host.start(&payload(unit, number));
        (0..readings).for_each(|_| drop(host.read()));
    }
    host.stop(unit);
    restarts(host)
}

fn restarts(host: &mut Host) -> Vec<(String, f64)> {
    let name = |key: &str| Some(key.strip_prefix("strobe_container_restarts_total")?.to_owned());
    host.read().into_iter().filter_map(|(key, value)| Some((name(&key)?, value))).collect()
}

#[test]
fn restarts_count_once_whether_or_not_a_reading_finds_the_container() {
    for readings in [0, 1, 3] {
        let mut host = host_with(&[(UNIT_FILE, QUADLET)]);
        let counted = restart_three_times(&mut host, UNIT, readings);
        assert_eq!(counted, [("{systemd-web}".to_owned(), 3.0)], "{readings} readings");
    }
}

#[test]
fn rootless_quadlets_and_templates_count() {
    let named = QUADLET.replace("--name systemd-%N", "--name=shop-%i");
    let mut host = host_with(&[("run/user/7/systemd/generator/web@.service", &named)]);
    let unit = "user.slice/user-7.slice/user@7.service/app.slice/app-web.slice/web@eu.service";
    assert_eq!(restart_three_times(&mut host, unit, 0), [("{shop-eu}".to_owned(), 3.0)]);
}

#[test]
fn without_its_unit_file_a_quadlet_counts_by_its_containers() {
    assert_eq!(restart_three_times(&mut host_with(&[]), UNIT, 1), [("{web}".to_owned(), 3.0)]);

    // Both an event and a listing show these starts.
    let mut host = host_with(&[]);
    for number in 1..5 {
        host.start(&payload(UNIT, number));
        host.read();
        host.stop(&payload(UNIT, number));
    }
    assert_eq!(restarts(&mut host), [("{web}".to_owned(), 3.0)]);
}

#[test]
fn a_unit_whose_container_has_a_scope_of_its_own_counts() {
    let generated = "[Service]\nEnvironment=PODMAN_SYSTEMD_UNIT=%n\nExecStart=/usr/bin/podman run \\\n\
        \t--cgroups=no-conmon \\\n\t--name db postgres\n";
    let mut host = host_with(&[("etc/systemd/system/web.service", generated)]);
    host.start(UNIT);
    host.read();

    // A unit that runs is remembered for longer than an hour.
    host.now_ns += 7200 * SECOND_NS;
    host.read_a_minute();
    host.stop(UNIT);
    host.start(UNIT);
    assert_eq!(restarts(&mut host), [("{db}".to_owned(), 1.0)]);
}

#[test]
fn units_written_by_hand_count() {
    for program in ["/usr/bin/podman", "-docker"] {
        let text =
            format!("[Service]\nRestart=always\nExecStart={program} run --rm --name db postgres\n");
        let mut host = host_with(&[("etc/systemd/system/web.service", &text)]);
        assert_eq!(restart_three_times(&mut host, UNIT, 0), [("{db}".to_owned(), 3.0)]);
    }
}

#[test]
fn a_unit_is_read_with_its_drop_ins_wrappers_and_quotes() {
    for (command, name) in [
        ("/bin/sh -c 'exec podman run --name db postgres'", "db"),
        ("/usr/bin/env podman run -v /a:/b --name=\"db\" postgres", "db"),
        ("podman run --name 'db' postgres", "db"),
        ("podman run --name ${NAME} postgres", "web"),
        ("podman run --rm etcd --name node1", "web"),
        ("podman --log-level warn container run -p 1:1 etcd --name node1", "web"),
    ] {
        let mut host = host_with(&[
            ("etc/systemd/system/web.service", &format!("[Service]\nExecStart={command}\n")),
            ("etc/systemd/system/web.service.d/override.conf", "[Service]\nRestart=always\n"),
        ]);
        assert_eq!(
            restart_three_times(&mut host, UNIT, 0),
            [(format!("{{{name}}}"), 3.0)],
            "{command}"
        );
    }
}

#[test]
fn the_first_start_in_a_new_slice_is_no_restart_and_hides_none() {
    let text = "[Service]\nRestart=always\nExecStart=podman run --name web-%i nginx\n";
    let mut host = host_with(&[("etc/systemd/system/web@.service", text)]);
    host.read();
    let unit = "system.slice/system-web.slice/web@eu.service";
    for _ in 0..2 {
        host.start(unit);
        host.read();
        host.stop(unit);
    }
    assert_eq!(restarts(&mut host), [("{web-eu}".to_owned(), 1.0)]);
}

#[test]
fn jobs_and_other_services_stay_quiet() {
    let oneshot = QUADLET.replace("Restart=always", "Type=oneshot");
    for files in [
        &[(UNIT_FILE, QUADLET), ("etc/systemd/system/web.timer", "[Timer]\nOnCalendar=minutely\n")]
            [..],
        &[(UNIT_FILE, QUADLET), ("etc/systemd/system/often.timer", "[Timer]\nUnit=web.service\n")],
        &[(UNIT_FILE, &oneshot)],
        &[(UNIT_FILE, "[Service]\nRestart=always\nExecStart=tool run --executor docker\n")],
        &[(UNIT_FILE, "[Service]\nRestart=always\nExecStart=podman exec web npm run serve\n")],
        &[(UNIT_FILE, "[Service]\nExecStart=/usr/bin/podman run --rm backup\n")],
        &[("usr/lib/systemd/system/web.service", "[Service]\nExecStart=/usr/sbin/cron -f\n")],
    ] {
        assert_eq!(restart_three_times(&mut host_with(files), UNIT, 1), [], "{files:?}");
    }
}
