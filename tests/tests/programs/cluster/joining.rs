//! What a broker answers while it becomes a member.

use crate::support::Cluster;
use crate::support::redis::{fill, whole_hour_ms};
use strobe_tests::wait;

/// Until it has the list of members, a new one knows only its own empty store.
#[test]
fn a_new_member_answers_in_full_or_warns() {
    let end_ms = whole_hour_ms();
    let mut cluster = Cluster::alone_with("joining", &[], |dir| {
        fill(dir, 1, (1..=60).map(|back| end_ms - back * 10_000), end_ms);
    });
    cluster.init();
    let count = format!("count_over_time(node_load1{{instance='old1'}}[1h] @ {})", end_ms / 1000);

    for at in 1..3 {
        cluster.grow("joining");
        wait("an answer without warnings", || {
            let (values, warnings) = cluster.query(at, &count);
            assert!(values.get("old1") == Some(&60) || !warnings.is_empty(), "{values:?}");
            warnings.is_empty()
        });
    }
}
