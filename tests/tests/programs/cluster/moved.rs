//! A broker's name gets another IP address, and the others must dial the new one.

use crate::logs::harness::program_path;
use std::process::Command;
use strobe_tests::{Folder, Process, http_get, query, reserve_address, wait};

#[test]
fn brokers_agents_and_viz_follow_a_name_to_its_new_address() {
    let folder = Folder::new("moved");
    let [first, second, http] = [(); 3].map(|()| reserve_address());
    let [first_name, second_name] =
        [("first", &first), ("second", &second)].map(|(name, at)| at.replace("127.0.0.1", name));
    let set_address = |ip: &str| {
        std::fs::write(folder.path().join("hosts"), format!("{ip} first\n127.0.0.1 second\n"))
            .unwrap();
    };

    // Each program gets the test's own /etc/hosts.
    let command = |line: &str| {
        let (program, args) = line.split_once(' ').unwrap();
        let mut command = Command::new("unshare");
        command.args(["-Urm", "sh", "-c", r#"mount --bind hosts /etc/hosts && exec "$0" "$@""#]);
        command.arg(program_path(program)).args(args.split_whitespace()).current_dir(folder.path());
        command
    };
    let start =
        |line: String| Process::start_logged(&mut command(&line), &folder.path().join("log"));
    let strobe = |args: &str| {
        let mut printed = String::new();
        wait(args, || {
            let output = command(&format!("strobe {args}")).output().unwrap();
            printed = String::from_utf8(output.stdout).unwrap();
            output.status.success()
        });
        printed
    };

    set_address("127.0.0.1");
    let mut moving = start(format!("strobe-broker --dir 1 --broker-listen {first}"));
    let _staying = start(format!("strobe-broker --dir 2 --broker-listen {second}"));
    strobe(&format!("cluster init --dir 1 --address {first_name}"));
    let token = strobe("cluster token --dir 1");
    strobe(&format!("cluster join {first_name} --dir 2 --address {second_name} --token {token}"));
    let _clients = [
        format!("strobe-viz --dir viz --listen {http}"),
        "strobe-agent --dir agent --instance web".to_owned(),
    ]
    .map(|client| {
        start(format!("{client} --broker {first_name} --token {}", strobe("token create --dir 1")))
    });
    let is_up = || matches!(http_get(&http, "/api/v1/query?query=1"), Ok((200, _)));
    wait("the agent sends", || is_up() && !query(&http, "node_load1").is_empty());

    assert!(moving.terminate());
    let _moved = start(format!(
        "strobe-broker --dir 1 --broker-listen {}",
        first.replace("127.0.0.1", "127.0.0.2")
    ));
    wait("the status does not hide it", || {
        let status = strobe("cluster status --dir 2");
        status.contains("did not respond") || status.contains("down")
    });

    set_address("127.0.0.2");
    wait("the other broker reaches it", || {
        !strobe("query --dir 2 --json node_load1").contains("warnings")
    });
    wait("new samples arrive", || {
        is_up() && !query(&http, "count_over_time(node_load1[2s])").is_empty()
    });
}
