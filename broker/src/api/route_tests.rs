//! The table of routes on a running broker: what is audited, and what is made from the table.

use super::dispatch::{answer_broker, answer_forwarded, answer_http, answer_owner, no_such_path};
use super::forward::ForwardedRequest;
use super::services::ROUTES;
use crate::run::config::KEYS;
use crate::run::lifecycle::RunningBroker;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use strobe_broker_base::http::requester::{Requester, RequesterRole};
use strobe_broker_base::http::route_entry::{RouteAccess, RouteAudit};
use strobe_promql::CallerHandle;
use strobe_wire::message::{ApiRequest, ApiResponse};

/// The owner's routes that leave no audit entry when they are called without parameters.
const UNAUDITED: &[&str] = &[
    "archive",
    "series/deletions",
    "tokens/reusable",
    "alerts/route",
    "ask",
    "audit",
    "audit/entries",
    "channels/added",
    "channels/export",
    "cluster/doctor",
    "cluster/copies",
    "cluster/status",
    "config/diff",
    "config/history",
    "config/running",
    "config/show",
    "config/status",
    "config/try",
    "encryption",
    "hosts/find",
    "keys",
    "sessions",
    "users",
];

/// The public routes that take only POST, and that `broker.alerts.http_changes` does not close.
const OPEN_POSTS: &[&str] = &[
    "store/conflicts",
    "/api/prom/push",
    "/api/v1/otlp/v1/logs",
    "/api/v1/otlp/v1/metrics",
    "/api/v1/otlp/v1/traces",
    "/api/v1/write",
    "/api/v2/write",
    "/api/v3/write_lp",
    "/elasticsearch/",
    "/elasticsearch/_bulk",
    "/elasticsearch/{document}",
    "/elasticsearch/{index}/_bulk",
    "/loki/api/v1/push",
    "/loki/api/v1/tail",
    "/otlp/v1/logs",
    "/otlp/v1/metrics",
    "/otlp/v1/traces",
    "/v1/logs",
    "/v1/metrics",
    "/v1/traces",
    "/write",
    "alerts/link",
    "history",
    "hosts/register",
    "local-sign-in",
    "logs/context",
    "logs/lines",
    "logs/patterns",
    "logs/push",
    "logs/tail",
    "logs/top",
    "rules/compile",
    "rules/rehearse",
    "setup",
    "sign-in",
    "sign-out",
];

const STROBE_API: &str = "/api/strobe/v1/";

pub(super) struct TestBroker(pub(super) RunningBroker);

impl TestBroker {
    fn start(name: &str) -> Self {
        Self::start_with(name, &[])
    }

    pub(super) fn start_with(name: &str, more: &[&str]) -> Self {
        let dir = std::env::temp_dir().join(format!("strobe-routes-{name}-{}", std::process::id()));
        let args = ["--dir", dir.to_str().unwrap(), "--broker-listen", "127.0.0.1:0"];
        let args: Vec<String> = args.iter().chain(more).map(ToString::to_string).collect();
        let settings = strobe_wire::program::settings(KEYS, &args).unwrap();
        Self(RunningBroker::start(crate::config::parse(&settings, None, false).unwrap()).unwrap())
    }

    /// Asks at the door that gives this role.
    pub(crate) fn ask(&self, role: RequesterRole, method: &str, url: &str) -> ApiResponse {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let (method, path, query) = (method.into(), path.into(), query.into());
        let request = ApiRequest { method, path, query, ..ApiRequest::default() };
        let (services, caller) = (&self.0.services, CallerHandle::default());

        match role {
            RequesterRole::Anonymous => {
                answer_http(services, &request, &browser(), &caller).response
            }
            RequesterRole::Owner => answer_owner(services, &request, "ann"),
            RequesterRole::Peer => answer_broker(services, &request, &caller),
            _ => unreachable!("role_tests.rs signs in"),
        }
    }

    fn json(&self, role: RequesterRole, url: &str) -> Value {
        serde_json::from_slice(&self.ask(role, "GET", url).body).unwrap()
    }

    fn audit_entries(&self) -> Vec<Value> {
        let lines = self.0.services.access.audit.last(1000).unwrap();
        lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }
}

impl Drop for TestBroker {
    fn drop(&mut self) {
        self.0.stop();
        drop(std::fs::remove_dir_all(&self.0.parts.config.dir));
    }
}

/// Has everything that an HTTP server can set, even the owner's name.
fn browser() -> Requester {
    Requester::from(strobe_wire::message::RequestOrigin {
        cookie: "session=hunter2".into(),
        ..Default::default()
    })
    .with_identity(Some("ann".into()))
    .with_address("127.0.0.1:4711".parse().ok())
    .with_authorization(Some("Bearer hunter2".into()))
}

