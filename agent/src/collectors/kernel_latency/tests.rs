//! Reports as `strobe-kernel` writes them, and the series that come of them.

use super::*;
use proptest::prelude::*;
use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::io::Write;
use std::os::unix::net::UnixListener;
use strobe_test_support::TestDir;

struct Host {
    dir: TestDir,
    listener: UnixListener,
    source: KernelLatency,
    /// What each number has stood for.
    numbers: HashMap<u64, Column>,
    places: Vec<(u64, usize, usize)>,
}

impl Host {
    /// A host whose agent has had its first report.
    fn new(name: &str, lines: &[String]) -> Self {
        let dir = TestDir::in_memory(name);
        for folder in
            ["run/strobe-kernel", "sys/fs/cgroup/lxc/shop", "sys/fs/cgroup/backup.service"]
        {
            fs::create_dir_all(dir.join(folder)).unwrap();
        }
        let roots =
            FileRoots { sysfs: dir.join("sys"), rootfs: dir.to_path_buf(), ..FileRoots::default() };
        let listener = UnixListener::bind(dir.join(SOCKET)).unwrap();
        let mut host = Self {
            dir,
            listener,
            source: KernelLatency::new(&roots),
            numbers: HashMap::new(),
            places: Vec::new(),
        };
        host.read(lines);
        host
    }

    fn read(&mut self, lines: &[String]) -> BTreeMap<String, f64> {
        self.read_text(&format!("strobe-kernel 1 1 2\n{}end\n", lines.concat()))
    }

    /// Returns the series by their names and the values of some labels. It checks what the sampler relies on.
    fn read_text(&mut self, text: &str) -> BTreeMap<String, f64> {
        let has_changed = std::thread::scope(|scope| {
            scope.spawn(|| self.listener.accept().unwrap().0.write_all(text.as_bytes()).unwrap());
            self.source.read(0)
        });
        let before = std::mem::take(&mut self.places);
        self.source.for_each_series(&mut |number, member, index| {
            self.places.push((number, member, index));
        });
        assert!(has_changed || before == self.places);

        let mut series = BTreeMap::new();
        for &(number, member, index) in &self.places {
            let column = self.source.column(member, index).unwrap();
            assert_eq!(*self.numbers.entry(number).or_insert_with(|| column.clone()), column);
            let labels = ["name", "cause", "reason", "device", "le"]
                .into_iter()
                .filter_map(|name| column.labels.value(name));
            let name = column
                .name
                .replace("strobe_", "")
                .replace("workload_cpu_wait_", "")
                .replace("_seconds_total", "");
            let value = column.kind.value(self.source.value(member, index).unwrap());
            series.insert(labels.fold(name, |name, value| format!("{name} {value}")), value);
        }
        series
    }
}

/// A cgroup that has waited behind neighbours, and made them wait as long.
fn cgroup(number: u64, path: &str, seconds: u64) -> String {
    format!(
        "cgroup {number} 0,0,0,0,0,0,0,{seconds},0,0,{seconds}000000000,0,{seconds}000000000,0,0 {path}\n"
    )
}

fn pair(victim: u64, culprit: u64, seconds: u64) -> String {
    format!("pair {victim}0000{culprit} {seconds}000000000 {victim} {culprit}\n")
}

#[track_caller]
fn assert_values(series: &BTreeMap<String, f64>, wanted: &[(&str, f64)]) {
    for (name, value) in wanted {
        assert_eq!(series.get(*name), Some(value), "{name}");
    }
}

#[test]
fn a_cgroup_belongs_to_its_outermost_container_or_else_its_unit() {
    for path in [
        "/|",
        "/system.slice/docker-ID.scope|/system.slice/docker-ID.scope",
        "/kubepods/burstable/pod1a/ID|",
        "/kubepods/burstable|/pod1a/crio-conmon-ID",
        "/system.slice/system-getty.slice/getty@1.service|/worker",
        "/user.slice/user-1000.slice|/session-4.scope",
        "/user.slice/user-1000.slice/user@1000.service/user.slice/libpod-ID.scope|/container",
        "/batch|",
    ] {
        let path = path.replace("ID", &"0a".repeat(32));
        assert_eq!(workloads::workload_of(&path.replace('|', "")), path.split('|').next().unwrap());
    }
}

#[test]
fn the_cgroups_of_one_container_are_not_its_neighbours() {
    let mut host = Host::new("latency-own", &[]);
    let cgroups =
        [cgroup(1, "/lxc/shop/a", 5), cgroup(2, "/lxc/shop/b", 2), cgroup(3, "/backup.service", 1)];
    let lines = [cgroups, [pair(1, 2, 4), pair(1, 3, 1), pair(2, 3, 2)]].concat();
    assert_values(
        &host.read(&lines),
        &[("behind shop", 0.0), ("culprit_info backup.service", 1.0)],
    );
    assert_values(
        &host.read(&lines),
        &[
            ("seconds_sum shop", 7.0),
            ("by_cause shop own", 4.0),
            ("by_cause shop neighbour", 3.0),
            ("behind shop", 3.0),
        ],
    );
}

