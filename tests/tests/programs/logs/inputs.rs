//! The journal and syslog, from the settings of `strobe up` to the output of `strobe logs`.

use crate::logs::harness::{Program, program_path, wall_ns};
use std::io::Write;
use std::net::TcpStream;
use std::process::Command;
use strobe_tests::{Folder, reserve_address, wait};

#[test]
fn the_journal_and_syslog_are_searchable_once_after_a_kill() {
    let folder = Folder::new("log-inputs");
    let root = folder.path().to_str().unwrap();
    let write_journal = |message: &str| {
        let time_us = wall_ns() / 1000;
        let times = format!("__REALTIME_TIMESTAMP={time_us}\n__MONOTONIC_TIMESTAMP={time_us}");
        let fields = format!("_BOOT_ID={:032x}\n_SYSTEMD_UNIT=shop.service\nPRIORITY=3", 7);
        let export = format!("{root}/export");
        std::fs::write(&export, format!("{times}\n{fields}\nMESSAGE={message}\n\n")).unwrap();
        let mut remote = Command::new("/lib/systemd/systemd-journal-remote");
        let written = remote.args(["--output", &format!("{root}/a.journal"), &export]).output();
        assert!(written.expect("scripts/setup installs it").status.success());
    };

    let config = format!("{root}/strobe.toml");
    std::fs::write(&config, format!("[agent.logs]\njournal_directories = ['{root}']\n")).unwrap();
    let dir = format!("{root}/state");
    let syslog = reserve_address();
    let args = ["up", "--no-viz", "--journal", "--config", &config, "--dir", &dir];
    let mut strobe = Program::new("strobe", &args, folder.path().join("strobe.out"));
    strobe.command().args(["--broker-listen", &reserve_address()]);
    strobe.command().args(["--syslog", &format!("tcp://{syslog}")]);

    let search = |query: &str| {
        let mut command = Command::new(program_path("strobe"));
        let output = command.args(["logs", "--raw", "--dir", &dir, query]).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let queries = [
        r#"{input="journal", unit="shop.service"} | detected_level="error""#,
        r#"{input="syslog", host="sw1", service_name="ports"} | severity="warning""#,
    ];
    let mut expected = String::new();
    for message in ["before the kill", "after the kill"] {
        strobe.start();
        write_journal(message);
        wait("syslog is received", || {
            TcpStream::connect(&syslog)
                .and_then(|mut stream| writeln!(stream, "<12>1 - sw1 ports - - - {message}"))
                .is_ok()
        });

        expected = format!("{expected}{message}\n");
        for query in queries {
            wait(query, || search(query).contains(message));
            assert_eq!(search(query), expected);
        }
        strobe.kill();
    }
}
