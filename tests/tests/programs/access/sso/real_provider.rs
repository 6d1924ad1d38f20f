//! Sign-ons at oidc-provider, which insists on PKCE and tells names and groups only by UserInfo.

use crate::access::client::{HttpAnswer, HttpClient};
use crate::access::support::{StrobeSetup, TestStrobe};
use serde_json::json;
use std::collections::BTreeMap;
use std::process::Command;
use strobe_tests::{Folder, Process, wait};

#[test]
fn people_sign_on_by_each_kind_of_key_and_of_client() {
    for (algorithm, method) in
        [("RS256", "client_secret_basic"), ("ES384", "client_secret_post"), ("PS256", "none")]
    {
        let folder = Folder::new(&format!("access-provider-{algorithm}"));
        let log = folder.path().join("provider.log");
        let options = json!({"algorithm": algorithm, "method": method}).to_string();
        let mut provider =
            Process::start_logged(Command::new("node").args([SCRIPT, &options]), &log);
        let mut env: Option<BTreeMap<String, String>> = None;
        wait("the provider listens", || {
            let output = std::fs::read_to_string(&log).unwrap();
            assert!(provider.is_running(), "`npm ci` in viz/web installs it: {output}");
            env = output.lines().find_map(|line| serde_json::from_str(line).ok());
            env.is_some()
        });
        let env: Vec<_> = env.iter().flatten().map(|(name, value)| (&**name, &**value)).collect();
        let strobe =
            TestStrobe::start_in(folder, &StrobeSetup { env: &env, ..StrobeSetup::default() });
        assert_eq!(strobe.http.json("whoami")["sign_in"]["sso"], "localhost");

        let start = strobe.http.get("sso/start?next=/%23/alerts");
        let (browser, callback) = (strobe.http.with_cookies_of(&start), log_in(&start, "first"));
        let answer = browser.get(&callback);
        assert_eq!(answer.header("Location"), Some("/#/alerts"));
        let person = strobe.http.with_cookies_of(&answer);
        let who = person.json("whoami");
        assert_eq!(
            [&who["identity"], &who["role"], &who["only"]],
            ["first@example.org", "viewer", "team=\"shop\""]
        );
        assert_eq!(person.json("/api/v1/query?query=1")["status"], "success");
        assert_eq!(person.get("users").status, 403);

        // A code is good once.
        assert_eq!(browser.get(&callback).header("Location"), Some("/?sso_error=expired"));

        // A fresh code under another attempt's state: only PKCE tells the provider that it is stolen.
        let stolen = log_in(&strobe.http.get("sso/start"), "second");
        let [old, new] = [&callback, &stolen]
            .map(|path| path.split(['?', '&']).find(|pair| pair.starts_with("code=")).unwrap());
        let answer = browser.get(&callback.replace(old, new));
        assert_eq!(answer.header("Location"), Some("/?sso_error=expired"));

        let cancelled = browser.get(&log_in(&start, ""));
        assert_eq!(cancelled.header("Location"), Some("/?sso_error=denied"));
    }
}

/// Goes through the provider's pages, and returns the path of the callback.
fn log_in(start: &HttpAnswer, login: &str) -> String {
    let location = |answer: &HttpAnswer| {
        answer.header("Location").unwrap_or_else(|| panic!("{answer:?}")).to_owned()
    };
    let path = |answer: &HttpAnswer| {
        let url = location(answer);
        let path = url.strip_prefix("http://").unwrap_or(&url);
        path.trim_start_matches(|letter| letter != '/').to_owned()
    };

    let url = location(start);
    let provider = HttpClient::new(url.split('/').nth(2).expect("it is the provider's URL"));
    let asked = provider.get(&path(start));
    let provider = provider.with_cookies_of(&asked);
    let answered = provider.post(&path(&asked), &[("login", login), ("groups", "other,shop")]);
    path(&provider.get(&path(&answered)))
}

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../viz/web/test/identity-provider.mjs");
