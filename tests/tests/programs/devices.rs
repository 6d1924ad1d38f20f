//! Which interfaces and disks an agent reports, where it is told so and where there are too many.

#![expect(clippy::unwrap_used, reason = "a failed step should stop the test where it happens")]

use std::fs;
use strobe_tests::{Folder, run};

fn write(host: &Folder, path: &str, text: &str) {
    let path = host.path().join(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

/// The last of `links` is the physical one.
fn host(name: &str, links: &[String]) -> Folder {
    let host = Folder::new(name);
    let lines =
        links.iter().map(|link| format!("{link}: 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16\n"));
    write(&host, "proc/net/dev", &lines.collect::<String>());
    write(&host, &format!("sys/class/net/{}/device/vendor", links.last().unwrap()), "");

    let disks =
        ["sda", "sda1", "sdb", "loop0"].map(|disk| format!("8 0 {disk} 1 2 3 4 5 6 7 8 9 10 11\n"));
    write(&host, "proc/diskstats", &disks.concat());
    host
}

fn once(host: &Folder, flags: &str) -> (bool, String, String) {
    let roots = ["proc", "sys"].map(|tree| format!("--{tree}fs={}/{tree}", host.text()));
    let args = roots.iter().map(String::as_str).chain(flags.split_whitespace()).chain(["--once"]);
    run("strobe-agent", &args.collect::<Vec<_>>())
}

fn devices(text: &str, metric: &str) -> String {
    let start = format!("{metric}{{device=\"");
    let found = text.lines().filter_map(|line| line.strip_prefix(&start)?.split('"').next());
    found.collect::<Vec<_>>().join(" ")
}

#[test]
fn the_flags_of_node_exporter_select_devices() {
    let links = ["cali1", "lo", "eth0"].map(str::to_owned);
    let host = host("device-flags", &links);
    links.iter().for_each(|link| write(&host, &format!("sys/class/net/{link}/operstate"), "up"));

    let [traffic, state, reads] =
        ["node_network_receive_bytes_total", "node_network_up", "node_disk_reads_completed_total"];
    for (flags, metric, wanted) in [
        ("--collector.netdev.device-exclude=^cali", traffic, "lo eth0"),
        ("--collector.netdev.device-exclude=^cali --interval.netdev=5s", traffic, "lo eth0"),
        ("--collector.netdev.device-exclude=^cali", state, "cali1 eth0 lo"),
        ("--collector.netdev.device-include=th", traffic, "eth0"),
        ("--collector.netclass.ignored-devices=^(cali|lo)", state, "eth0"),
        ("", reads, "sda sdb"),
        ("--collector.diskstats.device-exclude=^sdb$", reads, "sda sda1 loop0"),
        ("--collector.diskstats.ignored-devices=^sd", reads, "loop0"),
        ("--collector.diskstats.device-include=^sda", reads, "sda sda1"),
    ] {
        let (is_ok, text, error) = once(&host, flags);
        assert!(is_ok, "{error}");
        assert_eq!(devices(&text, metric), wanted, "{flags}");
    }

    for (flags, why) in [
        ("--collector.netdev.device-include=a --collector.netdev.device-exclude=b", "set only one"),
        ("--collector.diskstats.device-include=(", "invalid regular expression"),
    ] {
        let (is_ok, _, error) = once(&host, flags);
        assert!(!is_ok && error.contains(why), "{error}");
    }
}

/// `eth0` sorts after the interfaces of containers, and must not be left out for them.
#[test]
fn a_physical_interface_has_room_among_thousands() {
    let links = (0..3300).map(|number| format!("cali{number}")).chain(["eth0".to_owned()]);
    let links: Vec<String> = links.collect();
    let host = host("device-limit", &links);
    for link in &links {
        for file in ["operstate", "carrier", "mtu", "flags"] {
            write(&host, &format!("sys/class/net/{link}/{file}"), "1");
        }
    }

    let (is_ok, text, error) = once(&host, "");
    assert!(is_ok && error.contains("netclass: series budget exceeded"), "{error}");
    for metric in ["node_network_up", "node_network_receive_bytes_total"] {
        let found = devices(&text, metric);
        assert!(found.contains("eth0") && found.split(' ').count() < links.len(), "{metric}");
    }
    assert!(!text.contains("strobe_sampler_columns_refused 0"));
}
