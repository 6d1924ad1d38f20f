//! Sampling and rate limits.

use super::*;

fn numbered(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("n={number}")).collect()
}

fn texts(lines: Vec<StoredLine>) -> Vec<String> {
    lines.into_iter().map(|line| line.text).collect()
}

/// Offers lines of one level that were written at `time_ns`, and returns how many pass.
fn offer(runner: &mut PipelineRunner, level: &str, count: usize, time_ns: i64) -> usize {
    let mut run = file_run([""; 0]);
    let entry =
        LogEntry { level: strobe_log_pipeline::parse_level(level), ..LogEntry::new(time_ns, b"") };
    (0..count).for_each(|_| run.entries.push(&entry));
    process(runner, run, time_ns.max(NOW_NS)).len()
}

#[test]
fn a_sample_keeps_its_share_even_of_equal_lines() {
    let kept = |steps| process(&mut runner(steps), file_run(vec!["same"; 10_000]), NOW_NS).len();
    assert!((900..1100).contains(&kept("{sample=0.1}")));
    assert!((2350..2650).contains(&kept("{sample=0.5}, {sample=0.5}")));
    assert_eq!(kept("{sample=0}"), 0);
    assert_eq!(kept("{sample=1}"), 10_000);
}

#[test]
fn a_second_reading_keeps_the_same_lines() {
    let lines = numbered(200);
    let whole = texts(process(&mut runner("{sample=0.3}"), file_run(&lines), NOW_NS));

    let first = file_run(&lines[..77]);
    let second = LogRun { start: first.end(), ..file_run(&lines[77..]) };
    let parts =
        [first, second].map(|run| texts(process(&mut runner("{sample=0.3}, {route=[]}"), run, 0)));
    assert_eq!(parts.concat(), whole);
}

#[test]
fn a_repeated_push_keeps_the_same_lines() {
    let mut runner = runner("{sample=0.3}");
    let [first, second] = [0, NOW_NS].map(|now_ns| {
        let mut run = file_run(numbered(200));
        runner.process_pushed(&mut run.labels, &mut run.entries, &mut Vec::new(), now_ns);
        run.entries
    });
    assert!((40..80).contains(&first.len()));
    assert_eq!(first, second);
}

#[test]
fn sampling_by_a_field_keeps_the_same_values_everywhere() {
    let steps = "{parse='logfmt'}, {sample=0.3, by='n'}";
    let here = texts(process(&mut runner(steps), file_run(numbered(200)), NOW_NS));
    let other = LogRun { source: LogSourceId(2), start: 99, ..file_run(numbered(200)) };
    assert!((40..80).contains(&here.len()));
    assert_eq!(texts(process(&mut runner(&format!("{{route=[]}}, {steps}")), other, 0)), here);
}

#[test]
fn errors_get_through_a_flood_of_debug_lines() {
    let mut runner = runner("{rate_limit=100}");
    let mut errors = 0;
    let mut debug = 0;
    for tick in 0..1000 {
        let time_ns = NOW_NS + tick * SECOND_NS / 50;
        debug += offer(&mut runner, "debug", 30, time_ns);
        errors += offer(&mut runner, "error", 1, time_ns);
    }
    assert_eq!(errors, 1000);
    assert!((1900..2150).contains(&(debug + errors)), "{debug}");
}

#[test]
fn the_window_slides() {
    let mut runner = runner("{rate_limit=10, window='10s'}");
    assert_eq!(offer(&mut runner, "error", 6, NOW_NS), 6);
    assert_eq!(offer(&mut runner, "error", 9, NOW_NS + 9 * SECOND_NS), 4);
    assert_eq!(offer(&mut runner, "error", 9, NOW_NS + 10 * SECOND_NS), 6);
    assert_eq!(offer(&mut runner, "error", 9, NOW_NS + 18 * SECOND_NS), 0);
    assert_eq!(offer(&mut runner, "error", 99, NOW_NS + 99 * SECOND_NS), 10);
}

#[test]
fn a_backlog_is_limited_by_the_rate_at_which_it_was_written() {
    let mut runner = runner("{rate_limit=10}");
    let passed =
        (1..=100).rev().map(|age| offer(&mut runner, "info", 10, NOW_NS - age * SECOND_NS));
    assert_eq!(passed.sum::<usize>(), 1000);
}

#[test]
fn what_waited_for_a_broker_is_a_backlog_too() {
    let mut runner = runner("{rate_limit=10}");
    offer(&mut runner, "info", 4, NOW_NS);

    let mut run = file_run([""; 0]);
    (1..=400).for_each(|n| run.entries.push(&LogEntry::new(NOW_NS + n / 4 * SECOND_NS, b"")));
    assert_eq!(process(&mut runner, run, NOW_NS + 100 * SECOND_NS).len(), 400);
}

#[test]
fn lines_with_one_timestamp_are_limited_by_their_arrival() {
    let mut runner = runner("{rate_limit=10}");
    let passed =
        (0..5).map(|n| process(&mut runner, file_run(numbered(50)), NOW_NS + 2 * n * SECOND_NS));
    assert_eq!(passed.flatten().count(), 50);
}

#[test]
fn timestamps_in_the_future_gain_nothing() {
    let mut run = file_run([""; 0]);
    (0..100).for_each(|second| run.entries.push(&LogEntry::new(NOW_NS + second * SECOND_NS, b"")));
    assert_eq!(process(&mut runner("{rate_limit=10}"), run, NOW_NS).len(), 10);
}

#[test]
fn what_a_limit_dropped_is_counted_and_noted_on_the_next_line() {
    let mut runner = runner("{rate_limit=2}");
    process(&mut runner, file_run(numbered(7)), NOW_NS);
    let later = process(&mut runner, file_run(numbered(2)), NOW_NS + 5 * SECOND_NS);
    assert_eq!(later[0].listed_fields(), "strobe_rate_limited=5");
    assert_eq!(later[1].listed_fields(), "");
    let counter = "strobe_log_pipeline_dropped_lines_total{kind=rate_limit,pipeline=p,step=1} 5";
    assert_eq!(series(&runner, "strobe_log_pipeline_dropped"), [counter]);
}

#[test]
fn each_stream_has_a_window_that_survives_a_reload() {
    let mut runner = runner("{rate_limit=2}");
    let other =
        LogRun { labels: vec![LogLabel::new("service_name", "b")], ..file_run(numbered(3)) };
    assert_eq!(offer(&mut runner, "info", 3, NOW_NS), 2);
    assert_eq!(process(&mut runner, other, NOW_NS).len(), 2);

    runner.replace(set("{ rate_limit = 2 }"));
    assert_eq!(offer(&mut runner, "info", 3, NOW_NS), 0);
}

#[test]
fn values_beyond_the_windows_share_one() {
    let mut runner = runner("{parse='logfmt'}, {rate_limit=5, by='n'}");
    let lines = numbered(WINDOWS_MAX + 100);
    assert_eq!(process(&mut runner, file_run(&lines), NOW_NS).len(), WINDOWS_MAX + 5);
    assert!(series(&runner, "strobe_log_pipeline_overflow")[0].ends_with(" 100"));

    let later_ns = NOW_NS + 5 * SECOND_NS;
    assert_eq!(process(&mut runner, file_run(&lines[WINDOWS_MAX..]), later_ns).len(), 100);
}

const WINDOWS_MAX: usize = 20_000;
