//! The names of deleted series are not listed.

use crate::access::client::{HttpClient, now_ms, repeat, until_available};
use crate::access::support::TestStrobe;
use serde_json::{Value, json};
use strobe_store::RemoteSeries;
use strobe_tests::wait;
use strobe_wire::schema::Labels;

fn write(http: &HttpClient, metric: &str, user: &str, ages_ms: &[i64]) {
    let labels =
        Labels::of(&[("__name__", metric), ("instance", "i"), ("job", "j"), ("user", user)]);
    let series = [RemoteSeries {
        labels,
        samples: ages_ms.iter().map(|age_ms| (now_ms() - age_ms, 1.0)).collect(),
    }];
    assert_eq!(until_available(|| http.write_series(&series)).status, 204);
}

/// Returns the values of `user`, the metrics that have it, and the number of such series.
fn listed(http: &HttpClient) -> Value {
    let data =
        |path: &str| http.wait_for(path, |answer| answer["warnings"].is_null())["data"].take();
    let mut metrics = data("/api/v1/label/__name__/values");
    metrics.as_array_mut().expect("a list").retain(|name| *name == "kept" || *name == "junk");
    let series = data("/api/v1/series?match[]=%7Bjob%3D%22j%22%7D");
    json!([data("/api/v1/label/user/values"), metrics, series.as_array().expect("a list").len()])
}

#[test]
fn deleted_series_leave_the_lists_and_return_only_with_new_samples() {
    let mut cluster = TestStrobe::start_cluster("deleted-names", &["--sign-in", "never"]);
    let ages_ms = [3 * 3_600_000, 60_000];
    for (metric, user) in [("kept", "ann"), ("kept", "bob"), ("junk", "eve")] {
        write(&cluster[0].http, metric, user, &ages_ms);
    }
    assert_eq!(listed(&cluster[1].http), json!([["ann", "bob", "eve"], ["junk", "kept"], 3]));

    // A series that has lost only some of its samples stays.
    let delete = |args: &[&str]| {
        cluster[0].command(&[&["series", "delete", "--yes"], args].concat()).unwrap()
    };
    delete(&[r#"{user=~"bob|eve"}"#]);
    delete(&[r#"{user="ann"}"#, "--end", &((now_ms() - 3_600_000) / 1000).to_string()]);
    let left = json!([["ann"], ["kept"], 1]);
    for strobe in &cluster {
        wait("the names have gone", || listed(&strobe.http) == left);
    }

    repeat(
        || cluster[0].owner("POST", "/api/v1/admin/tsdb/clean_tombstones", &[]),
        |answer| answer.status == 204,
    );
    assert_eq!(listed(&cluster[2].http), left);
    for strobe in &mut cluster {
        assert!(strobe.broker.terminate());
        strobe.restart();
    }
    assert_eq!(listed(&cluster[2].http), left);

    write(&cluster[0].http, "junk", "eve", &[0]);
    assert_eq!(listed(&cluster[1].http), json!([["ann", "eve"], ["junk", "kept"], 2]));
}
