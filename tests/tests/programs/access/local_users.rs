//! On loopback, only root and Strobe's own user are let in without credentials. These tests need root.

use crate::access::client::{HttpClient, repeat};
use crate::access::support::{StrobeSetup, TestStrobe};
use nix::unistd::{Uid, User, geteuid, setfsuid};
use serde_json::Value;
use strobe_wire::schema::Labels;

fn start(name: &str, sign_in: &str, viz_args: Option<&[&str]>) -> TestStrobe {
    let env = [("STROBE_SIGN_IN", sign_in), ("STROBE_DEFAULT_RULES", "true")];
    let config = "[broker.auth]\naddress_rate = 100000\n";
    TestStrobe::start_with(
        name,
        &StrobeSetup { env: &env, config, viz_args, ..StrobeSetup::default() },
    )
}

/// A socket belongs to the file system user of the thread that opens it.
fn as_nobody<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    assert!(geteuid().is_root(), "only root can connect as another user");
    let nobody: Uid =
        User::from_name("nobody").expect("a user database").expect("the user nobody").uid;
    let switched = || {
        setfsuid(nobody);
        work()
    };
    std::thread::scope(|scope| scope.spawn(switched).join().expect("its checks pass"))
}

/// Returns every route of the API as `METHOD /path`, and those that viz answers itself.
fn all_requests() -> Vec<String> {
    let api: Value =
        serde_json::from_str(include_str!("../../../../docs/openapi.json")).expect("JSON");
    let mut requests = Vec::from(["GET /", "GET /metrics"].map(str::to_owned));
    for (path, operations) in api["paths"].as_object().expect("paths") {
        let methods = operations.as_object().expect("operations").keys();
        requests.extend(
            methods.map(|method| {
                format!("{} {}", method.to_uppercase(), path.replace(['{', '}'], ""))
            }),
        );
    }
    requests
}

fn open_stream(http: &HttpClient, path: &str) -> u16 {
    let key = "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==";
    http.send(
        &format!("GET {path}"),
        &["Upgrade: websocket", "Connection: upgrade", "Sec-WebSocket-Version: 13", key],
        b"",
    )
    .status
}

#[test]
fn other_users_and_proxies_get_only_what_is_public_with_sign_in() {
    let default = start("local-default", "auto", None);
    let closed = start("local-closed", "always", None);
    assert_eq!(default.http.get("/api/v1/labels").status, 200);

    let compare = |http: &HttpClient| {
        let mut refused_count = 0;
        for request in all_requests() {
            let expected = closed.http.send(&request, &[], b"").status;
            let answer = http.send(&request, &[], b"");
            if expected == 401 && answer.text.contains("strobe key create NAME") {
                assert!(matches!(answer.status, 401 | 503), "{request}: {}", answer.status);
                refused_count += 1;
            } else {
                assert_eq!(answer.status, expected, "{request}: {}", answer.text);
            }
        }
        assert!(refused_count > 150, "{refused_count}");
        assert_eq!(open_stream(http, "/live"), 401);
        assert_eq!(open_stream(http, "/loki/api/v1/tail?query=%7Ba%3D%22b%22%7D"), 401);
    };
    as_nobody(|| compare(&default.http));
    compare(&default.http.with_header("X-Forwarded-For", "192.0.2.1"));
    for header in ["Forwarded", "X-Real-IP"] {
        assert_eq!(default.http.with_header(header, "a").get("/api/v1/labels").status, 401);
    }
}

#[test]
fn a_refused_sender_keeps_its_data_is_named_by_an_alert_and_gets_in_with_a_key() {
    for (name, viz_args) in [("local-up", None), ("local-apart", Some(&[][..]))] {
        let strobe = start(name, "auto", viz_args);
        let key = strobe.create_key("sender", "writer", "");
        strobe.add_user("ann", "viewer", "");

        // A large body is refused before it is read.
        let series = [Labels::of(&[("__name__", "m")])];
        let large = Vec::from_iter(
            (0..5000).map(|at| Labels::of(&[("__name__", "m"), ("at", &at.to_string())])),
        );
        let ann = strobe.sign_in("ann");
        as_nobody(|| {
            for refused in [strobe.http.write(&series, 1.0), strobe.http.write(&large, 1.0)] {
                assert_eq!(refused.status, 503, "{}", refused.text);
                assert!(refused.text.contains("local user nobody"), "{}", refused.text);
            }
            assert_eq!(strobe.http.json("whoami")["sign_in"]["local_user"], "nobody");
            assert_eq!(strobe.with_key(&key).write(&large, 1.0).status, 204);
            assert_eq!(ann.get("/api/v1/labels").status, 200);
        });
        repeat(
            || strobe.http.get("/api/v1/alerts"),
            |alerts| alerts.text.contains("the local user nobody sends"),
        );
    }
}

#[test]
fn sign_in_never_lets_everybody_in() {
    let strobe = start("local-never", "never", None);
    let proxy = strobe.http.with_header("X-Forwarded-For", "192.0.2.1");
    assert_eq!(as_nobody(|| proxy.get("/api/v1/labels").status), 200);
}
