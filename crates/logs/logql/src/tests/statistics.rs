//! Patterns and top lists.

use super::cluster::*;
use crate::statistics::patterns::pattern_filter;
use crate::*;
use strobe_promql::LabelScope;
use strobe_wire::logs::{LogEntry, LogRun};

fn run_of_texts(labels: &str, source: u128, start: u64, texts: &[String]) -> LogRun {
    let seconds = start.cast_signed()..;
    let entries: Vec<LogEntry<'_>> =
        seconds.zip(texts).map(|(second, text)| line(second % 1000, text)).collect();
    run_of(labels, source, start, &entries)
}

fn shop_lines() -> Vec<String> {
    let text = |number: u32| match number % 3 {
        0 => format!("payment {number} was declined by the bank"),
        _ => format!("served request {number} in {} steps", number * 7),
    };
    (0..900).map(text).collect()
}

fn patterns(cluster: &TestCluster, query: &str) -> PatternList {
    let request =
        PatternQuery { selection: selection(query), origin_ns: BASE, step_ns: 300 * SECOND };
    cluster.engine().patterns(&request).unwrap()
}

fn counts(list: &PatternList) -> Vec<String> {
    let describe = |it: &PatternSummary| {
        format!(
            "{} {} {:?}",
            it.text,
            it.lines,
            Vec::from_iter(it.steps.iter().map(|step| step.lines))
        )
    };
    list.patterns.iter().map(describe).collect()
}

fn top(cluster: &TestCluster, query: &str, field: &str) -> Vec<String> {
    let list =
        cluster.engine().top_values(&TopQuery { selection: selection(query), field, limit: 2 });
    list.unwrap().values.iter().map(|it| format!("{} {}", it.value, it.lines)).collect()
}

/// A word without digits that differs for each number.
fn word(number: u64) -> String {
    let digits = number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes();
    digits.iter().map(|digit| char::from(b'g' + digit % 20)).collect()
}

const SHOP: &str = r#"{service_name="shop", team="a"}"#;
const SERVED: &str = "served request <_> in <_> steps 600 [200, 200, 200]";
const DECLINED: &str = "payment <_> was declined by the bank 300 [100, 100, 100]";

#[test]
fn a_line_that_two_brokers_hold_counts_once() {
    let mut cluster = TestCluster::new(3);
    cluster.append(1, &run_of_texts(SHOP, 1, 0, &shop_lines()[..600]));
    cluster.append(2, &run_of_texts(SHOP, 1, 400, &shop_lines()[400..]));

    assert_eq!(counts(&patterns(&cluster, SHOP)), [SERVED, DECLINED]);
    assert_eq!(top(&cluster, "{}", "service_name"), ["shop 900"]);

    cluster.fail_after(2, 0);
    assert_eq!(patterns(&cluster, SHOP).warnings.len(), 1);
}

