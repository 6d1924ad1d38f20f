//! The ways in that have no acknowledgement: Graphite, and an agent's syslog, StatsD and files. All that is sent must arrive.

use super::{Judge, encode_form, reserve_address};
use std::fs::File;
use std::io::Write;
use std::net::{TcpStream, UdpSocket};
use std::process::Command;
use strobe_tests::{Process, wait};

impl Judge {
    pub(super) fn send_graphite(&mut self) {
        let values = Vec::from_iter((0..100).map(|_| self.random.below(1000_i64)));
        let first_s = self.time_ms() / 1000;
        let line = |(at, value)| format!("web.load;host=a {value} {}\n", first_s + at);
        let text = String::from_iter((0_i64..).zip(&values).map(line));
        send_over_tcp(&self.graphite[self.random.index(self.graphite.len())], &text);
        self.await_more(r#"sum(sum_over_time({"web.load", host="a"}[1h]))"#, values.iter().sum());
    }

    /// The agent has another label in each round. While it is stopped, its log file grows, and is rotated and compressed.
    pub(super) fn run_agent(&mut self) {
        let folder = self.brokers[0].folder.text().to_owned();
        let log = format!("{folder}/scale.log");
        let [syslog, statsd] = [(); 2].map(|()| reserve_address());
        let mut line_count = 0;
        if self.round > 0 {
            line_count += self.append_lines(&log, "unread");
            let rotated = format!("{log}.{}", self.round);
            std::fs::rename(&log, &rotated).unwrap();
            let compressor = if self.round == 1 { ["xz", "-q"] } else { ["zstd", "--rm"] };
            let output = Command::new(compressor[0]).args([compressor[1], &rotated]).output();
            assert!(output.unwrap().status.success());
        }
        line_count += self.append_lines(&log, "new");

        let token = self.brokers[0].command(&["token", "create"]).unwrap();
        let settings = [
            ["--broker", &self.brokers[0].quic],
            ["--token", &token],
            ["--dir", &format!("{folder}/agent")],
            ["--labels", &format!("env=stage{}", self.round)],
            ["--logs", &log],
            ["--syslog", &format!("tcp://{syslog}")],
            ["--syslog-streams-max", "20"],
            ["--statsd", &format!("udp://{statsd}")],
            ["--statsd-interval", "1s"],
        ];
        let mut agent = Process::start("strobe-agent", settings.as_flattened());

        self.await_more(r#"sum(count_over_time({filename=~".+scale.log"} [1h]))"#, line_count);
        self.send_syslog(&syslog);
        self.send_statsd(&statsd);
        assert!(agent.terminate());
    }

    /// Returns how many it has written.
    fn append_lines(&mut self, path: &str, word: &str) -> i64 {
        let count = 60 + self.random.below(100_i64);
        let line = |at| format!("{word} line {at} of round {}\n", self.round);
        let mut file = File::options().create(true).append(true).open(path).unwrap();
        file.write_all(String::from_iter((0..count).map(line)).as_bytes()).unwrap();
        count
    }

    /// More pairs of host and program than the agent keeps streams for.
    fn send_syslog(&mut self, address: &str) {
        let lines = (0..60).flat_map(|host| {
            ["cron", "kernel", "sshd"].map(|name| format!("<14>1 - sw{host} {name} - - - hello\n"))
        });
        send_over_tcp(address, &String::from_iter(lines));
        self.await_more(r#"sum(count_over_time({input="syslog"} [1h]))"#, 180);
        self.add(r#"sum(count_over_time({service_name="sshd"} [1h]))"#, 60);
        self.add(r#"sum(count_over_time({host="sw59"} [1h]))"#, 3);
    }

    /// A decrement, and two spellings of one name. The samples must keep the label of their round.
    fn send_statsd(&mut self, address: &str) {
        let round = self.round;
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let send = |text: String| socket.send_to(text.as_bytes(), address).unwrap();
        let total =
            |name| format!(r#"sum(max_over_time({name}{round}{{env="stage{round}"}}[1h]))"#);

        wait("StatsD is received", || {
            send(format!("ready{round}:1|g")) > 0 && self.value(&total("ready")) == Some(1)
        });
        send(format!("stock{round}:10000|c\nget-user{round}:1|c\nget_user{round}:5|c"));
        self.await_more(&total("stock"), 10_000);
        send(format!("stock{round}:-1|c"));
        self.await_more(&format!("sum(max_over_time(stock{round}_decrements[1h]))"), 1);
        self.add(&total("get_user"), 6);
        self.add(&format!("sum(resets(stock{round}[1h]))"), 0);
    }

    /// Adds to what a query must return, and waits until one broker returns that.
    fn await_more(&mut self, query: &str, amount: i64) {
        self.add(query, amount);
        wait(query, || self.value(query) >= Some(self.wanted[query]));
    }

    fn value(&self, query: &str) -> Option<i64> {
        let path = format!("{}?{}", super::route_of(query), encode_form(&[("query", query)]));
        self.brokers[0].http.json(&path)["data"]["result"][0]["value"][1].as_str()?.parse().ok()
    }
}

fn send_over_tcp(address: &str, text: &str) {
    wait("it listens", || {
        TcpStream::connect(address).and_then(|mut stream| stream.write_all(text.as_bytes())).is_ok()
    });
}
