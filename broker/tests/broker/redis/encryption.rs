//! An encrypted store's values in Redis, and how other stores come by their keys.

use crate::redis::support::{
    Server, counts, dir, drive, fill, free_port, mirror, open, query, uninterrupted, wait,
    whole_hour_ms, write_copied_rows, write_rows,
};
use std::path::Path;
use std::sync::Arc;
use strobe_store::RecoveryReport;
use strobe_store::encryption::{DirectoryKeys, KeyAccess, MasterKeys};
use strobe_store::redis::{ConfirmedPosition, RedisConfig, restore};

/// Master keys that each repeat one hexadecimal digit.
fn masters(digits: &str) -> MasterKeys {
    let lines = digits.chars().map(|digit| digit.to_string().repeat(64) + "\n");
    MasterKeys::parse(&lines.collect::<String>()).unwrap()
}

fn unlock(dir: &Path, digits: &str) -> Arc<DirectoryKeys> {
    std::fs::create_dir_all(dir).unwrap();
    DirectoryKeys::unlock(dir, masters(digits), KeyAccess::Maintain).unwrap()
}

fn server() -> Server {
    Server::start(free_port(), &["--rdbcompression", "no"])
}

/// Returns the keys whose name or value shows a label, a metric or a row.
fn readable_keys(server: &Server) -> Vec<String> {
    let mut redis = server.connect();
    let mut keys: Vec<String> = redis::cmd("KEYS").arg("*").query(&mut redis).unwrap();
    keys.retain(|key| {
        let mut bytes: Vec<u8> = redis::cmd("DUMP").arg(key).query(&mut redis).unwrap();
        bytes.extend(key.bytes());
        let text = String::from_utf8_lossy(&bytes);
        ["instance", "label:", "node_load1", "columns", "values"].iter().any(|it| text.contains(it))
    });
    let blocks = server.blocks().into_iter();
    keys.extend(blocks.filter(|(_, block)| block.starts_with(b"HB1")).map(|(key, _)| key));
    keys
}

#[test]
fn old_values_are_converted_even_if_no_disk_has_them() {
    let (dirs, base, server) = (["plain", "converting"].map(dir), whole_hour_ms(), server());
    let (store, mut writer) = open(&dirs[0], base);
    write_rows(&mut writer, 1..10, base - 100_000);
    fill(&mut writer, base);
    drive(&mut mirror(&store, &server.url(), base), base);
    assert!(40 < readable_keys(&server).len());

    let keys = unlock(&dirs[1], "1");
    let (store, _writer) = open(&dirs[1], base);
    let mut mirror = mirror(&store, &server.url(), base);
    drive(&mut mirror, base);
    assert!(keys.status().redis.unwrap().is_converted);
    assert_eq!(readable_keys(&server), [""; 0]);
    assert_eq!(query(&store, "x{job=\"j\"}[1h]", base), (1200, vec![]));

    // Everything but the keyring still expires.
    let info = server.info("keyspace");
    let numbers: Vec<u64> = info.split(['=', ',']).filter_map(|it| it.parse().ok()).collect();
    assert_eq!(numbers[0], numbers[1] + 1, "{info}");
}

#[test]
fn history_outlives_the_key_that_it_was_written_under() {
    let dirs = ["rotating", "lagging", "old-key", "new-key"].map(dir);
    let (base, server) = (whole_hour_ms(), server());
    let start = |at: usize, digits| {
        let keys = unlock(&dirs[at], digits);
        let (store, writer) = open(&dirs[at], base);
        (keys, mirror(&store, &server.url(), base), store, writer)
    };
    let (keys, mut first, ..) = start(0, "1");
    let (_, mut lagging, _, mut writer) = start(1, "1");
    drive(&mut lagging, base);
    fill(&mut writer, base);
    drive(&mut lagging, base);
    assert_eq!(readable_keys(&server), [""; 0]);

    // The broker that wrote the blocks never gets the new key, and holds things up until it counts as gone.
    keys.change_masters(masters("12")).unwrap();
    for (now_ms, behind) in [(base, 1), (base + 700_000, 0)] {
        drive(&mut first, now_ms);
        assert_eq!(keys.status().redis.unwrap().brokers_behind, behind);
    }
    keys.change_masters(masters("2")).unwrap();
    drive(&mut first, base);

    let (_, mut outdated, store, _) = start(2, "1");
    outdated.pass(base);
    let (samples, warnings) = query(&store, "x[1h]", base);
    assert!(samples == 0 && !warnings.is_empty() && !counts(&outdated).connected);

    // Any broker puts back a keyring that Redis has lost.
    server.tell(&["DEL", "monitor:keyring"]);
    drive(&mut first, base);
    let (_, mut current, store, _) = start(3, "2");
    drive(&mut current, base);
    assert_eq!(query(&store, "x{job=\"j\"}[1h]", base), (1200, vec![]));
}

#[test]
fn the_log_of_a_lost_disk_is_recovered_only_with_the_key() {
    let (dirs, base, server) = (["lost-log", "found-log"].map(dir), whole_hour_ms(), server());
    let keys = unlock(&dirs[0], "1");
    let (store, mut writer) = open(&dirs[0], base);
    let mut log = mirror(&store, &server.url(), base).log(ConfirmedPosition::default());

    // The mirror never runs, and the clock stands still, so only sending can publish the second data key.
    for (rows, digits) in [(1..6, "1"), (6..11, "12")] {
        keys.change_masters(masters(digits)).unwrap();
        write_copied_rows(&mut writer, rows, base - 100_000);
        wait("the confirmation", || {
            log.pass(base);
            writer.synced() <= log.confirmed().through()
        });
    }
    assert_eq!(readable_keys(&server), [""; 0]);

    let keys = unlock(&dirs[1], "3");
    let (store, mut writer) = open(&dirs[1], base);
    let config = RedisConfig::at(server.url());
    let mut recover = || restore(&config, &mut writer, &mut RecoveryReport::default(), base);
    wait("the refusal", || recover().unwrap_err().to_string().contains("need the same keys"));

    keys.change_masters(masters("32")).unwrap();
    uninterrupted(recover);
    assert_eq!(query(&store, "node_load1{rack=\"r1\"}[1h]", base), (10, vec![]));
}