#[test]
fn stored_templates_give_the_patterns_of_their_lines() {
    let mut cluster = TestCluster::new(1);
    cluster.append(1, &run_of_texts(SHOP, 1, 0, &shop_lines()));
    let queries =
        ["", r#"|= "7""#, r#"|~ "t 1[0-4]+ ""#, r#"| pattern "<_> request <id> " | id > 500"#];
    let all = |cluster: &TestCluster| {
        queries.map(|it| counts(&patterns(cluster, &format!("{SHOP} {it}"))))
    };
    let before = all(&cluster);
    assert!(before.iter().all(|found| !found.is_empty()), "{before:?}");

    cluster.compact(1);
    assert_eq!(all(&cluster), before);

    // A single sample shows that the other lines were not built.
    let pattern = patterns(&cluster, SHOP).patterns.remove(0);
    assert_eq!(pattern.samples, ["served request 1 in 7 steps"]);
    assert_eq!(cluster.texts(&format!("{SHOP} {}", pattern_filter(&pattern.text))).len(), 600);
}

#[test]
fn the_exact_filter_of_a_pattern_keeps_no_line_of_a_narrower_one() {
    let mut cluster = TestCluster::new(1);
    let text = |number: u32| match number % 3 {
        0 => format!("job {number} failed but is done"),
        _ => format!("job {number} done"),
    };
    cluster.append(1, &run_of_texts(SHOP, 1, 0, &Vec::from_iter((0..90).map(text))));

    let all = patterns(&cluster, SHOP).patterns;
    let kept = all.iter().map(|pattern| {
        cluster.texts(&format!("{SHOP} {}", ExactPatternFilter::of(pattern, &all).stages)).len()
    });
    assert_eq!(Vec::from_iter(kept), [60, 30]);
}

/// Common packages and common states each give a pattern, which matches some lines of the other kind.
#[test]
fn the_exact_filters_of_crossing_patterns_keep_only_their_own_lines() {
    let states = ["unpacked", "installed", "half-installed", "half-configured", "triggers-pending"];
    let mut texts = Vec::new();
    for package in 0..400 {
        let kind = if package % 5 == 0 { "all" } else { "amd64" };
        let count =
            if package % 97 == 0 { states.len() } else { 2 + usize::from(package % 3 == 0) };
        let name = word(package + 1);
        let status =
            |state| format!("2027-01-10 07:00:00 status {state} {name}:{kind} 1.{package}");
        texts.extend(states.iter().take(count).map(status));
    }
    let mut cluster = TestCluster::new(1);
    cluster.append(1, &run_of_texts(SHOP, 1, 0, &texts));

    let all = patterns(&cluster, SHOP).patterns;
    let mut excluded_shapes = 0;
    for pattern in &all {
        let filter = ExactPatternFilter::of(pattern, &all);
        let kept = cluster.texts(&format!("{SHOP} {}", filter.stages)).len();
        assert_eq!((kept as u64, filter.is_ambiguous), (pattern.lines, false), "{}", filter.stages);
        let is_shape = |text: &&String| all.iter().all(|other| other.text != **text);
        excluded_shapes += filter.narrower.iter().filter(is_shape).count();
    }
    assert!(excluded_shapes > 0, "some patterns cross: {:?}", counts(&patterns(&cluster, SHOP)));
}

/// A query may have only 100 patterns.
#[test]
fn the_exact_filter_of_a_wide_pattern_excludes_many_others() {
    let statement =
        |at| format!("{} {}-{} (5) {}", word(at), word(at + 200), word(at + 400), word(at + 600));
    let texts = Vec::from_iter((1..=150).map(statement).chain(["17".to_owned()]));
    let mut cluster = TestCluster::new(1);
    cluster.append(1, &run_of_texts(SHOP, 1, 0, &texts));

    let all = patterns(&cluster, SHOP).patterns;
    let filter = ExactPatternFilter::of(all.iter().find(|it| it.text == "<_>").unwrap(), &all);
    assert_eq!(filter.narrower.len(), 150);
    assert_eq!(cluster.texts(&format!("{SHOP} {}", filter.stages)), ["17"]);
}

#[test]
fn a_sample_is_never_a_hidden_or_deleted_line() {
    let mut cluster = TestCluster::new(1);
    let lines = |first: u32| {
        Vec::from_iter((first..first + 500).map(|it| format!("charged card {it} at the till")))
    };
    cluster.append(1, &run_of_texts(SHOP, 1, 0, &lines(1000)));
    cluster.append(1, &run_of_texts(r#"{service_name="shop", team="b"}"#, 2, 0, &lines(2000)));
    cluster.compact(1);
    cluster.scope = LabelScope::parse(r#"team="b""#).unwrap();
    assert_eq!(patterns(&cluster, "{}").patterns[0].samples, ["charged card 2000 at the till"]);
    assert_eq!(top(&cluster, "{}", "team"), ["b 500"]);

    let query = r#"{team="b"}"#;
    let deletion = DeleteRequest { id: "1", query, start_ns: BASE, end_ns: at(10), now_ns: NOW };
    cluster.engine().delete(&deletion).unwrap();
    assert_eq!(patterns(&cluster, "{}").patterns[0].samples[0], "charged card 2010 at the till");
}

#[test]
fn too_many_patterns_keep_the_frequent_ones_and_count_the_rest() {
    let mut cluster = TestCluster::new(1);
    let text = |number: u64| match number % 20 {
        0 => "the cache is warm".to_owned(),
        _ => format!("{} {}", word(number), word(!number)),
    };
    // Each service is grouped apart, so these cannot merge.
    for service in 0..400 {
        let texts = Vec::from_iter((service * 100..service * 100 + 100).map(text));
        let labels = format!(r#"{{service_name="s{service}"}}"#);
        cluster.append(1, &run_of_texts(&labels, service.into(), 0, &texts));
    }

    let list = patterns(&cluster, "{}");
    assert!(list.warnings[0].contains("too many patterns"), "{:?}", list.warnings);
    assert_eq!(list.patterns.iter().map(|it| it.lines).sum::<u64>() + list.ungrouped_lines, 40_000);
    assert_eq!(list.patterns.iter().filter(|it| it.text == "the cache is warm").count(), 400);
}

#[test]
fn a_field_is_found_with_or_without_a_parser() {
    let mut cluster = TestCluster::new(1);
    let texts = [
        r#"{"http":{"status":200},"user":"ann"}"#,
        r#"{"http":{"status":500}}"#,
        "http.status=200 user=bob",
        "{broken",
        "plain",
    ];
    cluster.append(1, &run_of_texts(SHOP, 1, 0, &texts.map(str::to_owned)));

    assert_eq!(top(&cluster, SHOP, "http.status"), ["200 2", "500 1"]);
    assert_eq!(top(&cluster, &format!(r#"{SHOP} | json | user != """#), "http_status"), ["200 1"]);
    assert_eq!(top(&cluster, SHOP, "detected_level"), ["unknown 5"]);
    assert_eq!(top(&cluster, SHOP, "absent"), [""; 0]);
}