#[test]
fn the_owners_changes_are_audited_even_when_refused() {
    let broker = TestBroker::start("audit");
    let audited_for_anybody = |path: &str| {
        let mut public =
            ROUTES.iter().filter(|route| route.access.admits(RequesterRole::Anonymous));
        public.any(|route| {
            route.path == path
                && matches!(route.audit, RouteAudit::Always | RouteAudit::WithoutAnswer)
        })
    };
    for route in ROUTES.iter().filter(|route| !audited_for_anybody(route.path)) {
        let before = broker.audit_entries().len();
        for role in [RequesterRole::Anonymous, RequesterRole::Owner, RequesterRole::Peer] {
            broker.ask(role, "POST", route.path);
        }

        let name = route.path.trim_start_matches(STROBE_API);
        let is_open = route.access.admits(RequesterRole::Anonymous);
        let is_audited =
            !is_open && route.access != RouteAccess::Peer && !UNAUDITED.contains(&name);
        let entries = broker.audit_entries().split_off(before);

        // A wrong enrolment token is recorded at both doors.
        let count = if name == "hosts/register" { 2 } else { usize::from(is_audited) };
        assert_eq!(entries.len(), count, "{name}");
        assert!(entries.iter().all(|entry| entry["who"] == "ann" && entry["what"] == name));
    }
}

#[test]
fn changes_to_alerting_can_be_closed_to_http_and_are_audited() {
    let broker = TestBroker::start_with("closed", &["--alerts-http-changes=false"]);
    for route in ROUTES.iter().filter(|route| route.access.admits(RequesterRole::Anonymous)) {
        let (name, method) =
            (route.path.trim_start_matches(STROBE_API), route.methods.documented()[0]);
        let is_change = method != "GET" && !OPEN_POSTS.contains(&name);
        assert_eq!(route.is_alerting_change, is_change, "{method} {name}");
        if !is_change {
            continue;
        }

        let before = broker.audit_entries().len();
        assert_eq!(broker.ask(RequesterRole::Anonymous, method, route.path).status, 403, "{name}");
        assert_ne!(broker.ask(RequesterRole::Owner, method, route.path).status, 403, "{name}");

        let entries = broker.audit_entries().split_off(before);
        let wanted: &[&str] = if name == "/api/v2/alerts" { &[] } else { &["ann", "ann"] };
        assert_eq!(Vec::from_iter(entries.iter().map(|entry| &entry["who"])), wanted, "{name}");
        assert!(entries.first().is_none_or(|entry| entry["from"] == "127.0.0.1"), "{name}");
    }
}

#[test]
fn only_marked_routes_are_answered_when_forwarded() {
    let broker = TestBroker::start("forwarded");
    for route in &*ROUTES {
        let (method, path) = (route.methods.documented()[0].into(), route.path.into());
        let request = ApiRequest { method, path, ..ApiRequest::default() };
        let forwarded = ForwardedRequest { request, requester: Requester::owner("ann") };
        let answer = answer_forwarded(
            &broker.0.services,
            &forwarded,
            &CallerHandle::default(),
            &Default::default(),
        );
        assert_eq!(
            answer != no_such_path(route.path),
            route.is_at_alerting_broker,
            "{}",
            route.path
        );

        // The event that a handler describes does not travel back to the broker that writes the log.
        let is_described = matches!(route.audit, RouteAudit::Described { .. });
        assert!(!(route.is_at_alerting_broker && is_described), "{}", route.path);
    }
}

#[test]
fn described_events_are_audited_and_secrets_are_not() {
    let broker = TestBroker::start("secrets");
    let post = |role, rest: &str| broker.ask(role, "POST", &format!("{STROBE_API}{rest}"));
    let token =
        String::from_utf8(post(RequesterRole::Owner, "tokens?lifetime_ms=60000").body).unwrap();
    let token = token.trim();
    let register = format!("hosts/register?host=new1&address=127.0.0.1&token={token}");
    assert_eq!(post(RequesterRole::Anonymous, &register).status, 200);
    assert_eq!(post(RequesterRole::Owner, &format!("ask?what=top&host={:032x}", 7)).status, 422);
    assert_eq!(post(RequesterRole::Owner, &format!("tokens/revoke?token={token}")).status, 200);

    let entries = broker.audit_entries();
    let actions: Vec<&Value> = entries.iter().map(|entry| &entry["what"]).collect();
    assert_eq!(actions, ["tokens", "hosts/register", "top", "tokens/revoke"]);
    let shown = format!("{entries:?} {:?}", browser());
    assert!(!shown.contains(token) && !shown.contains("hunter2"), "{shown}");
}

