//! Disks that take nothing, for real: a small tmpfs in a mount namespace of its own, full to the last
//! byte and then read-only.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_agent::machine::MachineIdentity;
use strobe_agent::schemas::SchemaTableState;
use strobe_agent::spool::{Spool, SpoolConfig, SpoolCounters, SpoolMark, SpooledItem};
use strobe_agent::state::{StateDirectory, StateError};
use strobe_test_support::on_small_disk;
use strobe_wire::frame::{EventPayload, FrameHeader, FrameKind, seal_event};
use strobe_wire::ids::{BootId, HostId, SchemaId, Seq};

struct World {
    config: SpoolConfig,
    numbers: Arc<SpoolCounters>,
    spool: Spool,
    table: SchemaTableState,
    seq: u64,
    flushes: u32,
}

impl World {
    fn open(dir: &Path, boot: u128) -> Self {
        let dir = dir.join("spool");
        let config = SpoolConfig { dir, disk_bytes_max: 64 << 20, memory_bytes_max: 8 << 20 };
        let numbers = Arc::new(SpoolCounters::default());
        let spool =
            Spool::open_for_boot(config.clone(), HostId(1), BootId(boot), Arc::clone(&numbers));
        Self { config, numbers, spool, table: SchemaTableState::new(), seq: 0, flushes: 0 }
    }

    fn put(&mut self, count: usize, boot: u128) {
        for _ in 0..count {
            self.seq += 1;
            let header = FrameHeader {
                kind: FrameKind::Event,
                host: HostId(1),
                boot: BootId(boot),
                seq: Seq(self.seq),
                wall_ns: 1,
                boottime_ns: 1,
                schema: SchemaId(0),
            };
            let event = EventPayload { name: "e".to_owned(), text: "x".repeat(500) };
            self.spool.put(&seal_event(&header, &event).unwrap(), &self.table);
        }
        self.flush();
    }

    /// As if the time had come to try the disk again.
    fn flush(&mut self) {
        let later = self.later();
        self.spool.flush(later);
    }

    #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
    fn later(&mut self) -> Instant {
        self.flushes += 1;
        Instant::now() + Duration::from_secs(60) * self.flushes
    }

    fn take(&mut self) -> Vec<SpoolMark> {
        self.spool.rewind();
        let next = std::iter::from_fn(|| self.spool.next());
        next.filter_map(|next| match next {
            SpooledItem::Frame { mark, .. } => Some(mark),
            SpooledItem::Schema(..) => None,
        })
        .collect()
    }

    /// Every frame is there, in order.
    fn assert_whole(&mut self, boot: u128, last: u64) {
        let seqs: Vec<_> = self.take().iter().map(|mark| (mark.boot.0, mark.seq)).collect();
        assert_eq!(seqs, (1..=last).map(|seq| (boot, seq)).collect::<Vec<_>>());
    }
}

fn remount(dir: &Path, how: &str) {
    // With a source, `mount` does not repeat the current options. They name an owner that a user namespace does not know.
    let done =
        Command::new("mount").args(["-o", &format!("remount,{how}"), "tmpfs"]).arg(dir).status();
    assert!(done.unwrap().success());
}

#[test]
fn a_full_or_read_only_disk_costs_no_frame_and_no_start() {
    on_small_disk("small_disk::a_full_or_read_only_disk_costs_no_frame_and_no_start", 1, |dir| {
        let state = StateDirectory::open(dir, &MachineIdentity::default()).unwrap();
        let host = state.host;
        let mut world = World::open(dir, 5);
        world.put(500, 5);
        assert_eq!(world.numbers.snapshot().memory_bytes, 0, "the disk takes it");
        // Full to the last byte, as only an agent that ends fills it: what does not fit stays in memory,
        // behind the rest.
        world.put(2_000, 5);
        let later = world.later();
        world.spool.close(later);
        let full = world.numbers.snapshot();
        assert!(0 < full.memory_bytes && full.lost == 0, "{full:?}");
        world.assert_whole(5, 2_500);
        // Room is made by what is acknowledged, and the disk is taken again.
        for mark in world.take().into_iter().take(600) {
            world.spool.release(mark);
        }
        remount(dir, "size=8m");
        world.flush();
        assert_eq!(world.numbers.snapshot().memory_bytes, 0);
        let seqs: Vec<_> = world.take().iter().map(|mark| mark.seq).collect();
        assert_eq!(seqs, (601..=2_500).collect::<Vec<_>>());
        drop((world, state));
        // Read-only: the host is known, what waits is read, what comes stays in memory.
        remount(dir, "ro");
        let state = StateDirectory::open(dir, &MachineIdentity::default()).unwrap();
        assert_eq!(state.host, host);
        assert!(
            matches!(
                StateDirectory::open(dir, &MachineIdentity::default()),
                Err(StateError::Locked(_))
            ),
            "locked all the same"
        );
        let mut world = World::open(dir, 6);
        world.put(100, 6);
        let held = world.numbers.snapshot();
        assert!(0 < held.memory_bytes && held.lost == 0, "{held:?}");
        world.assert_whole(6, 100);
        drop(world);
        remount(dir, "rw");
        let mut world = World::open(dir, 7);
        assert!(world.config.dir.exists());
        let seqs: Vec<_> = world.take().iter().map(|mark| mark.seq).collect();
        assert_eq!(seqs.last(), Some(&2_500), "all of it is still there");
        for mark in world.take() {
            world.spool.release(mark);
        }
        assert!(world.spool.is_empty() && !world.config.dir.exists());
    });
}
