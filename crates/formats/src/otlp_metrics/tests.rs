//! What Prometheus gets wrong, so that the comparison with it in `tests/` cannot show it.

use super::*;
use serde_json::{Value, json};

fn decoded(resources: &Value) -> OtlpMetrics {
    let times = TimeBounds { now_ms: 0, behind_max_ms: i64::MAX, ahead_max_ms: i64::MAX };
    let body = json!({ "resourceMetrics": resources }).to_string();
    decode_json(body.as_bytes(), OtlpPolicy::new(times, 1 << 20)).unwrap()
}

fn counts(resources: &Value) -> [u64; 2] {
    let decoded = decoded(resources);
    [decoded.accepted, decoded.rejected]
}

fn gauge(name: &str, second: u64, value: f64) -> Value {
    json!({"name": name, "gauge": {"dataPoints": [{"timeUnixNano": second * 1_000_000_000, "asDouble": value}]}})
}

fn scopes(metrics: &[Value]) -> Value {
    let scope = |(at, metric)| json!({"scope": {"name": format!("lib{at}")}, "metrics": [metric]});
    json!({"scopeMetrics": Vec::from_iter(metrics.iter().enumerate().map(scope))})
}

#[test]
fn a_point_that_would_replace_or_mix_with_another_is_rejected() {
    let one = |metric| scopes(&[metric]);
    assert_eq!(counts(&json!([scopes(&[gauge("a", 1, 5.0), gauge("a", 2, 100.0)])])), [1, 1]);
    assert_eq!(
        counts(
            &json!([{"scopeMetrics": [{"metrics": [gauge("a.b", 1, 5.0), gauge("a_b", 1, 5.0)]}]}])
        ),
        [1, 1]
    );
    assert_eq!(counts(&json!([one(gauge("a", 1, 5.0)), one(gauge("a", 1, 100.0))])), [1, 1]);
    assert_eq!(
        counts(&json!([one(gauge("a", 1, 5.0)), one(gauge("a", 1, 5.0)), one(gauge("a", 2, 6.0))])),
        [3, 0]
    );

    let delta = |bound: u32| {
        let point = json!({"timeUnixNano": 1_000_000_000, "count": 1, "explicitBounds": [bound], "bucketCounts": [1, 0]});
        json!({"name": "a", "histogram": {"aggregationTemporality": 1, "dataPoints": [point]}})
    };
    assert_eq!(
        counts(&json!([scopes(&[delta(1), delta(1), delta(2), gauge("a_count", 1, 1.0)])])),
        [2, 2]
    );
}

#[test]
fn nothing_is_invented_or_passed_over() {
    let metric = |kind: &str, point| json!({"name": "a", kind: {"dataPoints": [point]}});
    assert_eq!(counts(&json!([scopes(&[metric("gauge", json!({"timeUnixNano": 1}))])])), [0, 1]);
    assert_eq!(
        counts(&json!([scopes(&[metric("gauge", json!({"timeUnixNano": 1, "flags": 1}))])])),
        [1, 0]
    );
    assert_eq!(counts(&json!([scopes(&[metric("intSum", json!({"value": 1}))])])), [0, 1]);
    assert_eq!(
        counts(&json!([{"instrumentationLibraryMetrics": [{"metrics": [gauge("a", 1, 0.0)]}]}])),
        [1, 0]
    );
}

#[test]
fn refused_samples_are_counted_as_points() {
    let histogram = |name: &str| {
        let point = json!({"timeUnixNano": 1, "count": 1, "sum": 1, "explicitBounds": [1], "bucketCounts": [1, 0]});
        json!({"name": name, "histogram": {"aggregationTemporality": 2, "dataPoints": [point]}})
    };
    let decoded = decoded(&json!([scopes(&[gauge("a", 1, 1.0), histogram("b"), histogram("c")])]));
    assert_eq!([0, 1, 2, 5, 6, 99].map(|samples| decoded.points_with(samples)), [0, 1, 2, 2, 3, 3]);
}
