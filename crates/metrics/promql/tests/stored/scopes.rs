//! Label scopes: their text, and that a limited engine answers as if nothing else were stored.

use crate::fixtures::{ALL, Place, T0};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use strobe_promql::{
    Deadline, LabelScope, QueryEngine, QueryLimits, ReadOptions, Sample, SeriesLabels,
    SeriesOverlay, StandingQuery,
};
use strobe_store::{LabelQuestion, PageDepth, RemoteSeries, StoreWriter, TimeRange};
use strobe_wire::schema::Labels;

fn scope(text: &str) -> LabelScope {
    LabelScope::parse(text).unwrap()
}

#[test]
fn a_scope_is_read_as_people_write_it() {
    for (text, wanted) in [
        ("\u{feff} { team = 'shop', env !~ `t\\d`, }\r\n", r#"env!~"t\\d",team="shop""#),
        (r#"team!="bank""#, r#"team!="bank""#),
        (r#""service.name"=~"a|\"é\"""#, r#""service.name"=~"a|\"é\"""#),
    ] {
        assert_eq!(scope(text).as_str(), wanted);
    }

    for (text, wanted) in [
        ("", "a label name at character 1"),
        ("{}", "a label name at character 2"),
        ("team=shop", "a value in quotes (a shell"),
        ("team=“shop”", "a value in quotes"),
        (r#"a="1" # , b="2""#, "a comma or the end at character 7"),
        (r#"a="1" or b="2""#, "a comma or the end"),
        (r#"{a="1"} or {b="2"}"#, "expected the end"),
        (r#"up{a="1"}"#, "=, !=, =~ or !~"),
        (r#"a="1"#, "a terminated string"),
        (r#"a="\é""#, "valid escapes"),
        (r#"a="\n""#, "control characters"),
        (r#"a=~"(""#, "not a valid regular expression"),
        (&"a='1',".repeat(33), "at most 32"),
        (&format!("a=`{}`", "\\".repeat(3000)), "longer than 4096 bytes"),
    ] {
        let error = LabelScope::parse(text).expect_err(text).to_string();
        assert!(error.contains(wanted), "{text}: {error}");
    }
}

#[test]
fn scopes_that_differ_in_one_label_have_a_union() {
    let union = |a, b| scope(a).union(&scope(b)).map(|both| both.to_string());
    assert_eq!(union("e='p',t='a-1'", "t='b',e='p'").unwrap(), r#"e="p",t=~"a\\-1|b""#);
    assert_eq!(union("e='p',t='a'", "e='q',t='b'"), None);
    // Joined as `a)(b|c`, these would grant `ac`.
    assert_eq!(union("t=~'a)(b'", "t='c'"), None);
    assert_eq!(union("t='c'", "t=~'(?i)a)(b'"), None);
    assert_eq!(union("t=~'[)](a)'", "t='c'").unwrap(), r#"t=~"[)](a)|c""#);
    assert_eq!(scope("t='a'").union(&LabelScope::default()), Some(LabelScope::default()));
}

fn write_team(writer: &mut StoreWriter, team: &str) {
    for name in ["orders", team] {
        let labels =
            Labels::of(&[("__name__", name), ("instance", "shared"), ("team", team), (team, "1")]);
        let samples = (0..60).map(|step| (T0 + i64::from(step) * 1000, f64::from(step))).collect();
        writer.samples(&[RemoteSeries { labels, samples }]).unwrap();
    }
    writer.commit(T0 + 60_000).unwrap();
}

/// Returns the answers and errors of every way to ask.
fn answers(engine: &QueryEngine, query: &StandingQuery, text: &str) -> String {
    let (limits, never, end_ms) = (&QueryLimits::usual(), Deadline::never(), T0 + 59_000);
    let engine = engine.for_query();
    let results = [
        engine.instant(text, end_ms, limits, never),
        engine.for_charts().range(text, TimeRange { start_ms: T0, end_ms }, 20_000, limits, never),
        engine.standing(query, end_ms, limits, never).map(|answer| answer.output),
    ];
    format!("{results:?}")
}

#[test]
fn a_limited_engine_answers_like_a_store_without_the_other_series() {
    let places = [Place::new("scope-both"), Place::new("scope-shop")];
    let [mut both, mut shop] = places.each_ref().map(Place::open);
    write_team(&mut both.1, "bank");
    write_team(&mut both.1, "shop");
    write_team(&mut shop.1, "shop");

    let (overlay, mut options) = (SeriesOverlay::default(), ReadOptions::default());
    let finding = SeriesLabels::from_pairs(Labels::of(&[("__name__", "finding")]).0);
    overlay.insert(finding, [Sample { at_ms: T0, value: 1.0 }]);
    options.overlay = Some(overlay);
    let (whole, alone) = (QueryEngine::new(both.0).with_options(options), QueryEngine::new(shop.0));

    for text in ["team='shop'", "team!='bank'", "team=~'s.*',instance='shared'"] {
        let limited = whole.clone().with_scope(scope(text));
        for text in QUERIES {
            // The whole engine goes first, and so fills the caches that the limited one shares.
            let parse = || StandingQuery::parse(text).unwrap();
            let (query, wanted) = (parse(), answers(&alone, &parse(), text));
            assert_ne!(answers(&whole, &query, text), wanted, "{text}");
            assert_eq!(answers(&limited, &query, text), wanted, "{text}");
        }

        let (limits, never) = (&QueryLimits::usual(), Deadline::never());
        let question = LabelQuestion { values_of: None, bytes_max: 1000 };
        let names = limited.label_names_or_values(&question, &[], ALL, limits, never).unwrap();
        assert_eq!(names, ["__name__", "instance", "shop", "team"]);
        assert!(limited.store_with_peers(&[], ALL, PageDepth::Names, limits, never).is_err());
    }
}

fn any_scope() -> impl Strategy<Value = LabelScope> {
    let matcher = r"[ab](=|=|!=|=~|!~)'(|x|y|\.|x\|y|\.\+|\(\?i\)x)'";
    proptest::collection::vec(matcher, 1..3).prop_map(|matchers| scope(&matchers.join(",")))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn what_is_read_is_written_back(
        text in r#"\{?((a|'[aé. ]{0,2}')(=|!~)("[aé\\xu1'(]{0,5}"|`[a"\\]{0,3}`),?){1,2}[}#"]?"#,
    ) {
        if let Ok(read) = LabelScope::parse(&text) {
            let again = LabelScope::from_stored(read.as_str()).unwrap();
            prop_assert!(again.is_limited());
            prop_assert_eq!(again.matchers(), read.matchers());
        }
    }

    #[test]
    fn unions_and_coverage_agree_with_matching(one in any_scope(), other in any_scope()) {
        let (union, values) = (one.union(&other), ["", "x", "y", "X", "Y", ".", "x|y"]);
        for [a, b] in values.iter().flat_map(|a| values.map(|b| [*a, b])) {
            let allows = |it: &LabelScope| it.allows(|name| Some(if name == "a" { a } else { b }));
            prop_assert!(!one.covers(other.matchers()) || allows(&one) || !allows(&other));
            prop_assert!(union.iter().all(|it| allows(it) == (allows(&one) || allows(&other))));
        }
    }
}

const QUERIES: [&str; 12] = [
    "orders",
    "orders[1m]",
    "finding",
    "orders{team='bank'} or vector(0)",
    "count({__name__=~'.+'})",
    "sum(rate(orders[30s]))",
    "max_over_time(sum(orders offset 5s)[30s:10s])",
    "timestamp(orders @ end())",
    "absent(bank)",
    "absent_over_time(bank[1m])",
    "label_replace(bank, 'team', 'shop', '', '')",
    "shop * on () group_left () orders",
];
