//! A host's labels hold from the time when they were set.

use super::fixtures::{HOST, Place, T0, row, schema, settle};
use super::standing_world::LocalPeer;
use super::*;
use strobe_promql::{Deadline, LabelScope, QueryEngine, QueryLimits, QueryOutput};

const HOUR: i64 = 3_600_000;
const CHANGE: i64 = T0 + HOUR;
const END: i64 = T0 + 2 * HOUR;

/// Writes an hour of rows, one every 10 s.
fn write_hour(writer: &mut StoreWriter, start_ms: i64, name: &str, env: &str) {
    let schema = schema(1);
    writer.schema(&schema).unwrap();
    writer.commit(start_ms + 2).unwrap();
    writer.host(HOST, "node", name, &Labels::of(&[("env", env)])).unwrap();
    for time_ms in (start_ms + 5000..start_ms + HOUR).step_by(10_000) {
        let seq = ((time_ms - T0) / 10_000 + 1).cast_unsigned();
        writer.frame(&row(&schema, HOST, seq, time_ms, &[100])).unwrap();
    }
    writer.commit(start_ms + HOUR).unwrap();
}

fn moved_host(place: &Place) -> (Store, StoreWriter) {
    let (store, mut writer, _) = place.open();
    write_hour(&mut writer, T0, "old", "staging");
    write_hour(&mut writer, CHANGE, "new", "prod");
    (store, writer)
}

/// Returns an engine on the store, and one that has it as its peer.
fn engines(store: &Store) -> [QueryEngine; 2] {
    let (is_silent, is_garbled, selections, questions) = Default::default();
    let engine = QueryEngine::new(store.clone());
    let peer = LocalPeer { engine: engine.clone(), is_silent, is_garbled, selections, questions };
    [engine, QueryEngine::new(Store::empty()).with_peers(peer)]
}

/// Returns `env=value` for each series, by an instant query and as the last step of a range query.
fn ask(engine: &QueryEngine, query: &str, at_ms: i64) -> String {
    let (limits, never) = (QueryLimits::usual(), Deadline::never());
    let Ok(QueryOutput::Vector(found)) = engine.for_query().instant(query, at_ms, &limits, never)
    else {
        panic!("{query}")
    };
    let mut instant = Vec::from_iter(
        found.iter().map(|(labels, sample)| format!("{}={}", labels.value("env"), sample.value)),
    );
    instant.sort();

    let range = TimeRange { start_ms: at_ms - HOUR, end_ms: at_ms };
    let Ok(QueryOutput::Matrix(found)) =
        engine.for_query().range(query, range, HOUR, &limits, never)
    else {
        panic!("{query}")
    };
    let ending = found.iter().filter(|series| series.times.last() == Some(&at_ms));
    let last = |it: &strobe_promql::RawSeries| {
        format!("{}={}", it.labels.value("env"), it.values.last().unwrap())
    };
    assert_eq!(Vec::from_iter(ending.map(last)), instant, "{query}");
    instant.join(" ")
}

