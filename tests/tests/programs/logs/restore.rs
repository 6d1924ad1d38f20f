//! A backup of `strobe up` while its own agent follows a file.

use super::harness::{Program, Server, numbered};
use std::fs::{self, File};
use std::io::Write;
use strobe_tests::{Folder, run, wait};

/// The backup has to include the read positions.
#[test]
fn a_restored_agent_reads_only_the_lines_that_the_backup_lacks() {
    for is_encrypted in [false, true] {
        let folder = Folder::new("logs-restore");
        let [dir, backup, key, log] =
            ["server", "backup", "key", "app.log"].map(|name| format!("{}/{name}", folder.text()));
        let strobe = |args: &[&str]| {
            let (is_done, _, error) = run("strobe", args);
            assert!(is_done, "{error}");
        };
        strobe(&["encryption", "create", &key]);
        let keys = if is_encrypted { &["--encryption-key-file", &key][..] } else { &[] };

        let mut file = File::create(&log).unwrap();
        let mut server = Server::new(&folder, &[]);
        let up = [
            "up",
            "--dir",
            &dir,
            "--listen",
            &server.http,
            "--broker-listen",
            &server.quic,
            "--logs",
            &log,
        ];
        server.program = Program::new("strobe", &[&up, keys].concat(), folder.path().join("out"));
        let mut write = |server: &Server, numbers| {
            let lines = numbered(numbers);
            file.write_all((lines.join("\n") + "\n").as_bytes()).unwrap();
            wait("the last line is stored", || server.lines(FILES).contains(lines.last().unwrap()));
        };

        server.restart();
        write(&server, 0..100);
        strobe(&["backup", &backup, "--dir", &dir]);
        write(&server, 100..200);
        server.program.stop();

        fs::remove_dir_all(&dir).unwrap();
        strobe(&[&["restore", &backup, "--dir", &dir], keys].concat());
        server.restart();
        write(&server, 200..300);
        assert_eq!(server.lines(FILES), numbered(0..300));
    }
}

const FILES: &str = r#"{filename=~".+"}"#;
