//! What a remote-write sender is told, and what is stored of its request.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

use crate::peer::wall_ms;
use crate::session::series_of_x;
use strobe_broker::Broker;
use strobe_broker::config::KEYS;
use strobe_broker::remote_write::{RefusalReason, encode};
use strobe_store::RemoteSeries;
use strobe_test_support::TestDir;
use strobe_wire::message::ApiRequest;
use strobe_wire::schema::Labels;
use strobe_wire::settings::Settings;

const DAY_MS: i64 = 86_400_000;
const USUAL_HEADERS: [&str; 2] = ["application/x-protobuf", "snappy"];

fn start(dir: &TestDir) -> Broker {
    let args = ["--dir", dir.to_str().unwrap(), "--broker-listen", "127.0.0.1:0"];
    let settings = Settings::from_sources(KEYS, None, &|_| None, &args.map(str::to_owned)).unwrap();
    Broker::start(strobe_broker::config::parse(&settings, None, false).unwrap()).unwrap()
}

fn write(broker: &Broker, body: &[u8], [content_type, encoding]: [&str; 2]) -> (u16, String) {
    let answer = broker.api(ApiRequest {
        method: "POST".to_owned(),
        path: "/api/v1/write".to_owned(),
        content_type: content_type.to_owned(),
        content_encoding: encoding.to_owned(),
        body: body.to_vec(),
        ..ApiRequest::default()
    });
    (answer.status, String::from_utf8(answer.body).unwrap())
}

fn series(labels: &[(&str, &str)], times: &[i64]) -> RemoteSeries {
    let samples = times.iter().map(|at_ms| (*at_ms, 2.0)).collect();
    RemoteSeries { labels: Labels::of(labels), samples }
}

/// A sample that is too old must not get a 204, and a series without a name must not cost the others.
#[test]
fn what_can_be_stored_is_stored_and_the_rest_is_named() {
    let dir = TestDir::new("write-part");
    let (broker, now_ms) = (start(&dir), wall_ms());
    let nameless = series(&[("job", "y")], &[now_ms, now_ms + 1]);
    let partly = series(&[("__name__", "x"), ("host.name", "a")], &[now_ms - 731 * DAY_MS, now_ms]);

    let (status, text) = write(&broker, &encode(&[nameless, partly]), USUAL_HEADERS);
    assert_eq!(status, 400);
    assert!(text.contains("rejected 3 of 4 samples and stored the rest"), "{text}");
    assert!(text.contains("2 without __name__ (first: {job=\"y\"})"), "{text}");
    assert!(text.contains("1 older than 730 days"), "{text}");
    assert_eq!(Vec::from_iter(series_of_x(&broker).into_iter().map(|it| it.1)), [[now_ms]]);

    let counts = broker.store().counts();
    let of = |reason: RefusalReason| counts.writes_refused[reason as usize];
    assert_eq!(counts.samples_refused, 3);
    assert_eq!((of(RefusalReason::NoMetricName), of(RefusalReason::TooOld)), (2, 1));

    let old = series(&[("__name__", "old")], &[now_ms - 729 * DAY_MS]);
    assert_eq!(write(&broker, &encode(&[old]), USUAL_HEADERS).0, 204);
}

#[test]
fn a_body_of_another_kind_is_refused() {
    let dir = TestDir::new("write-kinds");
    let broker = start(&dir);
    let body = encode(&[series(&[("__name__", "x")], &[wall_ms()])]);

    assert_eq!(write(&broker, &body, ["", ""]).0, 204, "early senders said neither");
    assert_eq!(write(&broker, &body, ["application/json", "snappy"]).0, 415);
    assert_eq!(write(&broker, &body, ["application/x-protobuf", "gzip"]).0, 415);
    assert_eq!(write(&broker, &body[..3], USUAL_HEADERS).0, 400, "a torn body");
}
