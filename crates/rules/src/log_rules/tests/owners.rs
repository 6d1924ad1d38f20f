//! Log rules beside limited writers.

use super::*;
use strobe_promql::{LabelScope, SeriesOwners};

#[test]
fn the_lines_of_a_limited_writer_make_alerts_and_excerpts_of_their_own() {
    let rule = rule_of("keyword: {contains: panic, within: 1m, by: instance}");
    let scopes = [r#"team="shop", env=~"prod|test""#, r#"zone!="bank""#];
    let owners = SeriesOwners::new(scopes.map(|scope| LabelScope::parse(scope).unwrap()));
    let mut store = empty_store();
    let mut watch = KeywordWatch::default();
    watch.set_owners(owners.clone());
    watch.evaluate(&rule, &store.engine(START_MS), START_MS).unwrap();

    // The late lines are counted on arrival, and the timely ones by a scan.
    for after_ms in [500, -20 * MINUTE_MS] {
        for (labels, text) in [
            (r#"zone="bank",team="pay""#, "panic of pay"),
            (r#"zone="bank",team="shop",env="dev""#, "panic of dev"),
            (r#"zone="bank",team="shop",env="prod""#, "panic of shop"),
            (r#"team="pay""#, "panic outside the bank"),
        ] {
            let stream = format!(r#"{{service_name="s",instance="db",{labels}}}"#);
            log(&mut store, &stream, after_ms, text.as_bytes());
        }
    }

    let at_ms = START_MS + 1_000;
    let engine = store.engine(at_ms);
    let mut all = String::new();
    for sample in watch.evaluate(&rule, &engine, at_ms).unwrap().samples {
        let series = sample.labels.iter().collect();
        let origin = RuleOrigin { series, active_ms: at_ms, ..RuleOrigin::default() };
        let excerpt = LogExcerpt::of_owned(&rule, &origin, &engine, 9, &owners).unwrap();
        let texts: std::collections::BTreeSet<_> =
            excerpt.lines.iter().map(|line| &line.text).collect();
        writeln!(all, "{} {} {texts:?}", sample.labels, sample.value).unwrap();
    }
    expect![[r#"
        {env="prod", instance="db", team="shop", zone="bank"} 2 {"panic of shop"}
        {instance="db"} 2 {"panic of dev", "panic of pay", "panic outside the bank"}
        {instance="db", zone="bank"} 4 {"panic of dev", "panic of pay"}
    "#]]
    .assert_eq(&all);
}

#[test]
fn a_writer_whose_scope_excludes_a_team_cannot_add_to_its_alert_or_excerpt() {
    let rule = rule_of("keyword: {contains: panic, within: 1m, by: instance}");
    let scope = LabelScope::parse(r#"instance=~"db.*", team!="bank""#).unwrap();
    let owners = SeriesOwners::new([scope]);
    let mut store = empty_store();
    log(&mut store, r#"{service_name="s",instance="db",team="bank"}"#, 100, b"panic of the bank");
    log(&mut store, r#"{service_name="s",instance="db"}"#, 200, b"panic of the writer");

    let at_ms = START_MS + 1_000;
    let engine = store.engine(at_ms);
    let mut watch = KeywordWatch::default();
    watch.set_owners(owners.clone());
    let samples = watch.evaluate(&rule, &engine, at_ms).unwrap().samples;
    let alert = samples.iter().find(|sample| sample.labels.value("team") == "bank").unwrap();
    assert_eq!(alert.value.to_string(), "1");

    let series = alert.labels.iter().collect();
    let origin = RuleOrigin { series, active_ms: at_ms, ..RuleOrigin::default() };
    let excerpt = LogExcerpt::of_owned(&rule, &origin, &engine, 9, &owners).unwrap();
    assert_eq!(Vec::from_iter(excerpt.lines.iter().map(|line| &line.text)), ["panic of the bank"]);
}

#[test]
fn only_a_gap_that_no_limited_writer_could_have_sent_holds_alerts_or_shows_in_excerpts() {
    let rule = rule_of("keyword: {contains: panic, within: 1m, by: instance}");
    for (scope, team, counts) in [
        (r#"team="shop""#, "shop", false),
        (r#"team="shop""#, "bank", true),
        (r#"team!="bank""#, "shop", false),
        (r#"team!="bank""#, "bank", true),
        (r#"instance="db", team="shop""#, "shop", false),
        (r#"team=~"shop|pay", team!="pay""#, "shop", false),
        (r#"team=~"shop|pay", team!="pay""#, "bank", true),
        (r#"instance="db", team="shop""#, "bank", true),
    ] {
        let owners = SeriesOwners::new([LabelScope::parse(scope).unwrap()]);
        let mut store = empty_store();
        log(&mut store, r#"{service_name="s",instance="db",team="bank"}"#, 100, b"panic");
        let stream = format!(r#"{{service_name="s",instance="db",team="{team}"}}"#);
        let mut gap = LogEntry::new(to_ns(START_MS + 200), b"lost");
        gap.marks.is_gap = true;
        let labels = strobe_logql::syntax::parse_labels(&stream).unwrap();
        store.append(&labels, [gap].into_iter()).unwrap();

        let at_ms = START_MS + 1_000;
        let engine = store.engine(at_ms);
        let mut watch = KeywordWatch::default();
        watch.set_owners(owners.clone());
        let answer = watch.evaluate(&rule, &engine, at_ms).unwrap();
        assert_eq!(answer.partial_reason.is_some(), counts, "{scope}, {team}");

        let series = answer.samples[0].labels.iter().collect();
        let origin = RuleOrigin { series, active_ms: at_ms, ..RuleOrigin::default() };
        let excerpt = LogExcerpt::of_owned(&rule, &origin, &engine, 9, &owners).unwrap();
        assert_eq!(excerpt.lines.len(), 1, "{scope}, {team}");
        assert_eq!(!excerpt.warnings.is_empty(), counts, "{scope}, {team}");
    }
}
