//! At a load of 100, the agent must keep sampling, report `process`, and stay connected.

#![expect(clippy::unwrap_used, reason = "a broken test may panic; its helpers are no tests")]

use crate::broker::{Broker, config_with, fresh_dir};
use std::io::Write;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use strobe_agent::run::Agent;

/// An agent, and on request 100 busy processes, on one CPU and in a process namespace of their own.
struct CrowdedHost {
    shell: Child,
}

impl CrowdedHost {
    fn start(agent_arguments: &[String]) -> Self {
        // With one CPU, the load is the same on every machine.
        let cpu = nix::sched::sched_getcpu().unwrap().to_string();

        // The shell is the namespace's first process, so all end when it does.
        let script = r#""$@" &
            read -r line && for i in $(seq 100); do yes >/dev/null & done; read -r line"#;
        let shell = Command::new("taskset")
            .args(["--cpu-list", &cpu])
            .args(["unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-c", script, "sh"])
            .arg(env!("CARGO_BIN_EXE_strobe-agent"))
            .args(agent_arguments)
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        Self { shell }
    }

    fn overload(&mut self) {
        self.shell.stdin.as_mut().unwrap().write_all(b"\n").unwrap();
    }
}

impl Drop for CrowdedHost {
    fn drop(&mut self) {
        // This closes the shell's input first.
        self.shell.wait().unwrap();
    }
}

#[test]
fn an_overloaded_host_misses_no_tick_and_names_the_cause() {
    let dir = fresh_dir("overload");
    let mut broker = Broker::new();
    let mut host = CrowdedHost::start(&[
        format!("--dir={}", dir.display()),
        format!("--broker={}", broker.addr()),
        format!("--token={}", broker.token),
        "--interval=500ms".to_owned(),
        "--collector.process".to_owned(),
        "--interval.process=1s".to_owned(),
    ]);
    let process_rows =
        |broker: &Broker| broker.stored.values().filter(|row| *row == "process").count();
    broker.serve(|broker| 0 < process_rows(broker));

    host.overload();
    let (ticks_before, rows_before) = (broker.ticks_ns.len(), process_rows(&broker));
    broker.serve(|broker| ticks_before + 40 <= broker.ticks_ns.len());
    let ticks = &broker.ticks_ns[ticks_before..ticks_before + 40];
    let intervals = (ticks[39] - ticks[0] + 250_000_000) / 500_000_000;

    // One tick may be lost to what else runs on this machine.
    assert!(intervals <= 40, "40 ticks took {intervals} intervals");
    assert!(18 <= process_rows(&broker) - rows_before, "{:?}", broker.stored);
    broker.serve(|broker| broker.process_names.contains("yes"));
    assert_eq!(broker.hellos.len(), 1);
}

#[test]
fn a_broker_that_is_slow_but_alive_is_given_more_time() {
    let dir = fresh_dir("slow-broker");
    let mut broker = Broker::new();
    let token = broker.token;

    // A ring that fills up would end the connection too.
    let config = config_with(&dir, broker.addr(), Some(&token), &["--ring-slots=1024".to_owned()]);
    let agent = Agent::start(&config).unwrap();
    broker.serve(|broker| 5 < broker.ticks_ns.len());

    for _ in 0..5 {
        #[expect(clippy::disallowed_methods, reason = "the broker gets no CPU for this long")]
        std::thread::sleep(Duration::from_millis(4500));
        let (sent, now_ns) = (broker.ticks_ns.len(), strobe_agent::clock::wall_ns());
        broker.serve(|broker| broker.ticks_ns[sent..].iter().any(|tick_ns| now_ns < *tick_ns));
    }

    // The first two pauses cost a connection each.
    assert!(broker.hellos.len() <= 3, "{} connections", broker.hellos.len());

    let stopping = std::thread::spawn(|| agent.stop());
    broker.serve(|_| stopping.is_finished());
    stopping.join().unwrap().unwrap();
}
