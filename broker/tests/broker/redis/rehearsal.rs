//! A backup is restored on trial beside the running brokers, and must leave their Redis alone.

use crate::redis::brokers::{epochs, metric, operate};
use crate::redis::support::{Server, dir, free_port, settings, start, wait};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use strobe_broker::{Broker, backup, control};
use strobe_test_support::{TestDir, WAIT_LIMIT};
use strobe_wire::message::ApiRequest;

/// Backs up a running broker and restores that into a state directory.
fn restored(broker: &Path, name: &str) -> TestDir {
    let (to, copy) = (dir(&format!("{name}-backup")), dir(name));
    let query = format!("to={}", to.display().to_string().replace('/', "%2F"));
    let path = "/api/strobe/v1/backup".to_owned();
    let request = ApiRequest { method: "POST".into(), path, query, ..ApiRequest::default() };
    let answer = control::ask(broker, request, WAIT_LIMIT).unwrap();
    assert_eq!(answer.status, 200, "{}", String::from_utf8_lossy(&answer.body));
    backup::restore(&to, &copy, None).unwrap();
    std::fs::remove_dir_all(to).unwrap();
    copy
}

/// A backup that is tried out owns all shards by higher epochs. If it reached the broker's Redis, the broker's own
/// writes would be refused from then on.
#[test]
fn a_tried_backup_leaves_the_brokers_redis_alone() {
    let (server, live) = (Server::start(free_port(), &[]), dir("rehearsal-live"));
    let url = server.url().replace(':', "%3A").replace('/', "%2F");
    let broker = start(&live, "local");
    operate(&live, "init", &format!("store={url}"));
    let is_well = || {
        let fenced = metric(&broker, "redis_fenced_shards");
        metric(&broker, "redis_connected") == 1
            && fenced == 0
            && epochs(&server).iter().all(|e| 0 < *e)
    };
    written(&server, "it has written to Redis", is_well);
    let before = epochs(&server);

    // A copy each: a broker that ends in this process may keep its files open.
    let copies = ["tried", "refused", "pushing", "next"];
    let copies = copies.map(|name| restored(&live, &format!("rehearsal-{name}")));
    let [copy, refused, pushing, successor] = &copies;
    let tried = start(copy, "local");
    std::thread::park_timeout(Duration::from_secs(3));
    assert_eq!(epochs(&server), before, "the copy writes nothing there");
    let said = try_to(copy, "share", &format!("store={url}")).unwrap_err();
    assert!(said.contains("restored from a backup") && said.contains("stop them first"), "{said}");
    tried.stop();
    let said = Broker::start(settings(refused, &server.url(), &[])).unwrap_err().to_string();
    assert!(said.contains("restored from a backup") && said.contains("--store local"), "{said}");
    assert!(is_well() && epochs(&server) == before);

    // As a version did that did not look.
    std::fs::remove_file(pushing.join("restored")).unwrap();
    let tried = start(pushing, &server.url());
    let is_out = || metric(&broker, "redis_fenced_shards") == 256;
    written(&server, "the copy pushes the broker out", is_out);
    let is_over = AtomicBool::new(false);
    let said = std::thread::scope(|scope| {
        scope.spawn(|| written(&server, "the copy goes on", || is_over.load(Ordering::Relaxed)));
        let said = try_to(&live, "reclaim", "");
        is_over.store(true, Ordering::Relaxed);
        said.unwrap_err()
    });
    assert!(said.contains("stop the broker that was restored"), "{said}");
    written(&server, "it is pushed out again", is_out);
    tried.stop();
    let said = operate(&live, "reclaim", "");
    assert!(said.contains("256 shards"), "{said}");
    wait("it writes again", is_well);
    let said = operate(&live, "reclaim", "");
    assert!(said.contains("nothing was changed"), "{said}");

    // Nobody writes there any more: the copy goes on in the broker's place.
    broker.stop();
    let next = start(successor, &server.url());
    written(&server, "it has the shards", || {
        epochs(&server).iter().zip(&before).all(|(now, then)| then < now)
    });
    next.stop();
}

/// Until `done` says so, with brokers that have something to write.
fn written(server: &Server, what: &str, done: impl Fn() -> bool) {
    wait(what, || {
        server.forget_marks();
        std::thread::park_timeout(Duration::from_secs(1));
        done()
    });
}

/// What a broker's owner asks of it, or why it is not done.
pub(crate) fn try_to(dir: &Path, what: &str, query: &str) -> Result<String, String> {
    let (path, query) = (format!("/api/strobe/v1/cluster/{what}"), query.to_owned());
    let request = ApiRequest { method: "POST".into(), path, query, ..ApiRequest::default() };
    let answer = control::ask(dir, request, WAIT_LIMIT).unwrap();
    let text = String::from_utf8(answer.body).unwrap();
    if answer.status == 200 { Ok(text) } else { Err(text) }
}
