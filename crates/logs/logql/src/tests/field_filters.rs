//! Label filters for which the store skips blocks.

use super::cluster::*;
use crate::*;
use strobe_wire::logs::{LogEntry, LogMetadata, MetadataField};

/// Stores and compacts one line, which has metadata.
fn store_of(text: &[u8]) -> TestCluster {
    let mut metadata = Vec::new();
    MetadataField { name: "tenant", value: "northwind" }.append_to(&mut metadata);
    MetadataField { name: "trace", value: "4bf92f3577b34da6a3ce929d0e0e4736" }
        .append_to(&mut metadata);
    let entry = LogEntry { metadata: LogMetadata(&metadata), ..LogEntry::new(at(1), text) };

    let mut cluster = TestCluster::new(1);
    cluster.append(1, &run_of(r#"{app="checkout"}"#, 1, 0, &[entry]));
    cluster.compact(1);
    cluster
}

#[test]
fn a_value_is_found_wherever_it_comes_from() {
    let cases: &[(&[u8], &str)] = &[
        (br#"{"user":"margaret"}"#, r#"| json | user="margaret""#),
        (br#"{"user":"mar\u0067aret"}"#, r#"| json | user="margaret""#),
        (br#"{"user":"mar\u212aus"}"#, r#"| json | user=~"(?i)markus""#),
        (br#"{"user":"J\u00fcrgen"}"#, r#"| json u="user" | u=~"Jürg.*""#),
        (br#"{"path":"orders\/basket\nitems"}"#, r#"| json | path="orders/basket\nitems""#),
        (br#"from="10\u002e0.4.17""#, r#"| logfmt | from="10.0.4.17""#),
        (b"user marg\xffaret", "| pattern `user <user>` | user=\"marg\u{fffd}aret\""),
        (b"user=marg\x1b[0maret", r#"| decolorize | logfmt | user="margaret""#),
        (b"a=marg b=aret", r#"| logfmt | label_format user="{{.a}}{{.b}}" | user="margaret""#),
        (br#"{"id":"771\u00323"}"#, r#"| json | id="77123""#),
        (br#"{"id":"\u003e77123"}"#, r#"| json | id=">77123""#),
        (b"id=9771234", r#"| regexp `9(?P<id>.....)` | id="77123""#),
        (b"id=9771234", r#"|= "77123""#),
        (br#"{"path":"\/cart\/77"}"#, r#"| json | path="/cart/77""#),
        (br#"{"path":"/cart/7\u0037"}"#, r#"| json | path="/cart/77""#),
        (b"pod=web-177", r#"| regexp `=(?P<pod>......)` | pod="web-17""#),
        (b"ab48213977cdef01 948213977.5", r#"|= "b48213977c" |= "48213977.""#),
        (b"n=2", r#"| logfmt | user="margaret" or n > 1"#),
        (b"x", r#"| logfmt | user="margaret" or app="checkout""#),
        (b"x", r#"| logfmt | user!="margaret" | user=~"margaret|""#),
        (b"x", r#"| tenant="northwind" and trace="4bf92f3577b34da6a3ce929d0e0e4736""#),
        (b"x", r#"| json | __error__="JSONParserErr" | detected_level="unknown""#),
        (b"from 10.0.4.17:80", r#"|= ip("10.0.4.17") != ip("10.0.4.1")"#),
    ];
    for (text, stages) in cases {
        assert_eq!(
            store_of(text).texts(&format!(r#"{{app="checkout"}} {stages}"#)).len(),
            1,
            "{stages}"
        );
    }
}

#[test]
fn a_block_without_the_value_is_not_read() {
    let cluster = store_of(
        br#"{"user":"margaret","from":"10.0.4.17","id":77123,"order":482139770,"pod":"web-17"}"#,
    );
    for (stages, lines) in [
        (r#"| json | user="margaret""#, 1),
        (r#"| json | user="nicholas""#, 0),
        (r#"| logfmt | user=~"(?i)nichol.*" or from="10.0.5.17""#, 0),
        (r#"| trace="00f067aa0ba902b700f067aa0ba902b7""#, 0),
        (r#"|= ip("10.0.5.17")"#, 0),
        (r#"| json | id="77123""#, 1),
        (r#"| json | id="77124""#, 0),
        (r#"| json | pod="web-17""#, 1),
        (r#"| json | pod="web-1""#, 0),
        (r#"|= "82139770""#, 1),
        (r#"|= "82139771""#, 0),
    ] {
        let query = format!(r#"{{app="checkout"}} {stages}"#);
        let body = cluster
            .engine()
            .query_range(&range(&query, 0..9))
            .unwrap()
            .to_json(LabelEncoding::Flat)
            .unwrap();
        assert_eq!(
            parsed(&body)["data"]["stats"]["summary"]["totalLinesProcessed"],
            lines,
            "{stages}"
        );
    }
}
