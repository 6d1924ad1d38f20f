//! `--encryption-key-file`: names that were planted in a broker are in none of its files or backups.

use crate::access::support::{TestStrobe, now_ms, reserve_address};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use strobe_tests::ledger::LedgerWriter;
use strobe_tests::{Folder, Process, binary, http_get, query, run, wait};

/// `strobe up` with its agent, open on loopback.
struct PlantedStrobe {
    process: Option<Process>,
    folder: Folder,
    http: String,
    ledger: LedgerWriter,
}

impl PlantedStrobe {
    fn new(name: &str) -> Self {
        let (folder, ledger) = (Folder::new(name), LedgerWriter::new("planted-writer", 20));
        let strobe = Self { process: None, folder, http: reserve_address(), ledger };
        fs::create_dir_all(strobe.folder.path()).expect("a folder");
        strobe.ok("encryption create @/key");
        strobe
    }

    /// Splits a command line, in which `@` stands for the test's folder.
    fn words(&self, line: &str) -> Vec<String> {
        line.split_whitespace().map(|word| word.replace('@', self.folder.text())).collect()
    }

    fn run(&self, line: &str) -> Result<String, String> {
        let words = self.words(line);
        let (is_done, out, error) =
            run("strobe", &Vec::from_iter(words.iter().map(String::as_str)));
        if is_done { Ok(out) } else { Err(out + &error) }
    }

    fn ok(&self, line: &str) -> String {
        self.run(line).unwrap_or_else(|why| panic!("{line}: {why}"))
    }

    fn refused(&self, line: &str, wanted: &str) {
        let why = self.run(line).expect_err(line);
        assert!(why.contains(wanted), "{line}: {why}");
    }

    fn up_line(&self, args: &str) -> String {
        format!(
            "up --listen {} --broker-listen 127.0.0.1:0 --default-rules false \
             --set agent.instance=planted-host {args}",
            self.http
        )
    }

    /// Kills the running process, if there is one, and starts another.
    fn start(&mut self, args: &str) {
        self.kill();
        let log = self.folder.path().join("log");
        let mut command = Command::new(binary("strobe"));
        let mut process =
            Process::start_logged(command.args(self.words(&self.up_line(args))), &log);
        wait("it is ready", || {
            assert!(process.is_running(), "{:?}", fs::read_to_string(&log));
            matches!(http_get(&self.http, "/-/ready"), Ok((200, _)))
        });
        self.process = Some(process);
    }

    fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill();
        }
    }

    /// Puts names into the WAL, the registry, the agreed state and the audit log.
    fn plant(&mut self) {
        wait("a write", || self.ledger.send(&self.http));
        wait("the agent's rows", || !query(&self.http, "node_load1").is_empty());
        let silence =
            "silence add team=planted-team --for 1h --comment planted-comment --dir @/state";
        wait("a silence", || self.run(silence).is_ok());
    }

    fn assert_complete(&self, dir: &str) {
        assert_eq!(self.ledger.missing(&self.http), [""; 0]);
        for (line, name) in [("hosts", "planted-host"), ("silence", "planted-comment")] {
            let line = format!("{line} --dir {dir}");
            wait(name, || self.run(&line).is_ok_and(|out| out.contains(name)));
        }
    }

    fn readable(&self, dir: &str) -> Vec<PathBuf> {
        readable_files(&self.folder.path().join(dir))
    }
}

fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for path in fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()) {
        all.extend(contents(&path));
        all.extend(fs::read(&path).map(|bytes| (path, bytes)));
    }
    all
}

fn readable_files(dir: &Path) -> Vec<PathBuf> {
    let mut all = contents(dir);
    assert!(5 < all.len(), "{} is nearly empty", dir.display());
    all.retain(|_, bytes| {
        let text = String::from_utf8_lossy(bytes);
        ["planted-", "PRIVATE KEY", "node_load1", "outcome"].iter().any(|word| text.contains(word))
    });
    all.into_keys().collect()
}

#[test]
fn a_plain_directory_is_converted_and_then_needs_its_key() {
    let mut strobe = PlantedStrobe::new("encryption-on");
    strobe.start("--dir @/state");
    strobe.plant();
    strobe.refused("encryption status --dir @/state", "unencrypted");
    assert!(5 <= strobe.readable("state").len(), "the search finds what is plain");

    // The second start interrupts the conversion.
    strobe.start(ENCRYPTED);
    strobe.start(ENCRYPTED);
    wait("the conversion", || strobe.run("encryption status --dir @/state").is_ok());
    strobe.assert_complete("@/state");
    strobe.ok("audit --verify --dir @/state");
    strobe.kill();
    assert_eq!(strobe.readable("state"), Vec::<PathBuf>::new());

    let state = strobe.folder.path().join("state");
    strobe.refused("encryption create @/key", "already exists");
    strobe.ok("encryption create @/other");
    strobe.ok("encryption create @/state/inside");
    let before = contents(&state);
    for (args, wanted) in [
        ("", "is encrypted; specify its key file"),
        ("--encryption-key-file @/other", "the key file contains only"),
        ("--encryption-key-file @/absent", "cannot read"),
        ("--encryption-key-file @/log", "line 1 is not a valid key"),
        ("--encryption-key-file @/state/inside", "move it elsewhere"),
    ] {
        strobe.refused(&strobe.up_line(&format!("--dir @/state {args}")), wanted);
    }
    strobe.refused("store check @/state", "is encrypted");
    assert!(contents(&state) == before, "a refusal changes nothing");

    for name in ["keyring", "keyring.copy"] {
        fs::remove_file(state.join(name)).expect("it exists");
    }
    strobe.refused(&strobe.up_line(ENCRYPTED), "`keyring` file is missing");
}

