//! On a file system whose server never answers, statfs(2) does not return. The agent keeps ticking on time,
//! and reports that mount as hung.
//!
//! In a mount namespace of the test's own, with a FUSE server of forty lines. It needs root and
//! /dev/fuse.

#![expect(clippy::unwrap_used, reason = "a broken test may panic; its helpers are no tests")]

use crate::broker::{Broker, config_with, fresh_dir};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use std::fs::{self, File, OpenOptions};
use std::io::{Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use strobe_agent::run::Agent;

/// The mount, and whether somebody waits for it.
struct Dead {
    at: PathBuf,
    asked: Arc<AtomicBool>,
}

impl Dead {
    /// `None` where this is not permitted.
    fn mount(at: PathBuf) -> Option<Self> {
        fs::create_dir_all(&at).unwrap();
        unshare(CloneFlags::CLONE_NEWNS).ok()?;
        let private = MsFlags::MS_PRIVATE | MsFlags::MS_REC;
        mount(None::<&str>, "/", None::<&str>, private, None::<&str>).ok()?;
        let device = OpenOptions::new().read(true).write(true).open("/dev/fuse").ok()?;
        let options = format!("fd={},rootmode=40000,user_id=0,group_id=0", device.as_raw_fd());
        let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
        mount(Some("dead"), &at, Some("fuse"), flags, Some(&*options)).ok()?;
        let asked = Arc::new(AtomicBool::new(false));
        let told = Arc::clone(&asked);
        std::thread::spawn(move || serve(device, &told));
        Some(Self { at, asked })
    }
}

impl Drop for Dead {
    fn drop(&mut self) {
        // Whoever waits for it is let go.
        umount2(&self.at, MntFlags::MNT_FORCE | MntFlags::MNT_DETACH).unwrap();
    }
}

/// Answers the kernel's FUSE_INIT, and no request after it.
fn serve(mut device: File, asked: &AtomicBool) {
    let mut request = vec![0; 64 << 10];
    while let Ok(length) = device.read(&mut request) {
        let word = |at: usize| u32::from_le_bytes(request[at..at + 4].try_into().unwrap());
        assert!(40 <= length, "a header of 40 bytes");
        match word(4) {
            INIT => {
                let mut answer = vec![0; 16 + 64];
                answer[0..4].copy_from_slice(&80_u32.to_le_bytes());
                answer[8..16].copy_from_slice(&request[8..16]);
                answer[16..20].copy_from_slice(&7_u32.to_le_bytes());
                answer[20..24].copy_from_slice(&31_u32.to_le_bytes());
                answer[36..40].copy_from_slice(&4096_u32.to_le_bytes());
                device.write_all(&answer).unwrap();
            }
            STATFS => asked.store(true, Ordering::SeqCst),
            _ => {}
        }
    }
}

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
    let dead = Dead::mount(dir.join("dead")).expect("this test needs root and /dev/fuse");
    procfs(&dir.join("proc"), &format!("dead {} fuse rw 0 0\n", dead.at.display()));
    let mut broker = Broker::new();
    let more =
        [format!("--procfs={}", dir.join("proc").display()), "--filesystem-interval=1s".into()];
    let token = broker.token;
    let config = config_with(&dir.join("agent"), broker.addr(), Some(&token), &more);
    let agent = Agent::start(&config).unwrap();
    broker.serve(|broker| dead.asked.load(Ordering::SeqCst) && 100 < broker.ticks_ns.len());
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

/// `include/uapi/linux/fuse.h`.
const INIT: u32 = 26;
const STATFS: u32 = 17;
