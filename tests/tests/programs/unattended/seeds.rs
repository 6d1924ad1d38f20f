//! A cluster that forms from its settings.

use super::{LoggedProgram, strobe};
use crate::copies::site::{Acknowledged, are_settled};
use serde_json::Value;
use std::fs;
use strobe_tests::{Folder, http_get, query, reserve_address, run, wait};

#[test]
fn a_cluster_forms_by_itself_and_a_lost_disk_founds_no_second_one() {
    let work = Folder::new("seeds");
    let mut names = [(); 3].map(|()| reserve_address());
    names.sort();
    let http = [(); 3].map(|()| reserve_address());
    assert!(run("strobe", &["cluster", "secret", &format!("{}/secret", work.text())]).0);
    assert!(run("strobe", &["encryption", "create", &format!("{}/key", work.text())]).0);
    let start = |at: usize| {
        let (name, mut seeds) = (&names[at], names.clone());
        seeds.rotate_left(at);
        let place = format!(
            "--listen {} --broker-listen {name} --broker-name {name} --seeds {}",
            http[at],
            seeds.join(",")
        );
        let rest =
            "--cluster-secret secret --encryption-key-file key --set broker.durability=wal+peer";
        LoggedProgram::start(
            &work,
            &format!("b{at}"),
            &format!("strobe up --no-agent --sign-in never {place} {rest}"),
        )
    };
    let is_ready = |at: usize| http_get(&http[at], "/-/ready").is_ok_and(|it| it.0 == 200);
    let status =
        || serde_json::from_str::<Value>(&strobe(&work, "b0", "cluster status --json")).unwrap();
    let await_all = || {
        wait("all are ready", || (0..3).all(is_ready));
        wait("all have copies", || {
            are_settled(
                &http_get(&http[0], "/api/strobe/v1/cluster").unwrap().1.parse().unwrap(),
                3,
            )
        });
    };

    // An agent that comes too early keeps trying.
    let first = start(0);
    let agent = LoggedProgram::agent(
        &work,
        "web",
        &format!("--broker {} --token-file secret/agent-token --instance web", names[0]),
    );
    agent.await_text("has not joined its cluster yet");
    let others = [start(1), start(2)];
    await_all();
    wait("the host reports", || query(&http[1], "up{instance='web'}").len() == 1);
    assert!(strobe(&work, "b2", "user list").contains("admin"));
    let token = fs::read_to_string(work.path().join("secret/agent-token")).unwrap();
    assert!(strobe(&work, "b1", &format!("token revoke {token}")).contains("is revoked"));
    let cluster = status()["cluster"].clone();
    let mut sent = Acknowledged::new();
    sent.send_to_each(&http);

    drop((first, others));
    fs::remove_dir_all(work.path().join("b0")).unwrap();
    let mut first = start(0);
    first.await_text(&format!("{}: no reply", names[2]));
    first.process.terminate();
    assert!(first.output().contains("stopped while waiting"));

    let second = start(1);
    second.await_text("Strobe is ready");
    assert!(!is_ready(1), "it cannot catch up without a quorum");
    let _rest = [start(0), start(2)];
    await_all();
    assert_eq!((&status()["cluster"], &status()["broker"]), (&cluster, &4.into()));
    sent.assert_at(&http[0]);
    assert!(strobe(&work, "b0", "token list").contains("revoked"));
}

#[test]
fn wrong_settings_and_another_secret_are_refused() {
    let work = Folder::new("seed-mistakes");
    let name = reserve_address();
    let start = |flags: &str| {
        LoggedProgram::start(&work, "b", &format!("strobe-broker --broker-listen {name} {flags}"))
    };
    let with = |secret: &str| {
        start(&format!("--seeds {name} --broker-name {name} --cluster-secret {secret}"))
    };
    start("--seeds a:1").await_text("requires broker.name");
    start("--seeds a --broker-name a --cluster-secret s").await_text("HOST:PORT");
    start("--seeds a:1 --broker-name b:1 --cluster-secret s").await_text("one of broker.seeds");
    with("one").await_text("strobe cluster secret");

    for secret in ["one", "other"] {
        assert!(run("strobe", &["cluster", "secret", &format!("{}/{secret}", work.text())]).0);
    }
    with("one").await_text("created the user admin");
    with("other").await_text("another certificate authority");
}
