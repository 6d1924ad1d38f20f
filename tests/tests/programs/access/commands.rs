//! `strobe user`, `key` and `session`, and commands with `--url` against a Strobe that asks for sign-in.

use crate::access::support::{PASSWORD, TestStrobe};
use strobe_tests::run_with;

#[test]
fn people_are_added_changed_signed_out_and_removed() {
    let strobe = TestStrobe::start("commands-users", &[]);
    let run = |line: &str| strobe.command(&line.split(' ').collect::<Vec<_>>());
    let file = format!("{}/password", strobe.folder.text());
    std::fs::write(&file, format!("\u{feff}{PASSWORD}\r\n")).unwrap();

    let link = run("user link https://a.invalid/").unwrap();
    let token = link.strip_prefix("https://a.invalid/#/setup?token=").unwrap();
    strobe
        .http
        .post("setup", &[("token", token), ("name", "first"), ("password", PASSWORD)])
        .json();
    assert!(run("user link").is_err());

    assert!(run("user add a&b --role viewer").unwrap_err().contains("--password-file"));
    assert!(
        run("user add a&b --role viewer --no-password --only=").unwrap_err().contains("matchers")
    );
    let added =
        run(&format!("user add a&b --role viewer --only team=\"shop\" --password-file {file}"));
    assert_eq!(added.unwrap(), "Added a&b (viewer, only team=\"shop\").");
    assert_eq!(
        run("user set a&b --role operator").unwrap(),
        "Changed a&b (operator, only team=\"shop\")."
    );
    assert_eq!(
        run("user set a&b --all-labels --disable").unwrap(),
        "Changed a&b (operator, disabled)."
    );
    assert!(run("user list").unwrap().contains("disabled"));
    run("user set a&b --enable").unwrap();

    let new_password = format!("user password a&b --password-file {file}");
    for ending in ["session end {id}", "session end --user a&b", &new_password, "user remove a&b"] {
        let client = strobe.sign_in("a&b");
        let id = client.json("whoami")["session"].as_str().unwrap().to_owned();
        assert!(run("session list").unwrap().contains(&id));
        assert!(!run("session list --user first").unwrap().contains(&id));

        run(&ending.replace("{id}", &id)).unwrap();
        assert_eq!(client.get("hosts").status, 401, "{ending}");
    }
}

#[test]
fn commands_reach_https_with_a_key_and_say_what_is_missing() {
    let strobe = TestStrobe::start("commands-https", &["--https", "always"]);
    let (url, authority) = (strobe.http.url(), strobe.dir() + "/authority.crt");
    let admin = strobe.command(&["key", "create", "admin", "--role", "administrator"]).unwrap();
    let remote = |key: &str, line: &str| {
        let args: Vec<_> =
            line.split(' ').chain(["--url", &url, "--ca-file", &authority]).collect();
        let (code, printed, error) = run_with("strobe", &[("STROBE_KEY", key)], &args);
        if code == 0 { Ok(printed) } else { Err(error) }
    };

    // On the broker's machine, nothing more is needed than before.
    assert_eq!(strobe.command(&["query", "1+1"]).unwrap(), "2");
    assert!(strobe.command(&["query", "1+1", "--url", &url]).unwrap_err().contains("--ca-file"));
    assert!(remote("", "query 1+1").unwrap_err().contains("STROBE_KEY"));
    assert!(!remote("planted", "query 1+1").unwrap_err().contains("planted"));

    let viewer = remote(&admin, "key create grafana --role viewer --for 90d").unwrap();
    assert_eq!(remote(&viewer, "query 1+1").unwrap(), "2\n");
    let listed = remote(&admin, "key list").unwrap();
    assert!(listed.contains("grafana") && !listed.contains(viewer.trim()), "{listed}");
    assert_eq!(listed.matches("never").count(), 1, "{listed}");

    for line in [
        "user list",
        "session list",
        "audit",
        "audit --verify",
        "audit --failed",
        "token create",
        "hosts add web --address 127.0.0.1",
    ] {
        assert!(remote(&viewer, line).is_err(), "{line}");
        remote(&admin, line).unwrap();
    }
    assert!(remote(&admin, "config show").unwrap_err().contains("on the broker's machine"));

    remote(&admin, "key revoke grafana").unwrap();
    assert!(remote(&viewer, "query 1+1").is_err());
}

/// `--ca-file` must accept the dashboard's own certificate, which `openssl req -x509` marks as an authority.
#[test]
fn commands_trust_a_self_signed_certificate() {
    let folder = strobe_tests::Folder::new("access-self-signed");
    let [certificate, key] = ["own.pem", "own.key"].map(|name| format!("{}/{name}", folder.text()));
    let made = std::process::Command::new("openssl")
        .args("req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=a".split(' '))
        .args(["-addext", "subjectAltName=IP:127.0.0.1", "-out", &certificate, "-keyout", &key])
        .output();
    assert!(made.unwrap().status.success());

    let config = format!("[viz]\ntls_cert = {certificate:?}\ntls_key = {key:?}");
    let setup = crate::access::support::StrobeSetup { config: &config, ..Default::default() };
    let strobe = TestStrobe::start_in(folder, &setup);
    let key = strobe.create_key("reader", "viewer", "");
    let url = format!("https://{}", strobe.http.address);
    let args = ["query", "1+1", "--url", &url, "--ca-file", &certificate];
    let (_, printed, error) = run_with("strobe", &[("STROBE_KEY", &key)], &args);
    assert_eq!(printed, "2\n", "{error}");
}
