//! A broker and its Redis whose clocks are far apart: what one of them wrote down is not judged by the other's.

use crate::redis::support::{
    Server, dir, drive, free_port, mirror, open, query, uninterrupted, wall_ms, write_copied_rows,
};
use strobe_store::RecoveryReport;
use strobe_store::redis::{ConfirmedPosition, RedisConfig, restore};
use strobe_wire::ids::HostId;
use strobe_wire::shard::Shard;

const MINUTE_MS: i64 = 60_000;

/// Every entry may be cut off by itself.
fn server() -> Server {
    Server::start(free_port(), &["--stream-node-max-entries", "1"])
}

/// Where host 7's records are.
fn log_key() -> String {
    format!("monitor:log:{{s{:03}}}", Shard::of(HostId(7)).0)
}

/// Redis' clock is half an hour behind. Going by the broker's clock would drop what has just been acknowledged.
#[test]
fn redis_drops_what_is_old_by_its_own_clock() {
    for ahead_ms in [40 * MINUTE_MS, 0, -40 * MINUTE_MS] {
        let (dir, server, base) = (dir("clocks-log"), server(), wall_ms() + ahead_ms);
        let old = format!("{}-0", wall_ms() - 31 * MINUTE_MS);
        server.tell(&["XADD", &log_key(), &old, "r", "old"]);
        let (store, mut writer) = open(&dir, base);
        let confirmed = ConfirmedPosition::default();
        confirmed.want(true);
        let mut mirror = mirror(&store, &server.url(), base);
        drive(&mut mirror, base);
        let mut log = mirror.log(confirmed.clone());
        for round in 0..3 {
            write_copied_rows(&mut writer, 10 * round..10 * round + 10, base);
            log.pass(base);
            assert_eq!(confirmed.through(), writer.synced());
        }
        assert_eq!(server.length(&log_key()), 30, "{ahead_ms} ms ahead");
        drop(writer);
        std::fs::remove_dir_all(dir).unwrap();
    }
}

/// The log of a dead broker is recovered by one whose clock is an hour behind. By that clock, the log seems still in use.
#[test]
fn a_log_is_lost_by_redis_clock() {
    let (lost, found, base) = (dir("clocks-lost"), dir("clocks-found"), wall_ms());
    let server = server();
    let (store, mut writer) = open(&lost, base);
    let confirmed = ConfirmedPosition::default();
    confirmed.want(true);
    let mirror = mirror(&store, &server.url(), base);
    mirror.epochs().set_broker(2);
    mirror.log(confirmed.clone()).pass(base);
    write_copied_rows(&mut writer, 0..10, base - 60_000);
    mirror.log(confirmed.clone()).pass(base);
    assert_eq!(confirmed.through(), writer.synced());
    server.age_logs(31_000);

    let behind = base - 60 * MINUTE_MS;
    let (store, mut writer) = open(&found, behind);
    let config = RedisConfig::at(server.url());
    let restored =
        uninterrupted(|| restore(&config, &mut writer, &mut RecoveryReport::default(), behind));
    assert_eq!(restored, 10);
    assert_eq!(query(&store, "node_load1[5m]", base).0, 10);
    drop(writer);
}
