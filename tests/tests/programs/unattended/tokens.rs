//! Reusable tokens.

use super::LoggedProgram;
use crate::copies::site::CopySite;
use crate::support::Cluster;
use std::fs;
use strobe_tests::{Folder, wait};

#[test]
fn a_single_broker_enforces_the_terms_of_a_token() {
    let cluster = Cluster::alone_with("reusable", &["--no-agent"], |_| {});
    check(CopySite { cluster, http: Vec::new() });
}

#[test]
fn a_cluster_enforces_the_terms_of_a_token() {
    check(CopySite::start("reusable", ["copies=2"; 3]));
}

#[test]
fn a_renamed_host_is_welcomed_without_a_quorum() {
    let site = CopySite::start("vetting", ["copies=2"; 3]);
    let work = Folder::new("vetting-agents");
    site.command(0, "token create --reusable");
    let token = site.command(0, "token create");
    let mut agent = LoggedProgram::agent(
        &work,
        "web",
        &format!("--broker {} --instance web --token {token}", site.cluster.address(0)),
    );
    site.await_text(0, "hosts", "web");
    let owner = site.cluster.await_owner();

    agent.process.terminate();
    (0..3)
        .filter(|at| *at != owner)
        .for_each(|at| site.cluster.signal(at, nix::sys::signal::Signal::SIGSTOP));
    let _agent = LoggedProgram::agent(
        &work,
        "web",
        &format!("--broker {} --instance renamed", site.cluster.address(owner)),
    );
    wait("it is back", || {
        site.cluster.sessions(owner) == 1 && site.command(owner, "hosts").contains("renamed")
    });
}

/// The namesake's shard moves to such a broker, where it must not send as the other host.
#[test]
fn a_namesake_keeps_its_name_at_a_broker_that_knows_neither_host() {
    let mut site = CopySite::start("namesake", ["copies=2"; 3]);
    let work = Folder::new("namesake-agents");
    let token = site.command(0, "token create --reusable");
    let flags = format!("--broker {} --instance db --token {token}", site.cluster.address(0));
    let mut first = LoggedProgram::agent(&work, "first", &flags);
    site.await_text(0, "hosts", "db");
    let _second = LoggedProgram::agent(&work, "second", &flags);
    site.await_text(0, "hosts", "db~");

    wait("both are counted", || (0..3).map(|at| site.cluster.sessions(at)).sum::<usize>() == 2);
    first.process.terminate();

    // The name is replicated in the background, since a host must be welcomed without a quorum too.
    strobe_tests::pause(2000);
    let owner = site.cluster.await_owner();
    site.cluster.kill(owner);
    let others = [1, 2].map(|step| (owner + step) % 3);
    wait("it has moved", || others.iter().any(|at| site.cluster.sessions(*at) == 1));
    let moved_s = crate::access::client::now_ms() / 1000 + 1;
    let senders = || {
        Vec::from_iter(
            site.cluster
                .query(others[0], &format!("(timestamp(node_load1) > {moved_s}) * 0"))
                .0
                .into_keys(),
        )
    };
    wait("it sends", || !senders().is_empty());
    assert!(senders()[0].starts_with("db~"), "{:?}", senders());
}

fn check(mut site: CopySite) {
    let work = Folder::new("reusable-agents");
    let file = |name: &str| work.path().join(name);
    let last = site.cluster.brokers.len() - 1;
    let broker = format!("--broker {}", site.cluster.address(last));
    let agent = |dir: &str, flags: &str| {
        LoggedProgram::agent(&work, dir, &format!("{broker} --token-file token {flags}"))
    };
    let token =
        site.command(0, "token create --reusable --hosts 2 --labels team=red --ephemeral 2s");
    fs::write(file("token"), format!("\u{feff}{}\r\n", token.trim())).unwrap();
    let _db = agent("db", &format!("--instance db --token {}", site.command(0, "token create")));
    site.await_text(0, "hosts", "db");

    // Neither the name nor the id of a live host can be taken, and the token's labels win.
    fs::create_dir(file("same-id")).unwrap();
    fs::copy(file("db/host.toml"), file("same-id/host.toml")).unwrap();
    agent("same-id", "").await_text("is enrolled already");
    let _namesake = agent("namesake", "--instance db");
    let mut web = agent("web", "--instance web --labels team=blue");
    let names = |site: &CopySite, team: &str| {
        Vec::from_iter(
            site.cluster.query(0, &format!("node_load1{{team='{team}'}} * 0")).0.into_keys(),
        )
    };
    wait("both report", || names(&site, "red").len() == 2);
    assert!(names(&site, "red")[0].starts_with("db~"));
    agent("third", "").await_text("the token is used up");
    LoggedProgram::start(
        &work,
        "viz",
        &format!("strobe-viz {broker} --listen 127.0.0.1:0 --token {token}"),
    )
    .await_text("only for agents");

    let listed = site.command(0, "token list");
    assert!(listed.contains("2 of 2"), "{listed}");
    site.command(0, &format!("token revoke {:.16}", listed.lines().nth(1).unwrap()));
    agent("third", "").await_text("the token is revoked");

    web.process.terminate();
    wait("it retires", || !site.command(last, "hosts").contains("web"));
    fs::write(file("token"), site.command(0, "token create --reusable")).unwrap();
    fs::copy(file("web/host.toml"), file("same-id/host.toml")).unwrap();
    agent("same-id", "").await_text("is enrolled already");
    site.cluster.kill(last);
    site.cluster.restart(last);
    fs::remove_file(file("token")).unwrap();
    fs::create_dir(file("texts")).unwrap();
    fs::write(file("texts/a.prom"), "node_load1{team=\"blue\"} 1\n").unwrap();
    let _web = agent("web", "--instance back --labels team=blue --textfiles texts");
    wait("the series is refused", || {
        site.cluster.get(0, "/api/strobe/v1/hosts", "").to_string().contains("contradicts")
    });
    site.await_text(0, "hosts", "back");
    wait("its terms have stayed", || names(&site, "red").contains(&"back".to_owned()));
    assert_eq!(names(&site, "blue"), [""; 0]);
}