#[test]
fn totals_begin_with_the_agent_and_outlast_cgroups_and_failures() {
    let mut host = Host::new("latency-totals", &[cgroup(1, "/lxc/shop/a", 100)]);
    assert_values(&host.read(&[cgroup(1, "/lxc/shop/a", 101)]), &[("seconds_sum shop", 1.0)]);

    for text in [
        "",
        "strobe-kernel 1 1 2\ncgroup 1 0",
        "strobe-kernel 2\nend\n",
        "strobe-kernel 1 1 2\nhost 9 1 \nend\n",
    ] {
        assert_eq!(host.read_text(text), BTreeMap::from([("kernel_up".to_owned(), 0.0)]));
    }
    assert_values(&host.read(&[cgroup(1, "/lxc/shop/a", 103)]), &[("seconds_sum shop", 3.0)]);

    let detached = host.read_text("strobe-kernel 1 0 2\nlater kind\nend\n");
    assert!(detached.keys().all(|name| name.starts_with("kernel_")));
    assert_values(&host.read(&[cgroup(2, "/lxc/shop/b", 2)]), &[("seconds_sum shop", 5.0)]);
}

#[test]
fn a_workload_that_has_gone_is_reported_whole_and_then_ends_with_its_pairs() {
    let mut host = Host::new("latency-end", &[]);
    fs::remove_dir(host.dir.join("sys/fs/cgroup/backup.service")).unwrap();
    let lines = [cgroup(1, "/lxc/shop", 1), cgroup(2, "/backup.service", 1), pair(1, 2, 1)];
    host.read(&lines);
    assert_values(
        &host.read(&lines),
        &[("culprit_cpu_wait backup.service", 1.0), ("behind shop", 1.0)],
    );
    assert!(
        !host.read(&lines).keys().any(|name| name.contains("backup") || name.contains("behind"))
    );
}

#[test]
fn a_crowd_stays_within_the_budgets_and_a_large_pair_gets_in() {
    let mut host = Host::new("latency-crowd", &[]);
    let mut lines: Vec<_> =
        (1..=4100).map(|number| cgroup(number, &format!("/lxc/{number}"), 1)).collect();
    lines.extend((2..=300).map(|victim| pair(victim, 1, 1)));
    host.source.apply(&format!("strobe-kernel 1 1 2\n{}end\n", lines.concat())).unwrap();
    lines.extend([pair(500, 1, 2), pair(501, 1, 9)]);

    let series = host.read(&lines);
    assert_eq!(series.keys().filter(|name| name.starts_with("behind")).count(), 256);
    assert!(!series.contains_key("behind 500"));
    assert_values(
        &series,
        &[
            ("behind 501", 0.0),
            ("seconds_sum (other)", 4.0),
            ("kernel_overflows_total series", 48.0),
        ],
    );
}

#[test]
fn short_jobs_share_their_series() {
    let mut host = Host::new("latency-jobs", &[]);
    let lines =
        [1, 2].map(|job| format!("cgroup {job} 1,0,0,0,0,0,0,0,0,0,9,0,9,0,0 /job-{job}.scope\n"));
    assert!(!host.read(&lines).keys().any(|name| name.contains("job")));
    assert_values(&host.read(&lines), &[("seconds_count (other)", 2.0)]);
}

#[test]
#[cfg(not(feature = "small"))]
fn a_socket_without_a_listener_is_a_problem() {
    let host = Host::new("latency-dead", &[]);
    drop(host.listener);
    assert!(problem(&host.source.roots).unwrap().contains("it must be running"));
}

#[test]
fn buckets_are_cumulative() {
    let mut host = Host::new("latency-buckets", &[]);
    let lines = [format!("disk 1 {}0 read vda\n", "1,".repeat(25))];
    host.read(&lines);
    let series = host.read(&lines);
    for (bound, count) in [("1.6e-05", 5.0), ("0.000128", 8.0), ("8.388608", 24.0), ("+Inf", 25.0)]
    {
        assert_values(&series, &[(&format!("disk_request_seconds_bucket vda {bound}"), count)]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: proptest::test_runner::RngSeed::Fixed(75), ..ProptestConfig::default() })]

    #[test]
    fn any_reports_give_distinct_valid_series(
        text in "((self|host|cgroup|disk|pair) [1-3] ((0|7|99999999|18446744073709551615),){26} ([1-3] [1-3]|(/(lxc|a|é.service|)){0,3})[\n\n\0]){0,24}"
    ) {
        fuzz(text.as_bytes());
    }
}
