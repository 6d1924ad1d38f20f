//! A Redis on which some commands are disabled, renamed or denied.

use crate::redis::support::{
    Server, dir, free_port, mirror, open, settings, wall_ms, write_copied_rows,
};
use strobe_broker::Broker;
use strobe_store::redis::ConfirmedPosition;

/// Without `EVAL` a broker can write nothing.
#[test]
fn a_broker_does_not_start_without_an_indispensable_command() {
    let denied = |command| ["--user", "default", "on", "nopass", "~*", "+@all", command].to_vec();
    for (options, command) in [
        (["--rename-command", "EVAL", ""].to_vec(), "EVAL"),
        (["--rename-command", "HGET", "secret"].to_vec(), "HGET"),
        (denied("-eval"), "EVAL"),
        (denied("-zadd"), "ZADD"),
        (denied("-hset"), "HSET"),
    ] {
        let (server, dir) = (Server::start(free_port(), &options), dir("commands-refused"));
        let started = Broker::start(settings(&dir, &server.url(), &[]));

        let why = started.map(|broker| broker.stop()).unwrap_err().to_string();
        assert!(why.contains(&format!("does not allow {command} (")), "{options:?}: {why}");
        assert_eq!(server.keys("*"), [""; 0], "the check writes nothing");
        std::fs::remove_dir_all(dir).unwrap();
    }
}

/// Without `TIME`, rows of class `wal+redis` must still be acknowledged, and an empty broker must start.
#[test]
fn optional_commands_may_be_disabled() {
    for disabled in [&["TIME"][..], &["TIME", "INFO", "ROLE", "CLUSTER"]] {
        let options: Vec<&str> =
            disabled.iter().flat_map(|command| ["--rename-command", command, ""]).collect();
        let (server, now_ms) = (Server::start(free_port(), &options), wall_ms());
        let dirs = ["store", "broker"].map(|name| dir(&format!("commands-{name}")));

        let (store, mut writer) = open(&dirs[0], now_ms);
        let confirmed = ConfirmedPosition::default();
        write_copied_rows(&mut writer, 0..10, now_ms);
        mirror(&store, &server.url(), now_ms).log(confirmed.clone()).pass(now_ms);
        assert_eq!(confirmed.through(), writer.synced(), "{disabled:?}");

        let config = settings(&dirs[1], &server.url(), &["--durability", "wal+redis"]);
        Broker::start(config).unwrap().stop();
        dirs.iter().for_each(|dir| std::fs::remove_dir_all(dir).unwrap());
    }
}