#[test]
fn the_past_keeps_its_labels_and_rights_follow_the_present_ones() {
    let place = Place::new("relabelled");
    let (mut store, mut writer) = moved_host(&place);
    for round in 0..3 {
        for engine in engines(&store) {
            let counts = r#"sum by (env) (count_over_time(node_0{instance="new"}[3h]))"#;
            assert_eq!(ask(&engine, counts, END), "prod=360 staging=360", "{round}");
            assert_eq!(ask(&engine, "node_0", CHANGE - 1), "staging=1");
            assert_eq!(ask(&engine, "node_0", CHANGE + 10_000), "prod=1");
            assert_eq!(ask(&engine, r#"count_over_time({env="prod"}[3h])"#, END), "prod=360");
            assert_eq!(ask(&engine.clone().ignoring_label_history(), counts, END), "prod=720");

            let within = |text| engine.clone().with_scope(LabelScope::parse(text).unwrap());
            assert_eq!(ask(&within(r#"env="prod""#), counts, END), "prod=360 staging=360");
            assert_eq!(ask(&within(r#"env="staging""#), counts, END), "");
            assert_eq!(
                ask(
                    &within(r#"env="staging""#),
                    r#"{__present__!="1", env="staging"}"#,
                    CHANGE - 1
                ),
                ""
            );

            let texts = |engine: &QueryEngine, values_of: Option<&str>, start_ms, end_ms| {
                let values_of = values_of.map(str::to_owned);
                let question = LabelQuestion { values_of, bytes_max: 1000 };
                let (range, limits) = (TimeRange { start_ms, end_ms }, QueryLimits::usual());
                let engine = engine.for_query();
                let found =
                    engine.label_names_or_values(&question, &[], range, &limits, Deadline::never());
                found.unwrap().join(" ")
            };
            assert_eq!(texts(&engine, None, T0, END), "__name__ cpu env instance job");
            assert_eq!(texts(&engine, Some("env"), T0, END), "prod staging");
            assert_eq!(texts(&engine, Some("env"), T0, CHANGE), "staging");
            assert_eq!(texts(&within(r#"env="staging""#), Some("env"), T0, END), "");
        }

        // First the WAL has the labels, and then only segments do.
        if round == 1 {
            settle(&mut writer, END + HOUR);
        }
        drop((store, writer));
        (store, writer, _) = place.open();
    }
}

#[test]
fn rollups_and_deletions_go_by_the_labels_of_their_time() {
    let place = Place::new("relabelled-rollups");
    let (store, mut writer) = moved_host(&place);
    settle(&mut writer, END + 48 * HOUR);
    let counts = |step_ms| {
        let limits = ScanLimits { series_max: 10, samples_max: 10_000 };
        let range = TimeRange { start_ms: T0 - HOUR, end_ms: END + HOUR };
        let count = |part: &SelectedPart| {
            let mut count = 0.0;
            let add = &mut |_, rows: &[RollupRow]| {
                count += rows.iter().map(|row| row.count).sum::<f64>();
                Ok(())
            };
            store.scan_rows(part, range, step_ms, &mut ScanBuffers::new(&limits), add).unwrap();
            format!("{}={count}", part.label(0, "env").unwrap())
        };
        Vec::from_iter(store.select(&[], range, &limits).unwrap().iter().map(count)).join(" ")
    };
    assert_eq!([counts(60_000), counts(HOUR)], ["staging=360 prod=360"; 2]);

    let matcher = LabelMatcher { name: "env".into(), op: MatchOp::Equal, value: "prod".into() };
    let range = TimeRange { start_ms: 0, end_ms: END };
    store
        .set_deletions(&[SeriesDeletion { id: 1, selectors: vec![vec![matcher]], range }])
        .unwrap();
    settle(&mut writer, END + 49 * HOUR);
    store.set_deletions(&[]).unwrap();
    assert_eq!([counts(60_000), counts(HOUR)], ["staging=360 prod=0"; 2]);
    assert_eq!(ask(&engines(&store)[0], "count_over_time(node_0[3h])", END), "staging=360");

    let limits = ScanLimits { series_max: 10, samples_max: 10 };
    assert_eq!(store.label_values("env", &[], range, &limits).unwrap(), ["staging"]);
    assert_eq!(store.series(&[], range, &limits).unwrap().len(), 1);
}

#[test]
fn no_history_is_written_while_a_broker_could_not_read_it() {
    let place = Place::new("relabelled-older");
    let (store, mut writer, _) = place.open();
    store.set_older_peers(true);
    write_hour(&mut writer, T0, "web", "staging");
    write_hour(&mut writer, CHANGE, "web", "prod");
    assert_eq!(ask(&engines(&store)[0], "count_over_time(node_0[3h])", END), "prod=720");
}
