//! Containers of real runtimes, and a small dense host. Like the tests of networks, these need root.

use std::process::Command;
use strobe_tests::{Folder, binary, run};

/// A spool of 2 MiB makes even this host's rows deltas.
#[test]
fn a_dense_host_loses_nothing_while_containers_are_replaced_and_the_broker_is_away() {
    let folder = Folder::new("dense");
    let programs = binary("").display().to_string();
    let paths = ["--programs", &programs, "--results", folder.text(), "--scratch", folder.text()];
    let sizes = "dense --cpus 32 --disks 30 --containers 80 --steady 3 --churn 6 --outage 16 -- --spool-size 2MiB";
    let (is_ok, printed, error) =
        run("strobe-perf", &[&paths[..], &sizes.split(' ').collect::<Vec<_>>()].concat());
    assert!(is_ok, "{printed}{error}");

    let figures = std::fs::read(folder.path().join("dense.json")).unwrap();
    let figures: serde_json::Value = serde_json::from_slice(&figures).unwrap();
    assert!(0.1 < figures["spool after the outage, MB"].as_f64().unwrap(), "{printed}");
}

#[test]
fn podman_and_containerd_are_named_and_measured() {
    let folder = Folder::new("runtimes");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/containers/runtimes.sh");
    let output =
        Command::new("bash").arg(script).arg(binary("")).arg(folder.path()).output().unwrap();
    let printed = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&printed));
}

/// Runs the unit tests of the default rules in one file.
fn test_default_rules(file: &str) {
    let cases =
        format!("{}/../crates/rules/src/default_rules/tests/{file}", env!("CARGO_MANIFEST_DIR"));
    let (is_ok, printed, error) = run("strobe", &["rules", "test", &cases]);
    assert!(is_ok, "{printed}{error}");
}

#[test]
fn the_default_alerts_fire_for_containers() {
    test_default_rules("containers.yml");
}

#[test]
fn the_default_alerts_fire_for_pods() {
    test_default_rules("pods.yml");
}

#[test]
fn the_default_alerts_fire_for_drives_and_arrays() {
    test_default_rules("drives.yml");
}

#[test]
fn the_default_alerts_fire_for_sensors() {
    test_default_rules("sensors.yml");
}

#[test]
fn the_default_alerts_fire_for_memory_bonds_and_units() {
    test_default_rules("host.yml");
}
