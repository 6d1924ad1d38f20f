//! A host's traffic in the fleet table.

use super::*;

/// Returns the received bytes a second of a host whose `links` each receive 100, as a watcher of `scope` sees them.
fn received(links: &str, marked: &str, scope: Option<&str>) -> Value {
    let section = |section: &str, metric, devices: &str| {
        let kind = ColumnKind::Counter { scale: 0 };
        let columns = devices.split_whitespace().map(|it| column(metric, &[("device", it)], kind));
        Arc::new(Schema { section: section.into(), columns: columns.collect() })
    };
    let sections = [
        section("link", "strobe_network_counted", marked),
        section("net", "node_network_receive_bytes_total", links),
    ];

    let mut world = World::new();
    world.update(1, info(HOST, "web-1"));
    for second in [1, 2] {
        for schema in sections.iter().filter(|schema| !schema.columns.is_empty()) {
            world.update(second, FeedUpdate::Schema(Arc::clone(schema)));
            let values = vec![100 * second; schema.columns.len()];
            world.update(second, frame(HOST, schema, second, &values));
        }
    }
    world.watch(1, &json!({"watch": {"fleet": true}}));
    if let Some(scope) = scope {
        world.live.set_scope(0, WatcherId(1), LabelScope::parse(scope).unwrap(), &mut world.out);
    }
    world.texts(1).last().unwrap()["hosts"][0]["rx"].clone()
}

/// A bond shows the traffic of its links again: two that receive 1 MB/s each are 2 MB/s, not 4.
#[test]
fn traffic_is_counted_once() {
    let cases = [
        ("lo eth0 eth1 bond0 bond0.5 br0 veth1 wg0", "", 200.0),
        ("lo eno1 eno2 uplink", "", 200.0),
        ("lo lan0 lan1 team0 vlan5", "", 200.0),
        ("lo veth0", "", 100.0),
        ("lo left right eth0", "left right", 200.0),
        // The agent reads the host's /sys, and the /proc/net of its own container.
        ("lo eth0", "eno1", 100.0),
    ];
    for (links, marked, wanted) in cases {
        assert_eq!(received(links, marked, None), json!(wanted), "{links}");
    }
    assert_eq!(received("lo", "", None), Value::Null);
}

#[test]
fn marks_outside_a_watchers_scope_are_not_used() {
    let scope = Some(r#"__name__!~"strobe_.*""#);
    assert_eq!(received("left right eth0", "left right", scope), json!(100.0));
}

/// The node_exporter may describe another machine, whose traffic must not be added to the agent's own.
#[test]
fn a_scraped_node_exporter_counts_only_for_an_agent_without_figures() {
    let section = |section: &str, source: &[(&str, &str)]| {
        let labels = [&[("device", "eth0")], source].concat();
        let kind = ColumnKind::Counter { scale: 0 };
        let columns = vec![column("node_network_receive_bytes_total", &labels, kind)];
        Arc::new(Schema { section: section.into(), columns })
    };
    let scraped = section("scrape.a", &[("instance", "localhost:9100"), ("job", "exporter")]);

    let mut world = World::new();
    world.update(1, info(HOST, "web-1"));
    for (schema, rate) in [(scraped, 7_u32), (section("net", &[]), 100)] {
        world.update(1, FeedUpdate::Schema(Arc::clone(&schema)));
        world.update(1, frame(HOST, &schema, 1, &[0]));
        world.update(2, frame(HOST, &schema, 2, &[u64::from(rate)]));
        world.watch(1, &json!({"watch": {"fleet": true}}));
        assert_eq!(world.texts(1)[0]["hosts"][0]["rx"], json!(f64::from(rate)));
    }
}
