//! Derived counters and histograms, and the runner's own counters.

use super::*;

#[test]
fn a_counter_counts_lines_or_adds_a_field() {
    let mut runner =
        runner("{parse='logfmt'}, {counter='n', labels='code'}, {sample=0}, {counter='never'}");
    process(&mut runner, file_run(["code=200", "code=500", "code=200", "x"]), NOW_NS);
    let expected = [
        "n{code=200,pipeline=p,service_name=app} 2",
        "n{code=500,pipeline=p,service_name=app} 1",
        "n{pipeline=p,service_name=app} 1",
    ];
    assert_eq!(series(&runner, "n"), expected);

    runner.replace(set("{parse='logfmt'}, {counter='n', value='bytes'}"));
    let lines = ["bytes=5", "bytes=-", "bytes=-1", "bytes=NaN", "bytes=1e300", "bytes=2.5"];
    let stored = process(&mut runner, file_run(lines), NOW_NS);
    assert_eq!(series(&runner, "n"), ["n{pipeline=p,service_name=app} 7.5"]);
    assert_eq!(stored.iter().filter(|it| it.fields.contains_key("strobe_parse_error")).count(), 2);
}

/// Counted now, yesterday's errors would raise an alert.
#[test]
fn a_backlog_is_stored_but_not_counted() {
    let mut runner = runner("{counter='n'}");
    process(&mut runner, file_run(["late"]), NOW_NS + 300 * SECOND_NS);
    let stored = process(&mut runner, file_run(["old", "old"]), NOW_NS + 86_400 * SECOND_NS);
    assert_eq!(stored.len(), 2);
    assert_eq!(series(&runner, "n"), ["n{pipeline=p,service_name=app} 1"]);
}

#[test]
fn a_histogram_has_cumulative_buckets() {
    let mut runner =
        runner("{parse='logfmt'}, {histogram='h', value='ms', scale=0.001, buckets=[0.25, 1]}");
    process(&mut runner, file_run(["ms=250", "ms=500", "ms=4000", "other=1"]), NOW_NS);
    let expected = [
        "h_bucket{le=+Inf,pipeline=p,service_name=app} 3",
        "h_bucket{le=0.25,pipeline=p,service_name=app} 1",
        "h_bucket{le=1,pipeline=p,service_name=app} 2",
        "h_count{pipeline=p,service_name=app} 3",
        "h_sum{pipeline=p,service_name=app} 4.75",
    ];
    assert_eq!(series(&runner, "h"), expected);
}

#[test]
fn a_field_cannot_replace_a_label_of_the_stream_or_the_host() {
    let mut runner = runner("{parse='logfmt'}, {counter='n', labels=['service_name', 'team']}");
    runner.set_host_labels(vec![LogLabel::new("team", "web")]);
    process(&mut runner, file_run(["service_name=x team=y"]), NOW_NS);
    assert_eq!(series(&runner, "n"), ["n{pipeline=p,service_name=app} 1"]);
}

#[test]
fn values_beyond_the_bound_share_a_series_until_others_are_idle() {
    let mut runner = runner("{parse='logfmt'}, {counter='n', labels='id'}");
    process(&mut runner, file_run((0..20_000).map(|id| format!("id={id}"))), NOW_NS);
    let all = series(&runner, "n");
    assert_eq!(all.len(), 501);
    assert_eq!(all[500], "n{pipeline=p,strobe_overflow=true} 19500");

    let later_ns = NOW_NS + 3600 * SECOND_NS;
    let mut entries = EntryBuffer::default();
    entries.push(&LogEntry { span: 7, ..LogEntry::new(later_ns, b"id=new") });
    process(&mut runner, LogRun { entries, ..file_run([""; 0]) }, later_ns);
    assert_eq!(series(&runner, "n{id"), ["n{id=new,pipeline=p,service_name=app} 1"]);
}

#[test]
fn only_a_changed_pipeline_starts_from_zero() {
    let two = |steps: &str| set("{counter='n'}").followed_by(&set(steps));
    let mut runner = PipelineRunner::new(two("{counter='n'}"));
    process(&mut runner, file_run(["a"]), NOW_NS);
    runner.replace(two("{counter='n'}, {route=[]}"));
    process(&mut runner, file_run(["a"]), NOW_NS);
    let expected = ["n{pipeline=p,service_name=app} 2", "n{pipeline=p.2,service_name=app} 1"];
    assert_eq!(series(&runner, "n"), expected);
}

#[test]
fn every_drop_failure_and_redaction_is_counted() {
    let mut runner = runner("{parse='logfmt'}, {drop='a == 1'}, {redact='emails'}");
    process(&mut runner, file_run(["a=1", "a=1", "a=2", "ann@example.org"]), NOW_NS);
    let expected = [
        "strobe_log_pipeline_dropped_lines_total{kind=drop,pipeline=p,step=2} 2",
        "strobe_log_pipeline_failed_lines_total{kind=parse,pipeline=p,step=1} 1",
        "strobe_log_pipeline_lines_total{pipeline=p} 4",
        "strobe_log_pipeline_redacted_lines_total{kind=redact,pipeline=p,step=3} 1",
    ];
    assert_eq!(series(&runner, "strobe"), expected);
}