#[test]
fn keys_change_under_load_and_a_backup_needs_those_of_its_time() {
    let mut strobe = PlantedStrobe::new("encryption-rotate");
    strobe.start(ENCRYPTED);
    strobe.plant();

    // A separate dashboard would keep such a file, and has no key.
    let folder = strobe.folder.path().to_owned();
    fs::write(folder.join("state/viz.pem"), "planted-identity").expect("it is writable");
    strobe.refused("encryption status --dir @/state", "viz.pem");
    strobe.ok("backup @/early --dir @/state");
    fs::remove_file(folder.join("state/viz.pem")).expect("it exists");

    for step in ["rotate", "retire", "rotate", "retire"] {
        let (mut ledger, http) = (
            LedgerWriter::new(&format!("planted-{}", strobe.ledger.samples()), 20),
            strobe.http.clone(),
        );
        std::thread::scope(|scope| {
            // It writes until the kill.
            scope.spawn(|| while ledger.send(&http) {});
            let changed = strobe.run(&format!("encryption {step} --dir @/state"));
            let is_written = (0..10).any(|_| strobe.ledger.send(&http));
            strobe.kill();
            assert!(changed.is_ok() && is_written, "{changed:?}");
        });
        strobe.start(ENCRYPTED);
        assert_eq!(ledger.missing(&http), [""; 0]);
    }
    strobe.assert_complete("@/state");
    strobe.kill();
    assert_eq!(
        [strobe.readable("state"), strobe.readable("early")].concat(),
        Vec::<PathBuf>::new()
    );

    let retired = "--encryption-key-file @/key.retired";
    strobe.refused(
        &strobe.up_line(&format!("--dir @/state {retired}")),
        "the key file contains only",
    );
    strobe.refused("backup check @/early", "is encrypted");
    strobe.refused("restore @/early --dir @/copy --encryption-key-file @/key", "contains only");
    strobe.ok(&format!("restore @/early --dir @/copy {retired}"));
    assert_eq!(strobe.readable("copy"), [folder.join("copy/viz.pem")]);
    assert!(strobe.ok(&format!("encryption read @/early/audit.log {retired}")).contains("silence"));

    strobe.start(&format!("--dir @/copy {retired}"));
    assert_eq!(query(&strobe.http, "last_over_time(ledger[1h])").len(), 20);
}

#[test]
fn the_local_agents_spool_is_encrypted_and_sent_later() {
    let mut strobe = PlantedStrobe::new("encryption-spool");
    let spool = strobe.folder.path().join("state/agent/spool");

    // No disk has this much room, so nothing is acknowledged, and a stop moves the rows to the spool.
    wait("spooled rows", || {
        strobe.start(&format!("{ENCRYPTED} --set broker.free_min=900000GiB"));
        strobe_tests::pause(3000);
        assert!(strobe.process.take().expect("it runs").terminate());
        contents(&spool).values().any(|bytes| 2000 < bytes.len())
    });
    assert_eq!(strobe.readable("state"), Vec::<PathBuf>::new());

    let spooled = format!("count_over_time(node_load1[1h] @ {}e-3)", now_ms());
    strobe.start(ENCRYPTED);
    wait("the spooled rows", || !query(&strobe.http, &spooled).is_empty());
}

#[test]
fn a_cluster_follows_the_key_file_and_is_restored_from_a_backup() {
    let mut copy = PlantedStrobe::new("encryption-cluster");
    let key = format!("{}/key", copy.folder.text());
    let cluster = TestStrobe::start_cluster("encrypted", &["--encryption-key-file", &key]);
    cluster[0].add_user("planted-user", "viewer", "");

    // The others share the file, and are told nothing.
    cluster[0].command(&["encryption", "rotate"]).expect("a new key");
    for broker in &cluster {
        broker.wait_for_line("the encryption keys are now");
        broker.sign_in("planted-user");
        broker.command(&["encryption", "status"]).expect("all is encrypted");
        assert_eq!(readable_files(broker.dir().as_ref()), Vec::<PathBuf>::new());
    }

    let backup = format!("backup @/backup --dir {}", cluster[0].dir());
    wait("a backup", || copy.run(&backup).is_ok());
    drop(cluster);
    copy.ok(&format!("restore @/backup {ENCRYPTED}"));
    assert_eq!([copy.readable("backup"), copy.readable("state")].concat(), Vec::<PathBuf>::new());

    copy.start(&format!("{ENCRYPTED} --no-agent"));
    let users = || copy.run("user list --dir @/state").unwrap_or_default();
    wait("the restored user", || users().contains("planted-user"));
}

const ENCRYPTED: &str = "--dir @/state --encryption-key-file @/key";
