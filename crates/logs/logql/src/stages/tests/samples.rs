//! Pipelines in metric queries: values, the labels of series, and errors.

use super::{NOW_NS, TIME_NS, check, run, stream};
use crate::stages::Pipeline;
use crate::syntax::ast::{LogQlExpr, MetricExpr};
use crate::syntax::parse;
use strobe_wire::logs::LogEntry;

/// `S` stands for a selector with a range.
pub(super) fn compile_metric(query: &str) -> Pipeline {
    let Ok(LogQlExpr::Metric(expr)) = parse(&query.replace("(S", "({job=`shop`}[1m]")) else {
        panic!("not a metric query: {query}")
    };
    let compiled = match expr {
        MetricExpr::Range(range) => Pipeline::compile_samples(&range, None, NOW_NS),
        MetricExpr::Aggregation(outer) => {
            let MetricExpr::Range(range) = &outer.inner else { panic!("no range in {query}") };
            Pipeline::compile_samples(range, Some(&outer.grouping.unwrap_or_default()), NOW_NS)
        }
        _ => panic!("no range in {query}"),
    };
    compiled.unwrap()
}

#[test]
fn lines_become_samples() {
    let table = r#"
        rate(S | logfmt --keep-empty) ¦ a=1 b ¦ 1 a=1 detected_level=unknown host=web1 job=shop
        sum(bytes_rate(S)) ¦ four ¦ 4
        sum(bytes_rate(S | line_format "{{.job}}!")) ¦ x ¦ 5
        sum by (a, host) (rate(S | logfmt | b > 1)) ¦ a=1 b=2 c=3 ¦ 1 a=1 host=web1
        sum without (host, detected_level) (rate(S | logfmt)) ¦ a=1 ¦ 1 a=1 job=shop
        sum by (job_extracted) (rate(S | logfmt)) ¦ job=x ¦ 1 job_extracted=x
        sum by (x) (rate(S | logfmt | label_format x=a)) ¦ a=1 ¦ 1 x=1
        sum by (x) (rate(S | label_format x="{{len __line__}}")) ¦ abc ¦ 1 x=3
        sum by (x) (rate(S | logfmt | label_format x=`{{index . "a"}}`)) ¦ a=7 ¦ 1 x=7
        rate(S | logfmt | keep a, b | unwrap a) ¦ a=2.5 b=1 ¦ 2.5 b=1
        sum(rate(S | logfmt | unwrap a)) ¦ b=1 ¦ dropped
        sum(rate(S | logfmt | unwrap a | b="2")) ¦ a=1 b=2 ¦ 1
        sum(rate(S | logfmt | unwrap a | a > 5)) ¦ a=1 ¦ dropped
        sum by (a) (rate(S | logfmt | unwrap a)) ¦ a=1 ¦ 1 a=1
        max_over_time(S | logfmt | unwrap duration(a)) by (b) ¦ a=1m500ms b=x ¦ 60.5 b=x
        max_over_time(S | logfmt | unwrap bytes(a)) by () ¦ a="2 KiB" ¦ 2048
        sum(rate(S | logfmt | unwrap a)) ¦ a=x ¦ fails 0 __error__=SampleExtractionErr
        sum(rate(S | logfmt | unwrap a | __error__="")) ¦ a=x ¦ dropped
        sum(rate(S | logfmt | __error__="" | unwrap a)) ¦ a=x ¦ fails 0 __error__=SampleExtractionErr
        sum(rate(S | json)) ¦ x ¦ 1
        sum(rate(S | json | __error__="")) ¦ x ¦ dropped
        sum by (a) (rate(S | json)) ¦ x ¦ fails 1 __error__=JSONParserErr
        sum(rate(S | json | drop __error__)) ¦ x ¦ 1
        sum(rate(S | json | __error__!="")) ¦ x ¦ 1 __error__=JSONParserErr
        sum(rate(S | __error__=~".*" | json)) ¦ x ¦ fails 1 __error__=JSONParserErr
        sum(rate(S | json | __error__="" or job="shop")) ¦ x ¦ fails 1 __error__=JSONParserErr
        sum by (__error__) (rate(S | json)) ¦ x ¦ 1 __error__=JSONParserErr
    "#;
    check(table, |query, line| {
        let sample = run(&compile_metric(query), &LogEntry::new(TIME_NS, line), |line| {
            let labels = line.labels().filter(|it| it.name != "__error_details__");
            let labels: String = labels.map(|it| format!(" {}={}", it.name, it.value)).collect();
            format!(
                "{}{}{labels}",
                if line.fails_metric_query() { "fails " } else { "" },
                line.value
            )
        });
        sample.unwrap_or_else(|| "dropped".to_owned())
    });
}

#[test]
fn counting_needs_neither_text_nor_processing() {
    assert!(!compile_metric(r#"rate(S |= "a" | detected_level="error")"#).needs_text());
    assert!(compile_metric(r#"rate(S |= ip("::1"))"#).needs_text());

    assert!(compile_metric(r#"sum by (job) (rate(S |= "a"))"#).depends_only_on(&stream()));
    assert!(!compile_metric("sum by (job, trace) (rate(S))").depends_only_on(&stream()));
    assert!(!compile_metric("sum by (job) (rate(S | json))").depends_only_on(&stream()));
    assert!(!compile_metric("sum(rate(S | json))").needs_text());
    assert!(!compile_metric("rate(S)").depends_only_on(&stream()));
}
