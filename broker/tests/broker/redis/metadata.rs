//! The keys that describe blocks live as long as the blocks do.

use crate::redis::history::{Answer, DAY_MS, HOUR_MS, MirroredStore, today_ms};
use crate::redis::support::{Server, dir, free_port};

const METADATA: [&str; 5] = [
    "monitor:schema:*",
    "monitor:hosts:*",
    "monitor:sections:*",
    "monitor:index:hosts:*",
    "monitor:stores",
];

/// Without its hosts and schemas, a series disappears although its rollups are kept for 730 days. Keys that were
/// written with a short time to live are extended, also after their writer has gone.
#[test]
fn metadata_outlives_every_block() {
    let server = Server::start(free_port(), &[]);
    let dirs = ["writer", "replacement"].map(|name| dir(&format!("metadata-{name}")));
    let now_ms = today_ms();
    let mut writer = MirroredStore::open(&dirs[0], &server, now_ms);
    writer.write(now_ms - 3 * DAY_MS, now_ms);
    writer.settle(now_ms + HOUR_MS);
    check_lives(&server);

    for key in METADATA.iter().flat_map(|pattern| server.keys(pattern)) {
        server.tell(&["EXPIRE", &key, &(30 * 86_400).to_string()]);
    }
    MirroredStore::open(&dirs[1], &server, now_ms + HOUR_MS).settle(now_ms + HOUR_MS);
    check_lives(&server);
}

/// What had expired before an upgrade is written again by the broker that still has the series.
#[test]
fn expired_metadata_is_written_again() {
    for expired in &METADATA[..4] {
        let server = Server::start(free_port(), &[]);
        let dirs = ["writer", "replacement"].map(|name| dir(&format!("rewritten-{name}")));
        let now_ms = today_ms();
        let mut writer = MirroredStore::open(&dirs[0], &server, now_ms);
        writer.write(now_ms - 60 * DAY_MS, now_ms);
        writer.settle(now_ms + HOUR_MS);
        drop(writer);

        server.delete(expired);
        MirroredStore::open(&dirs[0], &server, now_ms + HOUR_MS).settle(now_ms + HOUR_MS);
        let replacement = MirroredStore::open(&dirs[1], &server, now_ms + HOUR_MS);
        let answer = replacement.ask("count_over_time(x{job=\"j\"}[70d])", now_ms);
        assert_eq!(answer, Answer::of(200), "{expired}");
        dirs.iter().for_each(|dir| std::fs::remove_dir_all(dir).unwrap());
    }
}

/// A broker that dies leaves raw samples without minutes, and minutes without hours. If they expired with their level,
/// the older history would have a hole.
#[test]
fn what_a_stopped_store_had_not_rolled_up_is_kept() {
    let server = Server::start(free_port(), &[]);
    let dirs = ["writer", "replacement"].map(|name| dir(&format!("unrolled-{name}")));
    let now_ms = today_ms() - 200 * DAY_MS + 5 * HOUR_MS;
    let mut writer = MirroredStore::open(&dirs[0], &server, now_ms);
    writer.write(now_ms - 2 * HOUR_MS + 1000, now_ms);
    writer.settle(now_ms + HOUR_MS / 4);
    writer.write(now_ms + HOUR_MS / 2, now_ms + HOUR_MS / 2);
    writer.settle(now_ms + 3 * HOUR_MS / 4);

    let mut replacement = MirroredStore::open(&dirs[1], &server, now_ms + HOUR_MS);
    replacement.settle(now_ms + 2 * HOUR_MS);

    // Half a year later, whatever would have expired is gone.
    for key in server.keys("monitor:*") {
        let ttl_s: i64 = redis::cmd("TTL").arg(&key).query(&mut server.connect()).unwrap();
        if ttl_s < 200 * 86_400 {
            server.tell(&["DEL", &key]);
        }
    }
    replacement.settle(today_ms());
    assert_eq!(server.keys("monitor:metrics:*").len(), 1, "only the unrolled samples stay");
    assert_eq!(replacement.ask("sum_over_time(x[365d])", today_ms()), Answer::of(2 * 298));
}

fn check_lives(server: &Server) {
    let lives = |pattern: &str| -> Vec<i64> {
        let ttl = |key| redis::cmd("TTL").arg(key).query(&mut server.connect()).unwrap();
        server.keys(pattern).into_iter().map(ttl).collect()
    };
    let blocks_s = lives("monitor:rollup:*").into_iter().max().unwrap();
    assert!(726 * 86_400 < blocks_s, "hours stay for 730 days, not {blocks_s} s");

    for pattern in METADATA {
        let shortest_s = lives(pattern).into_iter().min().unwrap();
        assert!(blocks_s <= shortest_s, "{pattern}: {shortest_s} s, blocks: {blocks_s} s");
    }
}