/// `force=false` must not force.
#[test]
fn a_flag_that_is_denied_is_off() {
    let broker = TestBroker::start("flags");
    let is_on = |value: &str| {
        let url = format!("{STROBE_API}audit?verify={value}");
        broker.ask(RequesterRole::Owner, "GET", &url).body.starts_with(b"{")
    };

    assert_eq!(["1", "true", "yes"].map(is_on), [true; 3]);
    assert_eq!(["", "0", "false", "False", "no", "off"].map(is_on), [false; 6]);
}

/// The entry must still say what the request acted on.
#[test]
fn a_form_is_audited_without_its_secrets() {
    let broker = TestBroker::start("form");
    for (name, content_type, wanted) in [
        ("hosts/remove", "application/x-www-form-urlencoded", "host=web1 reason=old"),
        ("hosts/remove", "text/plain", "reason=old"),
        // This route takes no form, so its body says nothing of what was done.
        ("config/rollback", "application/x-www-form-urlencoded", "reason=old"),
    ] {
        let request = ApiRequest {
            method: "POST".into(),
            path: format!("{STROBE_API}{name}"),
            query: "reason=old".into(),
            content_type: content_type.into(),
            body: b"host=web1&token=hunter2".to_vec(),
            ..ApiRequest::default()
        };
        answer_owner(&broker.0.services, &request, "ann");

        let entry = broker.audit_entries().pop().unwrap();
        assert_eq!(entry["on"], wanted);
        assert!(!entry.to_string().contains("hunter2"), "{entry}");
    }
}

#[test]
fn whoami_says_only_whether_credentials_came() {
    let broker = TestBroker::start("whoami");
    for (role, name, address, has_credentials) in [
        (RequesterRole::Anonymous, "anonymous", Some("127.0.0.1:4711"), true),
        (RequesterRole::Owner, "owner", None, false),
    ] {
        let is_owner = role == RequesterRole::Owner;
        let wanted = json!({
            "role": name, "identity": "ann", "address": address,
            "has_authorization": has_credentials, "has_cookie": has_credentials,
            "via": null, "only": null, "session": null, "has_password": false,
            "sign_in": { "required": false, "local_user": null, "needs_setup": true, "sso": null, "problem": null, "has_local_link": !is_owner },
            "may": {
                "read": true, "write": true, "alerting": true, "rules": true,
                "hosts": is_owner, "administer": is_owner,
            },
        });
        let mut found = broker.json(role, "/api/strobe/v1/whoami");
        let command = found.as_object_mut().unwrap().remove("command").unwrap();
        assert!(command["flags"].as_str().unwrap().starts_with("--dir /"), "{command}");
        assert_eq!(found, wanted);
        assert_eq!(broker.ask(role, "POST", "/api/strobe/v1/whoami").status, 405);
    }
}

#[test]
fn the_openapi_document_has_every_route_with_its_parameters() {
    let document =
        TestBroker::start("openapi").json(RequesterRole::Anonymous, "/api/strobe/v1/openapi.json");
    let mut paths = BTreeSet::new();
    for route in &*ROUTES {
        assert!(route.summary.ends_with('.'), "{} needs a summary", route.path);
        for method in route.methods.documented() {
            assert!(paths.insert((method, route.path)), "{method} {} stands twice", route.path);
            let operation = &document["paths"][route.path][method.to_lowercase()];
            assert_eq!(operation["summary"], route.summary);
            let text = operation.to_string();
            assert!(route.params.iter().all(|param| text.contains(param.description)), "{text}");
        }
    }

    let name = &document["paths"]["/api/v1/label/{name}/values"]["get"]["parameters"][0];
    assert_eq!([&name["name"], &name["in"]], ["name", "path"]);

    let post = |path: &str| &document["paths"][path]["post"];
    let write = post("/api/v1/write");
    assert_eq!(write["x-roles"], json!(["writer", "operator", "administrator"]));
    assert_eq!(write["security"], json!([{ "key": [] }, { "basic": [] }, { "session": [] }]));
    assert_eq!(post("/api/strobe/v1/sign-in")["security"], json!([]));
    assert_eq!(post("/api/strobe/v1/backup")["x-roles"], json!([]));
}

#[test]
fn a_route_that_only_reads_refuses_put_and_delete() {
    let broker = TestBroker::start("methods");
    let status =
        |method| broker.ask(RequesterRole::Anonymous, method, "/api/strobe/v1/hosts").status;
    assert_eq!(["GET", "POST", "PUT", "DELETE"].map(status), [200, 200, 405, 405]);
}

