//! A cluster that is restored from its archive by one command on each machine.

use super::{LoggedProgram, strobe};
use crate::copies::site::Acknowledged;
use std::fs;
use strobe_tests::{Folder, escape, http_get, reserve_address, run, wait};

struct ArchivedCluster {
    work: Folder,
    names: [String; 3],
    http: [String; 3],
}

impl ArchivedCluster {
    fn start(&self, at: usize, flags: &str) -> LoggedProgram {
        let place = format!("--listen {} --broker-listen {}", self.http[at], self.names[at]);
        let line = format!(
            "strobe up --no-agent --sign-in never --archive archive --encryption-key-file key {place} {flags}"
        );
        LoggedProgram::start(&self.work, &format!("b{at}"), &line)
    }

    fn seeds(&self, at: usize) -> String {
        format!("--broker-name {} --seeds {}", self.names[at], self.names.join(","))
    }

    fn command(&self, at: usize, line: &str) -> String {
        strobe(&self.work, &format!("b{at}"), line)
    }

    fn warnings(&self, at: usize) -> Option<String> {
        let (_, body) = http_get(
            &self.http[at],
            &format!("/api/v1/query?query={}", escape("count_over_time(ledger[1h])")),
        )
        .ok()?;
        Some(crate::model::query::excusing_warnings(&body.parse().ok()?).concat())
    }

    /// Checks that all brokers have everything, sends more, and uploads it.
    fn check_and_upload(&self, sent: &mut Acknowledged) {
        wait("three brokers vote", || {
            self.command(0, "cluster status --json").matches(r#""voter""#).count() == 3
        });
        wait("no query warns of more than the time since the snapshot", || {
            (0..3).all(|at| self.warnings(at).as_deref() == Some(""))
        });
        sent.send_to_each(&self.http);
        self.http.iter().for_each(|address| sent.assert_at(address));
        for at in 0..3 {
            let said = self.command(at, "archive sync");
            assert!(said.contains("has all data"), "{said}");
        }
    }

    fn lose_all(&self) {
        (0..3).for_each(|at| fs::remove_dir_all(self.work.path().join(format!("b{at}"))).unwrap());
    }

    fn folders(&self) -> String {
        run("strobe", &["archive", "list", &format!("{}/archive", self.work.text())]).1
    }
}

fn sorted_addresses() -> [String; 3] {
    let mut names = [(); 3].map(|()| reserve_address());
    names.sort();
    names
}

#[test]
fn a_cluster_is_restored_by_one_command_on_each_machine() {
    let mut site = ArchivedCluster {
        work: Folder::new("one-step"),
        names: sorted_addresses(),
        http: sorted_addresses(),
    };
    let work = site.work.text().to_owned();
    fs::create_dir(format!("{work}/archive")).unwrap();
    assert!(run("strobe", &["cluster", "secret", &format!("{work}/secret")]).0);
    assert!(run("strobe", &["encryption", "create", &format!("{work}/key")]).0);
    let seeded = |site: &ArchivedCluster, at, flags: &str| {
        site.start(at, &format!("{} --cluster-secret secret {flags}", site.seeds(at)))
    };
    let mut sent = Acknowledged::new();

    let running = [0, 1, 2].map(|at| seeded(&site, at, ""));
    site.check_and_upload(&mut sent);
    assert!(site.command(1, "status").contains("last archive snapshot"));
    drop(running);
    site.lose_all();

    let empty = [0, 1, 2].map(|at| seeded(&site, at, ""));
    empty[0].await_text("Start each broker with --restore");
    drop(empty);

    // The founder waits for a majority, and the cluster warns until the last broker has come.
    let first = seeded(&site, 0, "--restore");
    first.await_text("it takes a majority");
    let second = seeded(&site, 1, "--restore");
    second.await_text("Strobe is ready");
    wait("one broker is awaited", || {
        site.warnings(0).is_some_and(|text| text.matches("has not been restored").count() == 1)
    });
    assert!(site.command(0, "status").contains("has not been restored"));
    let third = seeded(&site, 2, "--restore");
    site.check_and_upload(&mut sent);
    assert_eq!(site.folders().matches("replaced by").count(), 3, "{}", site.folders());
    drop((first, second, third));
    site.lose_all();

    // Without seeds, each keeps its address.
    let running = [0, 1, 2].map(|at| site.start(at, "--restore"));
    site.check_and_upload(&mut sent);
    drop(running);
    site.lose_all();

    // New machines need no cluster secret.
    site.names = sorted_addresses();
    let _running = [0, 1, 2].map(|at| site.start(at, &format!("{} --restore", site.seeds(at))));
    site.check_and_upload(&mut sent);
    assert_eq!(site.folders().matches("current").count(), 3, "{}", site.folders());
}

#[test]
fn a_single_broker_restores_itself_once_and_does_not_guess_among_folders() {
    let site = ArchivedCluster {
        work: Folder::new("one-broker"),
        names: sorted_addresses(),
        http: sorted_addresses(),
    };
    fs::create_dir(site.work.path().join("archive")).unwrap();
    assert!(run("strobe", &["encryption", "create", &format!("{}/key", site.work.text())]).0);
    let lose = || fs::remove_dir_all(site.work.path().join("b0")).unwrap();
    let mut sent = Acknowledged::new();
    let run_with = |flags: &str, sent: &mut Acknowledged| {
        let _running = site.start(0, flags);
        sent.send_to_each(&site.http[..1]);
        sent.assert_at(&site.http[0]);
        assert!(site.command(0, "archive sync").contains("has all data"));
    };

    site.start(0, "--restore").await_text("there is no archive at this address");
    run_with("", &mut sent);
    lose();
    run_with("--restore", &mut sent);
    run_with("--restore", &mut sent);
    let folders = site.folders();
    let own =
        folders.lines().find(|line| line.contains("current")).unwrap().split(' ').next().unwrap();

    // A service manager has started it on the empty disk.
    lose();
    run_with("", &mut Acknowledged::new());
    lose();
    site.start(0, "--restore").await_text("2 folders of the archive may be this broker's");
    run_with(&format!("--restore --restore-id {own}"), &mut sent);
}
