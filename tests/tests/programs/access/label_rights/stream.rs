//! The live stream of a limited person, and rights that change under a stream or a query.

use super::teams::{self, MARKER, SHOP};
use crate::access::client::{ClientStream, HttpClient};
use crate::access::support::{StrobeSetup, TestStrobe, until_available};
use serde_json::{Value, json};
use strobe_tests::wait;
use tungstenite::{ClientRequestBuilder, Message, WebSocket};

/// A page that watches the fleet or a host.
pub(super) struct LiveClient(WebSocket<Box<dyn ClientStream>>);

impl LiveClient {
    pub(super) fn watch(client: &HttpClient, watch: &Value) -> Self {
        let url = format!("ws://{}/live", client.address).parse().expect("a URL");
        let headers = client.headers.iter().filter_map(|line| line.split_once(": "));
        let request = headers
            .fold(ClientRequestBuilder::new(url), |it, (name, value)| it.with_header(name, value));

        let mut socket = None;
        wait("the stream opens", || {
            socket = tungstenite::client(request.clone(), client.connect().expect("a server")).ok();
            socket.is_some()
        });
        let mut live = Self(socket.expect("it has opened").0);
        live.switch_to(watch);
        live
    }

    fn switch_to(&mut self, watch: &Value) {
        self.0.send(Message::text(json!({ "watch": watch }).to_string())).expect("an open stream");
    }

    /// Returns the messages up to the first that has `text`, one on each line.
    pub(super) fn read_until(&mut self, text: &str) -> String {
        let mut seen = String::new();
        let begun = crate::support::now();
        while !seen.lines().next_back().is_some_and(|last| last.contains(text)) {
            assert!(begun.elapsed() < strobe_tests::WAIT_LIMIT, "no {text} in {seen:.3000}");
            seen += &format!("{}\n", self.0.read().expect("an open stream"));
        }
        seen
    }
}

#[test]
fn a_stream_has_only_what_is_in_scope_and_is_narrowed_while_open() {
    let strobe = TestStrobe::start("label-stream", &[]);
    let all = strobe.with_key(&strobe.create_key("all", "viewer", ""));
    let [own, hidden] = teams::start_hosts(&strobe, &all);
    strobe.add_user("clerk", "viewer", r#"team=~"shop|zqx-bank""#);
    let clerk = strobe.sign_in("clerk");

    let history = teams::history_request();
    let of_host = |id| json!({ "host": id, "names": ["node_load1"], "history": history });
    let mut fleet = LiveClient::watch(&clerk, &json!({ "fleet": true, "history": history }));
    let mut vault = LiveClient::watch(&clerk, &of_host(&hidden.id));
    assert!(fleet.read_until("snapshot").contains(MARKER));
    vault.read_until(ROW);

    until_available(|| strobe.owner("POST", "users/set", &[("name", "clerk"), ("only", SHOP)]));
    let table = fleet.read_until(r#""type":"fleet","#).lines().next_back().unwrap().to_owned();
    let seen = table + &fleet.read_until("snapshot") + &fleet.read_until("fleet_delta");
    assert!(seen.contains("till") && !seen.contains(MARKER), "{seen}");

    // A row that reaches the witness would have reached the older stream too.
    vault.read_until("not_found");
    LiveClient::watch(&all, &of_host(&hidden.id)).read_until(ROW);
    vault.switch_to(&of_host(&own.id));
    let seen = vault.read_until(ROW);
    assert!(seen.contains(&own.id) && !seen.contains(&hidden.id), "{seen}");
}

#[test]
fn an_answer_is_withheld_if_a_label_was_lost_while_it_was_computed() {
    let setup = StrobeSetup { viz_args: Some(&[]), ..StrobeSetup::default() };
    let strobe = TestStrobe::start_with("label-lost", &setup);
    let writer = strobe.with_key(&strobe.create_key("all", "writer", ""));
    until_available(|| writer.write(&[teams::series("orders", "zqx-vault", "bank")], 1.0));
    strobe.add_user("clerk", "viewer", SHOP);
    let clerk = strobe.sign_in("clerk");
    let limit = |only| {
        until_available(|| strobe.owner("POST", "users/set", &[("name", "clerk"), ("only", only)]))
    };

    // The change may also come before or after the query, which is then answered. A longer one is tried next.
    let mut slow = "orders".to_owned();
    wait("a change falls into a query", || {
        if slow.len() < 1000 {
            slow += " + on () group_left () max_over_time(vector(time())[3m:1ms])";
        }
        limit(r#"team=~"shop|bank""#);
        let answer = std::thread::scope(|threads| {
            let query = threads.spawn(|| clerk.post("/api/v1/query", &[("query", &slow)]));
            clerk.json("whoami");
            limit(SHOP);
            query.join().unwrap()
        });
        assert!(matches!(answer.status, 200 | 403 | 503), "{answer:?}");
        answer.status == 403 && !answer.text.contains(MARKER)
    });
    assert_eq!(clerk.json("/api/v1/query?query=orders")["data"]["result"], json!([]));
}

const ROW: &str = r#""type":"row""#;
