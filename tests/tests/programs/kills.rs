//! A broker that is killed again and again in the midst of writing has all that it acknowledged.
//!
//! `STROBE_ROUNDS` sets the number of kills.

use std::time::Duration;
use strobe_test_support::few_or_all;
use strobe_tests::ledger::LedgerWriter;
use strobe_tests::{Folder, Process, free_address, http_get, pause, wait};
use strobe_wire::random::SeededRandom;

/// `make release-check` kills it a thousand times.
#[test]
fn what_was_acknowledged_survives_every_kill() {
    let rounds = std::env::var("STROBE_ROUNDS")
        .map_or_else(|_| few_or_all(3, 1000), |text| text.parse().expect("a number"));
    let folder = Folder::new("kills");
    let address = free_address();
    let mut writer = LedgerWriter::new("kills", 20);
    let mut random = SeededRandom::new(1);

    for round in 1..=rounds {
        let mut server = start(&folder, &address);

        // The blow falls at another moment of a commit, a seal or a start each time.
        let lives = Duration::from_millis(20 + random.below(400));
        let killer = std::thread::spawn(move || {
            pause(u64::try_from(lives.as_millis()).expect("short"));
            server.kill();
        });
        while writer.send(&address) || !killer.is_finished() {}
        killer.join().expect("it was killed");

        if round % 100 == 0 || round == rounds {
            let server = start(&folder, &address);
            let missing = writer.missing(&address);
            assert!(missing.is_empty(), "after {round} kills: {missing:#?}");
            println!("{round} kills: all of {} samples are there", writer.samples());
            drop(server);
        }
    }
    assert!(rounds <= writer.acknowledged(), "each life acknowledged something, on average");
}

/// Starts it on what the last life left.
fn start(folder: &Folder, address: &str) -> Process {
    let args = ["up", "--no-agent", "--listen", address, "--broker-listen", "127.0.0.1:0", "--dir"];
    let server = Process::start("strobe", &[&args[..], &[folder.text()]].concat());
    wait("it is ready", || matches!(http_get(address, "/-/ready"), Ok((200, _))));
    server
}