/// A handler that builds its own response has to say what it is, or clients get no type for it.
#[test]
fn every_route_of_our_own_documents_its_response() {
    let own = ROUTES.iter().filter(|route| route.path.starts_with(STROBE_API));
    let undocumented = own.filter(|route| route.responses.is_empty()).map(|route| route.path);

    // These two always redirect.
    let redirects = ["/api/strobe/v1/sso/start", "/api/strobe/v1/sso/callback"];
    assert_eq!(Vec::from_iter(undocumented), redirects);
}

/// The web app's types are generated from this file. `STROBE_BLESS=1` writes it.
#[test]
fn the_saved_openapi_document_is_current() {
    let document =
        TestBroker::start("saved").json(RequesterRole::Anonymous, "/api/strobe/v1/openapi.json");
    let wanted = format!("{document:#}\n");

    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/openapi.json");
    match std::env::var_os("STROBE_BLESS") {
        Some(_) => std::fs::write(path, wanted).unwrap(),
        None => assert!(
            std::fs::read_to_string(path).unwrap() == wanted,
            "docs/openapi.json is out of date; `make api` rewrites it"
        ),
    }
}

/// A line of the file names a route, who may call it, its parameters (`name:kind`), and those that are
/// required (`name!`). `STROBE_BLESS=1` adds to the file, but takes nothing from it.
#[test]
fn version_1_only_grows() {
    use RequesterRole::{Administrator, Anonymous, Operator, Owner, Viewer, Writer};
    let mut lines = std::collections::BTreeMap::new();
    for route in ROUTES.iter().filter(|route| route.path.starts_with(STROBE_API)) {
        let roles = [Anonymous, Viewer, Writer, Operator, Administrator, Owner].into_iter();
        let roles = roles.filter(|role| route.access.admits(*role)).map(RequesterRole::name);
        let mut words: Vec<_> =
            roles.chain(route.body.map(|body| body.media_type)).map(str::to_owned).collect();
        for param in &route.params {
            words.push(format!("{}:{:?}", param.name, param.kind));
            words.extend(param.is_required.then(|| format!("{}!", param.name)));
        }
        for method in route.methods.documented() {
            lines.insert(format!("{method} {}", route.path), words.clone());
        }
    }

    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/golden/v1-routes.txt");
    let promised = std::fs::read_to_string(path).unwrap();
    for (route, line) in promised.lines().map(|line| line.split_once(" = ").unwrap()) {
        let old: BTreeSet<_> = line.split(' ').map(str::to_owned).collect();
        let new = BTreeSet::from_iter(lines.get(route).cloned().unwrap_or_default());
        let lost = old.difference(&new).filter(|word| !word.ends_with('!'));
        let demanded = new.difference(&old).filter(|word| word.ends_with('!'));
        let broken: Vec<_> = lost.chain(demanded).collect();
        assert!(broken.is_empty(), "{route} would break its callers: {broken:?}");

        // The order of parameters means nothing, so a line that has not grown stays as it is.
        if old == new {
            lines.insert(route.to_owned(), line.split(' ').map(str::to_owned).collect());
        }
    }

    let text: String =
        lines.iter().map(|(route, words)| format!("{route} = {}\n", words.join(" "))).collect();
    match std::env::var_os("STROBE_BLESS") {
        Some(_) => std::fs::write(path, text).unwrap(),
        None => assert!(promised == text, "the API has grown; STROBE_BLESS=1 records that"),
    }
}

/// `STROBE_BLESS=1` writes the list.
#[test]
fn the_docs_list_every_route() {
    const HEAD: &str = "| route | access | audited | parameters | |\n|---|---|---|---|---|\n";
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/api.md");
    let found = std::fs::read_to_string(path).unwrap();

    let mut wanted = found.split(HEAD).next().unwrap().to_owned() + HEAD;

    // Only other brokers can call the rest.
    for route in ROUTES.iter().filter(|route| route.access.name() != "peer") {
        let params = route.params.iter().map(|param| match param.is_required {
            true => format!("**`{}`**", param.name),
            false => format!("`{}`", param.name),
        });
        let body = route.body.map(|body| format!("body: `{}`", body.media_type));
        wanted += &format!(
            "| `{} {}` | {} | {} | {} | {} |\n",
            route.methods.documented().join(", "),
            route.path,
            route.access.name(),
            if route.audit == RouteAudit::Never { "" } else { "yes" },
            params.chain(body).collect::<Vec<_>>().join(", "),
            route.summary,
        );
    }

    match std::env::var_os("STROBE_BLESS") {
        Some(_) => std::fs::write(path, wanted).unwrap(),
        None => assert!(
            found == wanted,
            "docs/reference/api.md is out of date; STROBE_BLESS=1 rewrites it"
        ),
    }
}
