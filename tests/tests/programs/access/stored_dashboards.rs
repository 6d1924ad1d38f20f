//! Dashboards in the real programs: rights, history, replication, provisioning and backups.

use crate::access::client::{HttpClient, repeat};
use crate::access::support::{StrobeSetup, TestStrobe, until_available};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use strobe_tests::{Folder, run, wait};
use strobe_wire::random::SeededRandom;

/// Its keys are not sorted, and its numbers would not survive a parser.
const EXPORT: &str = r#"{
  "uid": "shop",
  "title": "Shop",
  "unknown": [
    1.50,
    12345678901234567890123
  ],
  "panels": []
}"#;

fn write_file(folder: &Folder, name: &str, text: &str) -> String {
    let path = format!("{}/{name}", folder.text());
    std::fs::write(&path, text).expect("the folder is writable");
    path
}

fn titles(list: &Value) -> Vec<&str> {
    let dashboards = list["dashboards"].as_array().expect("a list");
    dashboards.iter().map(|dashboard| dashboard["title"].as_str().expect("a title")).collect()
}

fn save(client: &HttpClient, title: &str, base_version: u64) -> u16 {
    let body = json!({"dashboard": {"uid": "shop", "title": title}, "base_version": base_version});
    client.post_json("dashboards/save", &body).status
}

/// Returns a dashboard that needs several Raft commands even when it is compressed.
fn large_dashboard() -> Value {
    let mut random = SeededRandom::new(1);
    let noise = (0..50_000).map(|_| random.bits().to_string());
    json!({"uid": "large", "title": "Large", "noise": noise.collect::<Value>()})
}

#[test]
fn dashboards_follow_roles_keep_their_history_and_are_in_backups() {
    let setup = StrobeSetup { viz_args: Some(&[]), ..StrobeSetup::default() };
    let strobe = TestStrobe::start_with("stored-dashboards", &setup);
    let client = |name, role, only| strobe.with_key(&strobe.create_key(name, role, only));
    let editor = client("editor", "operator", "");
    let file =
        write_file(&strobe.folder, "shop.json", &format!("\u{feff}{{\"dashboard\": {EXPORT}}}"));
    strobe.command(&["dashboards", "import", &file, "--folder", "Team"]).expect("it is imported");

    for reader in [client("viewer", "viewer", ""), client("team", "operator", "team=\"shop\"")] {
        assert_eq!(reader.json("dashboards/get?uid=shop")["can_edit"], false);
        assert_eq!(save(&reader, "Refused", 1), 403);
    }
    assert_eq!([save(&editor, "Second", 1), save(&editor, "Late", 1)], [200, 409]);
    assert_eq!(titles(&editor.json("dashboards?query=team+SEC")), ["Second"]);

    let restore = json!({"uid": "shop", "version": 1, "base_version": 2});
    assert_eq!(editor.post_json("dashboards/restore", &restore).json()["version"], 3);
    assert_eq!(
        editor.json("dashboards/versions?uid=shop")["versions"][0]["message"],
        "Restored version 1"
    );
    let is_restore = |entry: &Value| entry["what"] == "dashboards/restore";
    let entry = strobe.audit().into_iter().find(is_restore).expect("it is audited");
    assert_eq!([&entry["before"]["title"], &entry["after"]["title"]], ["Second", "Shop"]);

    let huge = json!({"text": json!({"title": "x".repeat(5 << 20)}).to_string()});
    assert!(editor.post_json("dashboards/import", &huge).text.contains("larger than 4 MiB"));

    let (backup, copy) =
        (format!("{}/backup", strobe.folder.text()), Folder::new("restored-dashboards"));
    strobe.command(&["backup", &backup]).expect("a backup");
    let (is_done, _, why) =
        run("strobe", &["restore", &backup, "--dir", &format!("{}/state", copy.text())]);
    assert!(is_done, "{why}");
    let restored = TestStrobe::start_in(copy, &StrobeSetup::default());
    assert_eq!(restored.command(&["dashboards", "export", "shop"]).as_deref(), Ok(EXPORT));
}

#[test]
fn a_cluster_shares_saved_and_provisioned_dashboards_even_without_a_quorum() {
    let files = Folder::new("dashboard-files");
    write_file(&files, "file.json", r#"{"uid": "file", "title": "First"}"#);
    let founder =
        TestStrobe::start("provisioning", &["--dashboards", &format!("{}/*.json", files.text())]);
    let key = founder.create_key("editor", "operator", "");
    assert_eq!(save(&founder.with_key(&key), "Shop", 0), 200);

    let mut all = founder.into_cluster("provisioning");
    let [first, second, third] = all.each_ref().map(|strobe| strobe.with_key(&key));
    let large = json!({"text": large_dashboard().to_string()});
    until_available(|| second.post_json("dashboards/import?overwrite=true", &large));
    let deletion = repeat(
        || third.post_json("dashboards/delete", &json!({"uid": "file"})),
        |it| it.status != 503,
    );
    assert_eq!(deletion.status, 422);

    // Of simultaneous edits at three brokers, only one is stored.
    std::thread::scope(|scope| {
        for client in [&first, &second, &third] {
            let is_decided = move || matches!(save(client, "Shop", 1), 200 | 409);
            scope.spawn(move || wait("the edit is decided", is_decided));
        }
    });
    assert_eq!(first.json("dashboards/get?uid=shop")["version"], 2);

    write_file(&files, "file.json", r#"{"uid": "file", "title": "Edited"}"#);
    write_file(&files, "broken.json", "{\n\n,");
    wait("the files are reloaded", || {
        all[0].broker.signal(Signal::SIGHUP);
        titles(&third.json("dashboards")) == ["Edited", "Large", "Shop"]
    });
    first.wait_for("dashboards", |list| list["errors"].to_string().contains("at line 3"));

    all[..2].iter_mut().for_each(|strobe| strobe.broker.kill());
    let stored =
        until_available(|| all[2].owner("GET", "dashboards/get", &[("uid", "large")])).json();
    assert!(stored["dashboard"] == large_dashboard());
}
