//! On a file system whose server never answers, statfs(2) does not return. The agent keeps ticking on time,
//! and reports that mount as hung.
//!
//! It needs root and /dev/fuse.

#![expect(clippy::unwrap_used, reason = "a broken test may panic; its helpers are no tests")]

use crate::broker::{Broker, config_with, fresh_dir};
use crate::fuse::StalledMount;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use strobe_agent::run::Agent;

/// The real /proc, but for its list of mounts.
fn procfs(to: &Path, mounts: &str) {
    fs::create_dir_all(to.join("1")).unwrap();
    fs::write(to.join("1/mounts"), mounts).unwrap();
    for name in ["stat", "loadavg", "meminfo", "vmstat", "pressure", "sys", "net", "diskstats"] {
        symlink(Path::new("/proc").join(name), to.join(name)).unwrap();
    }
}

#[test]
fn a_mount_that_never_answers_delays_no_tick() {
    let dir = fresh_dir("hung");
    fs::create_dir_all(dir.join("dead")).unwrap();
    let dead = StalledMount::cover(&dir.join("dead"));
    dead.stall();
    procfs(&dir.join("proc"), &format!("dead {} fuse rw 0 0\n", dir.join("dead").display()));
    let mut broker = Broker::new();
    let more =
        [format!("--procfs={}", dir.join("proc").display()), "--filesystem-interval=1s".into()];
    let token = broker.token;
    let config = config_with(&dir.join("agent"), broker.addr(), Some(&token), &more);
    let agent = Agent::start(&config).unwrap();
    broker.serve(|broker| dead.has_waiter() && 100 < broker.ticks_ns.len());
    let begun = broker.ticks_ns.len();
    broker.serve(|broker| begun + 100 < broker.ticks_ns.len());
    let ticks = &broker.ticks_ns[begun..];
    let errors_from = |reference: &i64| -> Vec<i64> {
        // Ticks are at multiples of 100 ms, all by the same.
        let offsets_us = ticks.iter().map(|tick| ((tick - reference) / 1000).rem_euclid(100_000));
        offsets_us.map(|off_us| off_us.min(100_000 - off_us)).collect()
    };

    // Any one tick may be late itself, so the most typical is the reference.
    let mut errors_us =
        ticks.iter().map(errors_from).min_by_key(|errors| errors.iter().sum::<i64>()).unwrap();
    errors_us.sort_unstable();
    let of =
        |per_cent: usize| errors_us[(errors_us.len() * per_cent / 100).min(errors_us.len() - 1)];
    println!("cadence error with a hung mount: p50 {} us, p99 {} us", of(50), of(99));
    // The bar is 5 ms on a machine that does nothing else; tests run beside others.
    assert!(of(50) <= 5_000 && of(99) < 50_000, "p50 {} us, p99 {} us", of(50), of(99));
    let gaps = ticks.array_windows().filter(|[a, b]| 190_000_000 < b - a).count();
    assert!(gaps <= 2, "{gaps} ticks are missing");
    let stopping = std::thread::spawn(|| agent.stop());
    broker.serve(|_| stopping.is_finished());
    stopping.join().unwrap().unwrap();
    drop(dead);
    fs::remove_dir_all(&dir).unwrap();
}

#[test]
fn a_scrape_has_the_healthy_mounts_at_once_and_no_old_values_of_a_hung_one() {
    use strobe_agent::sampler::{CollectorChoice, Sampler, SamplerConfig, TickTime};

    let dir = fresh_dir("hung-scrape");
    fs::create_dir_all(dir.join("dead")).unwrap();
    let dead = StalledMount::cover(&dir.join("dead"));
    let [dead_path, own_path] =
        [dir.join("dead"), dir.to_path_buf()].map(|it| it.display().to_string());
    procfs(
        &dir.join("proc"),
        &format!("dead {dead_path} fuse rw 0 0\ndisk {own_path} ext4 rw 0 0\n"),
    );
    let config = SamplerConfig {
        procfs: dir.join("proc"),
        sysfs: dir.join("sys"),
        rootfs: "/".into(),
        filesystem_interval_ms: 5000,
        choice: CollectorChoice::default(),
    };
    let mut sampler = Sampler::new(&config, || 0, std::sync::Arc::default());
    sampler.emit_all_rows();
    let mut scrape = |second: u64| {
        let now = TickTime { wall_ns: 0, boottime_ns: second * 1_000_000_000 };
        let text =
            strobe_agent::exposition::sample(&mut sampler, now, std::time::Duration::from_secs(2));
        let error_of = |device: &str| {
            let start = format!("node_filesystem_device_error{{device=\"{device}\"");
            text.lines().find(|line| line.starts_with(&start)).map(|line| line.ends_with(" 1"))
        };
        ["dead", "disk"].map(error_of)
    };

    assert!(scrape(15)[0].is_some());
    dead.stall();
    assert_eq!(scrape(30), [None, Some(false)]);
    assert_eq!(scrape(45), [Some(true), Some(false)]);
}
