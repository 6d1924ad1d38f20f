//! What a watcher with a label scope is sent, and what not.

use super::*;

const OTHER: HostId = HostId(8);

fn of_team(host: HostId, name: &str, team: &str) -> FeedUpdate {
    let labels = vec![("team".to_owned(), team.to_owned())];
    let hello = Hello { host: host.0, instance: name.into(), labels, ..Hello::default() };
    FeedUpdate::Host(HostInfo { hello, ..HostInfo::default() })
}

impl World {
    fn of_two_teams() -> Self {
        let mut world = Self::new();
        world.update(1, of_team(HOST, "till", "shop"));
        world.update(1, of_team(OTHER, "vault", "bank"));
        world.update(1, FeedUpdate::Schema(cpu()));
        world
    }

    fn limit(&mut self, id: usize, scope: &str) {
        self.live.set_scope(0, WatcherId(id), LabelScope::parse(scope).unwrap(), &mut self.out);
    }

    /// Returns the type of each message of the fleet table, with its hosts.
    fn tables(&mut self, id: usize) -> Value {
        let outline = |text: &Value| {
            let hosts = text["hosts"].as_array().unwrap().iter();
            json!([text["type"], hosts.map(|host| host["instance"].clone()).collect::<Value>()])
        };
        self.texts(id).iter().map(outline).collect()
    }
}

#[test]
fn each_scope_has_its_own_table_and_follows_new_labels() {
    let mut world = World::of_two_teams();
    // This host has not said hello, so it might be anybody's.
    world.update(1, frame(HostId(9), &cpu(), 1, &[1, 2, 3]));
    (1..=3).for_each(|id| world.watch(id, &json!({"watch": {"fleet": true}})));
    world.limit(1, r#"team="shop""#);
    world.limit(2, r#"team!="shop""#);

    world.live.tick(1000, &mut world.out);
    assert_eq!(world.tables(1), json!([["fleet", ["till"]], ["fleet_delta", ["till"]]]));
    assert_eq!(world.tables(2), json!([["fleet", ["vault"]], ["fleet_delta", ["vault"]]]));
    assert_eq!(world.tables(3)[1], json!(["fleet_delta", ["till", "vault", ""]]));

    // The same scope again changes nothing.
    world.limit(2, r#"{team != 'shop'}"#);
    world.update(1, of_team(HOST, "till", "bank"));
    world.live.tick(1000, &mut world.out);
    assert_eq!(world.tables(1), json!([["fleet", []], ["fleet_delta", []]]));
    assert_eq!(world.tables(2), json!([["fleet_delta", ["till"]]]));
}

#[test]
fn a_hidden_series_of_a_visible_host_is_in_no_row_and_no_figure() {
    let gauge = ColumnKind::Gauge { scale: 0 };
    let columns = vec![column("node_load1", &[("team", "bank")], gauge), column("own", &[], gauge)];
    let scraped = Arc::new(Schema { section: "scrape".into(), columns });
    let mut world = World::of_two_teams();
    world.watch(1, &json!({"watch": {"host": HOST.to_string()}}));
    (2..=3).for_each(|id| world.watch(id, &json!({"watch": {"fleet": true}})));
    (1..=2).for_each(|id| world.limit(id, r#"team="shop""#));

    world.update(1, FeedUpdate::Schema(Arc::clone(&scraped)));
    world.update(1, frame(HOST, &scraped, 1, &[77, 5]));
    world.update(1, frame(HOST, &cpu(), 1, &[1, 2, 3]));
    world.live.tick(1000, &mut world.out);

    let texts = world.texts(1);
    assert_eq!(texts[0]["columns"], json!([{"name": "own", "labels": {}, "kind": "gauge"}]));
    assert_eq!(texts[1]["v"], json!([5]));
    let row = &world.texts(2)[1]["hosts"][0];
    assert_eq!(json!([row["load1"], row["cores"]]), json!([null, 1]));
    assert_eq!(world.texts(3)[1]["hosts"][0]["load1"], 77.0);

    // Figures outlive their columns by one row.
    let rest =
        Arc::new(Schema { section: "scrape".into(), columns: scraped.columns[1..].to_vec() });
    world.update(2, FeedUpdate::Schema(Arc::clone(&rest)));
    world.update(2, frame(HOST, &rest, 2, &[5]));
    world.live.tick(2000, &mut world.out);
    let row = &world.texts(2)[0]["hosts"][0];
    assert_eq!(json!([row["load1"], row["cores"]]), json!([null, 1]));
}

#[test]
fn a_narrowed_watcher_gets_neither_its_old_snapshot_nor_the_rows_held_for_it() {
    let mut world = World::of_two_teams();
    world.watch(1, &json!({"watch": {"host": OTHER.to_string(), "history": {}}}));
    let before = world.live.poll_ask().unwrap();
    world.update(1, frame(OTHER, &cpu(), 1, &[1, 2, 3]));

    world.limit(1, r#"team="shop""#);
    let after = world.live.poll_ask().unwrap();
    world.live.answer(WatcherId(1), before.number, br#"{"old":1}"#, &mut world.out);
    world.live.answer(WatcherId(1), after.number, br#"{"new":1}"#, &mut world.out);
    world.update(2, frame(OTHER, &cpu(), 2, &[1, 2, 3]));
    assert_eq!(world.texts(1), [json!({"type": "snapshot", "ask": 0, "answer": {"new": 1}})]);
}

#[test]
fn rows_end_when_the_host_leaves_the_scope() {
    let mut world = World::of_two_teams();
    world.watch(1, &json!({"watch": {"host": HOST.to_string()}}));
    world.limit(1, r#"team="shop""#);
    world.update(1, frame(HOST, &cpu(), 1, &[1, 2, 3]));
    assert_eq!(world.texts(1).len(), 2);

    world.update(2, of_team(HOST, "till", "bank"));
    world.update(2, frame(HOST, &cpu(), 2, &[1, 2, 3]));
    world.live.room(0, WatcherId(1), BufferSpace::Full, &mut world.out);
    world.update(3, frame(HOST, &cpu(), 3, &[1, 2, 3]));
    world.live.room(0, WatcherId(1), BufferSpace::Free, &mut world.out);
    assert!(world.texts(1).is_empty());
}
