//! Brokers that hang, die without a word or leave: who asks them, looks through them or sends to them notices.

use crate::support::{Agents, Cluster, now};
use nix::sys::signal::Signal;
use std::time::Duration;
use strobe_tests::{Folder, Process, free_address, http_get, run, wait};

/// It must not wait silently for a minute and end with "Resource temporarily unavailable".
#[test]
fn a_command_says_that_the_broker_hangs() {
    let (dir, address) = (Folder::new("hangs"), free_address());
    let quic = free_address();
    let args = ["up", "--dir", dir.text(), "--listen", &address, "--broker-listen", &quic];
    let mut up = Process::start("strobe", &args);
    up.line();
    let url = format!("http://{address}");
    let whom = [["--dir", dir.text()], ["--url", &url]];
    let ask = |whom: [&str; 2]| run("strobe", &["query", "1", whom[0], whom[1]]);
    wait("it answers", || whom.iter().all(|whom| ask(*whom).0));
    up.signal(Signal::SIGSTOP);
    let begun = now();
    let said = std::thread::scope(|scope| {
        let asked = whom.map(|whom| scope.spawn(move || ask(whom)));
        asked.map(|asked| asked.join().expect("it ends"))
    });
    let took = begun.elapsed();
    up.signal(Signal::SIGCONT);
    for (said, [_, whom]) in said.into_iter().zip(whom) {
        let wanted = [whom, "waiting up to 5 s for a sign of life", "is unresponsive"];
        assert!(!said.0 && wanted.iter().all(|part| said.2.contains(part)), "{said:?}");
    }
    assert!(took < Duration::from_secs(10), "{took:?}");
    wait("it goes on", || ask(whom[0]).0);
    assert!(up.terminate(), "SIGTERM ends it well");
}

/// An agent with nowhere else to go must say so before the idle timeout of 15 s.
#[test]
fn an_agent_of_a_single_broker_notices_that_it_is_silent() {
    let mut cluster = Cluster::alone("silent");
    let agents = Agents::start(&cluster, 2);
    agents.wait_until_all_are_heard();
    // Until they rest: then they look least often.
    strobe_tests::pause(6_000);
    for death in [Signal::SIGSTOP, Signal::SIGKILL] {
        cluster.signal(0, death);
        let begun = now();
        wait("they notice it", || agents.streaming() == 0);
        let took = begun.elapsed();
        println!("{death}: noticed after {took:?}");
        // Five seconds, and some for a machine that is busy with other tests.
        assert!(took < Duration::from_secs(8), "{death}: {took:?}");
        match death {
            Signal::SIGSTOP => cluster.signal(0, Signal::SIGCONT),
            _ => {
                cluster.kill(0);
                cluster.restart(0);
            }
        }
        agents.wait_until_all_are_heard();
    }
    drop(agents.stop());
    cluster.stop();
}

/// A dashboard goes where the members of the cluster are, and does not wait for one that was drained.
#[test]
fn a_dashboard_knows_who_was_drained() {
    let mut cluster = Cluster::start("drained", 3);
    let dir = Folder::new("drained-viz");
    let (_, token, _) = run("strobe", &["token", "create", "--dir", &cluster.dir(0)]);
    let named = [2, 0].map(|at| cluster.address(at).to_owned()).join(",");
    let args = ["--broker", &named, "--dir", dir.text(), "--listen", "127.0.0.1:0"];
    let start = |more: &[&str]| {
        let mut viz = Process::start("strobe-viz", &[&args[..], more].concat());
        let line = viz.line();
        let address = line.trim().split("http://").nth(1).expect("it says where it is").to_owned();
        (viz, address)
    };
    let ready = |address: &str| http_get(address, "/-/ready").is_ok_and(|said| said.0 == 200);
    let (mut viz, address) = start(&["--token", token.trim()]);
    wait("it is connected", || ready(&address));
    let (ok, _, why) = run("strobe", &["cluster", "drain", "3", "--dir", &cluster.dir(0)]);
    assert!(ok, "{why}");
    wait("broker 3 has left", || !cluster.status(0).members.iter().any(|member| member.id == 3));
    let kept = || std::fs::read_to_string(dir.path().join("viz.brokers")).unwrap_or_default();
    wait("it knows who is there", || {
        let (known, members) = (kept(), [0, 1].map(|at| cluster.address(at).to_owned()));
        let known: Vec<&str> = known.lines().skip(1).collect();
        known.len() == 2 && members.iter().all(|member| known.contains(&member.as_str()))
    });
    cluster.kill(2);
    let took = wait("it goes on with another one", || ready(&address));
    assert!(took < 5.0, "it waited for who was drained: {took}");
    assert!(viz.terminate(), "SIGTERM ends it well");

    let (mut viz, address) = start(&[]);
    let took = wait("it is connected at once", || ready(&address));
    println!("connected after {took:.2} s");
    assert!(took < 1.5, "it waited for who was drained: {took}");
    // And if the one that it is at dies, it is with the last one soon.
    cluster.kill(0);
    let took = wait("it says so, or is elsewhere", || !ready(&address));
    assert!(took < 6.0, "it noticed after {took} s");
    let took = wait("it is elsewhere", || ready(&address));
    assert!(took < 6.0, "it moved after {took} s");
    assert!(viz.terminate(), "SIGTERM ends it well");
}
