//! The parameter `limit` on every route that takes it.

use crate::api::handle;
use serde_json::{Value, json};
use strobe_promql::{Deadline, LabelScope, QueryEngine, QueryLimits};
use strobe_store::{OpenedStore, RemoteSeries, StoreConfig};
use strobe_wire::message::ApiRequest;
use strobe_wire::schema::Labels;

fn ask(engine: &QueryEngine, route: &str, limit: &str) -> Value {
    let (path, query) = route.split_once('?').unwrap();
    let request = ApiRequest {
        method: "GET".to_owned(),
        path: format!("/api/v1/{path}"),
        query: format!("{query}&limit={limit}"),
        ..ApiRequest::default()
    };
    let response = handle(engine, &QueryLimits::usual(), &request, NOW_MS, Deadline::never());
    serde_json::from_slice(&response.body).unwrap()
}

fn items(answer: &Value) -> &[Value] {
    answer["data"].as_array().or_else(|| answer["data"]["result"].as_array()).unwrap()
}

#[test]
fn limit_keeps_the_first_results_and_warns_only_if_some_are_left_out() {
    let dir = std::env::temp_dir().join(format!("strobe-api-limit-{}", std::process::id()));
    std::fs::create_dir_all(&dir).unwrap();
    let config = StoreConfig { free_bytes_min: 0, ..StoreConfig::at(dir.clone()) };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, NOW_MS).unwrap();
    let series = [("d", 2.0), ("a", 1.0), ("c", 4.0), ("b", 3.0)].map(|(instance, value)| {
        let labels = Labels::of(&[("__name__", "up"), ("instance", instance), ("job", "node")]);
        RemoteSeries { labels, samples: vec![(NOW_MS, value)] }
    });
    writer.samples(&series).unwrap();
    writer.commit(NOW_MS).unwrap();

    // What a scope hides neither uses up the limit nor shows by a warning.
    let whole = QueryEngine::new(store);
    let scoped = whole.clone().with_scope(LabelScope::parse(r#"instance!="a""#).unwrap());
    for (engine, route) in [&whole, &scoped].into_iter().flat_map(|it| ROUTES.map(|to| (it, to))) {
        let all = ask(engine, route, "");
        let count = items(&all).len();
        assert_eq!(all["warnings"], Value::Null, "{route}");
        assert_eq!(ask(engine, route, "0"), all, "{route}");
        assert_eq!(ask(engine, route, &count.to_string()), all, "{route}");

        for limit in [1, count - 1] {
            let some = ask(engine, route, &limit.to_string());
            assert_eq!(items(&some), &items(&all)[..limit], "{route}");
            assert_eq!(some["warnings"], json!(["results truncated due to limit"]), "{route}");
        }
        for wrong in ["-1", "1.5", "many"] {
            let error = ask(engine, route, wrong)["error"].take();
            assert!(error.as_str().unwrap().starts_with("invalid parameter \"limit\""), "{error}");
        }
    }

    let samples_read = |route| ask(&whole, route, "1")["samplesRead"].take();
    assert_eq!(samples_read("query?query=up"), Value::Null);
    assert_eq!(samples_read("query?query=up&count_samples=true"), 4, "also those left out");
    assert_eq!(samples_read("query?query=1&count_samples=true"), 0);

    assert_eq!(ask(&whole, "query?query=1", "1")["warnings"], Value::Null);
    assert_eq!(ask(&whole, "metadata?", "-1"), ask(&whole, "metadata?", ""));
    std::fs::remove_dir_all(dir).unwrap();
}

const NOW_MS: i64 = 1_700_000_000_000;
const ROUTES: [&str; 6] = [
    "series?match[]=up{instance=~\"c|d\"}&match[]=up",
    "labels?",
    "label/instance/values?",
    "query?query=sort_desc(up)",
    "query?query=up[1m]",
    "query_range?query=up&start=1700000000&end=1700000010&step=5",
];
