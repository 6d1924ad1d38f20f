//! Selectors as Grafana writes them for "All" of a variable with many values.

use crate::model::lines::LineMap;
use crate::support::Broker;
use crate::support::redis::now_ms;
use strobe_tests::ledger::LedgerWriter;
use strobe_tests::{escape, http_get, reserve_address};

#[test]
fn thousands_of_values_and_classes_of_letters_select_by_get() {
    let http = reserve_address();
    let mut broker = Broker::before_its_start(
        "long-selectors",
        reserve_address(),
        &["strobe", "up", "--no-agent", "--listen", &http],
    );
    broker.begin();
    assert!(LedgerWriter::new("model", 1).send(&http));
    assert_eq!(LineMap::batch(1, now_ms()).push(&http), 204);
    let finds = |path: &str, query: String| {
        let (status, body) = http_get(&http, &format!("{path}?query={}", escape(&query))).unwrap();
        assert_eq!(status, 200, "{body:.300}");
        body.contains("\"model\"")
    };

    let others: Vec<_> = (1..2000_u64)
        .map(|it| format!(r"{:016x}-pod\.example", (2 * it + 1).wrapping_pow(41)))
        .collect();
    let others = others.join("|");
    for (matcher, is_found) in [
        (format!("=~`({others}|model)`"), true),
        (format!("=~`{others}`"), false),
        (format!("!~`{others}|mode`"), true),
        (r"=~`\pL{1,30}`".to_owned(), true),
    ] {
        assert_eq!(finds("/api/v1/query", format!("ledger{{writer{matcher}}}")), is_found);
        for query in [
            format!("{{service_name=~`.+`,service_name{matcher}}}"),
            format!(r"{{service_name=`model`}} |~ `\pL{{1,30}}` | service_name{matcher}"),
        ] {
            assert_eq!(finds("/loki/api/v1/query_range", query), is_found);
        }
    }
}
