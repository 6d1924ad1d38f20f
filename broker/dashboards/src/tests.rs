//! Files, edits and provisioning against an agreed state in memory.

use super::edits::{self, DashboardEdit, EditBase};
use super::file::DashboardFile;
use super::json_text::{compact, indent, member};
use super::provisioning::{LocalDashboards, ProvisioningRun, ProvisioningScope};
use super::table::{DashboardTable, PackedDashboard, VERSIONS_KEPT, decode_heads, decompress};
use proptest::prelude::*;
use serde_json::{Value, json};
use std::path::Path;
use strobe_broker_base::http::error::ServiceError;
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::{RecordWrite, dashboards};

const MODEL: &str =
    r#"{"title":"Größe \" }","z":1.50,"a":[12345678901234567890123,1e3,{},[]],"uid":"u"}"#;

fn change<T>(
    state: &mut AgreedState,
    edit: impl FnOnce(&mut DashboardTable<'_>) -> Result<T, ServiceError>,
) -> Result<T, ServiceError> {
    let mut table = DashboardTable::of(state);
    let result = edit(&mut table)?;
    for command in table.into_batch()?.into_commands() {
        state.run(&command).unwrap();
    }
    Ok(result)
}

/// Returns the new version, or the status of the refusal.
fn save(state: &mut AgreedState, uid: &str, bytes: usize, base: EditBase) -> Result<u64, u16> {
    let compressed = vec![b'x'; bytes];
    let edit = DashboardEdit {
        dashboard: PackedDashboard {
            uid: uid.into(),
            title: "saved".into(),
            tags: vec![],
            compressed,
        },
        folder: None,
        base,
        author: "ann".into(),
        message: String::new(),
        now_ms: dashboards::revision(state).cast_signed(),
    };
    let outcome = change(state, |table| edits::save(table, &edit));
    outcome.map(|outcome| outcome.after.stamp.version).map_err(|why| why.status)
}

fn versions(state: &AgreedState, uid: &str) -> Vec<u64> {
    let table = DashboardTable::of(state);
    table.history(&table.head(uid).unwrap()).iter().map(|stamp| stamp.version).collect()
}

/// Returns `folder/title` of every dashboard afterwards.
fn provision(
    state: &mut AgreedState,
    broker: u64,
    dirs: &[&Path],
    scope: ProvisioningScope,
) -> String {
    let local =
        LocalDashboards::read(&Vec::from_iter(dirs.iter().map(|dir| dir.display().to_string())));
    let run = ProvisioningRun { broker, scope, now_ms: 0, digest: local.digest() };
    change(state, |table| Ok(local.publish(table, &run))).unwrap();

    let heads = decode_heads(&DashboardTable::of(state).encoded_heads());
    Vec::from_iter(heads.iter().map(|head| format!("{}/{}", head.folder, head.title))).join(" ")
}

#[test]
fn every_form_of_a_file_gives_the_same_text() {
    let pretty = indent(MODEL);
    let utf16 = format!("\u{feff}{pretty}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let forms: [Vec<u8>; 6] = [
        pretty.clone().into(),
        format!("\u{feff}{pretty}").into(),
        pretty.replace('\n', "\r\n").into(),
        utf16,
        format!(r#"{{"meta": {{"dashboard": 1}}, "dashboard": {pretty}, "overwrite": true}}"#)
            .into(),
        format!(r#"{{"kind": "Dashboard", "metadata": {{"name": "other"}}, "spec": {pretty}}}"#)
            .into(),
    ];
    for form in forms {
        assert_eq!(DashboardFile::decode(&form).unwrap().json, MODEL);
    }
}

#[test]
fn errors_name_the_cause() {
    let huge = json!({"title": "x".repeat(5 << 20)}).to_string();
    for (text, wanted) in [
        ("{\r\n\"title\": \"a\",\r\n}", "invalid JSON: trailing comma at line 3 column 1"),
        ("", "invalid JSON: EOF"),
        ("[]", "not a dashboard"),
        (r#"{"spec": {"title": "a", "elements": {}}}"#, "Grafana's schema v2"),
        (r#"{"title": "a", "uid": "a\u0000"}"#, "`uid` must be"),
        (&"[".repeat(100_000), "invalid JSON: recursion limit"),
        (&huge, "the dashboard is larger than 4 MiB"),
    ] {
        let why = DashboardFile::parse(text).unwrap_err().to_string();
        assert!(why.starts_with(wanted), "{why}");
    }
}

#[test]
fn a_missing_uid_is_added_in_place_and_depends_on_title_and_folder() {
    let with_uid = |text, folder| DashboardFile::parse(text).unwrap().or_stable_uid(folder);
    let first = with_uid(r#"{"uid": null, "title": "a"}"#, "");
    assert_eq!(first.json, format!(r#"{{"uid":"{}","title":"a"}}"#, first.uid));
    assert_eq!(
        with_uid(r#"{"title": "a"}"#, "").json,
        format!(r#"{{"title":"a","uid":"{}"}}"#, first.uid)
    );
    assert_ne!(with_uid(r#"{"title": "a"}"#, "other").uid, first.uid);
}

#[test]
fn an_edit_of_an_outdated_version_is_a_conflict() {
    let state = &mut AgreedState::default();
    assert_eq!(save(state, "u", 1, EditBase::Nothing), Ok(1));
    assert_eq!(save(state, "u", 1, EditBase::Nothing), Err(409));
    assert_eq!(save(state, "u", 2, EditBase::Version(1)), Ok(2));
    assert_eq!(save(state, "u", 3, EditBase::Version(1)), Err(409));
    assert_eq!(save(state, "u", 2, EditBase::AnythingDifferent), Ok(2));
    assert_eq!(save(state, "u", 2, EditBase::Anything), Ok(3));
}

#[test]
fn history_is_bounded_and_deleted_with_its_dashboard() {
    let state = &mut AgreedState::default();
    for _ in 0..25 {
        save(state, "u", 1, EditBase::Anything).unwrap();
    }
    assert_eq!(versions(state, "u"), Vec::from_iter((6..=25).rev()));
    assert_eq!(dashboards::records(state).len(), 1 + VERSIONS_KEPT);

    change(state, |table| edits::delete(table, "u")).unwrap();
    assert_eq!(dashboards::records(state).len(), 0);
}

#[test]
fn a_full_table_drops_the_oldest_history_before_it_refuses() {
    let state = &mut AgreedState::default();
    save(state, "filler", dashboards::BYTES_MAX - 45_000, EditBase::Nothing).unwrap();
    for uid in ["b", "b", "a", "a", "c"] {
        save(state, uid, 10_000, EditBase::Anything).unwrap();
    }
    assert_eq!(["a", "b", "c"].map(|uid| versions(state, uid)), [vec![2, 1], vec![2], vec![1]]);

    assert_eq!(save(state, "d", 20_000, EditBase::Nothing), Err(422));
    assert_eq!(versions(state, "a"), [2, 1]);
}

#[test]
fn the_last_change_of_files_wins_and_a_restart_is_none() {
    use ProvisioningScope::{Always, IfChanged};
    let [old, new] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [old, new] = [old.path(), new.path()];
    std::fs::create_dir(old.join("db")).unwrap();
    std::fs::write(old.join("db/a.json"), r#"{"uid": "u", "title": "old"}"#).unwrap();
    std::fs::write(new.join("a.json"), r#"{"uid": "u", "title": "new"}"#).unwrap();
    let state = &mut AgreedState::default();
    save(state, "u", 1, EditBase::Nothing).unwrap();

    assert_eq!(provision(state, 1, &[old], IfChanged), "db/old");
    assert_eq!(save(state, "u", 1, EditBase::Anything), Err(422));
    assert_eq!(provision(state, 2, &[], Always), "db/old", "a broker without files");
    assert_eq!(provision(state, 2, &[new], IfChanged), "/new");
    assert_eq!(provision(state, 1, &[old], IfChanged), "/new", "a restart with the old files");
    assert_eq!(provision(state, 1, &[old], Always), "db/old");

    std::fs::write(old.join("db/a.json"), "{").unwrap();
    assert_eq!(provision(state, 1, &[old], Always), "db/old", "an invalid file");
    assert_eq!(provision(state, 1, &[], IfChanged), "/saved", "the flag is gone");
}

#[test]
fn an_invalid_file_keeps_its_dashboard_after_a_rename_but_not_after_its_removal() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name| dir.path().join(name);
    let mut state = AgreedState::default();
    let mut reload = || provision(&mut state, 1, &[dir.path()], ProvisioningScope::IfChanged);
    std::fs::write(path("a.json"), r#"{"uid": "a", "title": "a"}"#).unwrap();
    std::fs::write(path("b.json"), r#"{"uid": "b", "title": "b"}"#).unwrap();
    reload();

    std::fs::rename(path("b.json"), path("c.json")).unwrap();
    reload();
    std::fs::write(path("c.json"), "{").unwrap();
    assert_eq!(reload(), "/a /b");

    std::fs::remove_file(path("c.json")).unwrap();
    assert_eq!(reload(), "/a");
}

/// Parsing 4 MiB of tiny objects takes 400 MB.
#[test]
fn too_many_objects_or_arrays_are_refused_before_they_are_parsed() {
    for item in [r#"{"":0},"#, "[0],"] {
        let text = format!(r#"{{"title": "t", "panels": [{}0]}}"#, item.repeat(200_000));
        let error = DashboardFile::parse(&text).unwrap_err().to_string();
        assert!(error.contains("objects and arrays"), "{error}");
    }
}

/// These bytes are in the states of running brokers.
#[test]
fn the_first_stored_form_stays_readable() {
    let stamp = r#"{"version":7,"updated_ms":5,"updated_by":"ann","message":"m"}"#;
    let head = format!(
        r#"{{"uid":"u","title":"t","folder":"f","tags":[],"stamp":{stamp},"source":null}}"#
    );
    let version = [stamp.as_bytes(), b"\n\x28\xb5\x2f\xfd\x20\x02\x11\x00\x00{}"].concat();
    let writes = vec![
        RecordWrite { key: b"saved/u".into(), value: Some(head.into()) },
        RecordWrite { key: b"version/u\x0000000000000000000007".into(), value: Some(version) },
    ];
    let mut state = AgreedState::default();
    state.run(&dashboards::change(0, writes)[0]).unwrap();

    let table = DashboardTable::of(&state);
    let record = table.version(&table.head("u").unwrap(), 7).unwrap();
    assert_eq!(decompress(record.compressed).unwrap(), "{}");
}

fn any_json() -> impl Strategy<Value = Value> {
    const TEXT: &str = r#"[a ,:\{\}\[\]"\\ü]{0,5}"#;
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<i32>().prop_map(Value::from),
        TEXT.prop_map(Value::from)
    ];
    leaf.prop_recursive(4, 32, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::btree_map(TEXT, inner, 0..4).prop_map(Value::from_iter),
        ]
    })
}

proptest! {
    #[test]
    fn text_functions_agree_with_serde(value in any_json()) {
        let (plain, pretty) = (value.to_string(), format!("{value:#}"));
        prop_assert_eq!(&compact(&pretty), &plain);
        prop_assert_eq!(indent(&plain), pretty);
        for (name, field) in value.as_object().into_iter().flatten() {
            prop_assert_eq!(member(&plain, name).map(str::to_owned), Some(field.to_string()));
        }
    }
}
