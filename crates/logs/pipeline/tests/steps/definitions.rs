//! Reading pipelines, refusing invalid ones, and choosing them for streams.

use super::*;

fn refusal(text: &str) -> String {
    PipelineSet::parse(text).expect_err(text).to_string()
}

#[test]
fn an_invalid_step_is_refused_with_its_place() {
    for [step, expected] in [
        ["{regex='ab(?<x>c'}", "regex: invalid pattern at character 3: unclosed group"],
        ["{regex='(?<x>a)(?=b)'}", "regex: invalid pattern at character 8: look-around"],
        [r"{regex='(?<x>\pL)'}", "regex: invalid pattern at character 6: Unicode classes"],
        [r"{regex='(?iu)(?<x>\w)'}", "regex: invalid pattern at character 1: Unicode classes"],
        ["{regex='(?<x>(a{1000}){1000})'}", "regex: the pattern compiles to more than 256 KiB"],
        ["{regex='(a)'}", "regex: the pattern names no field"],
        [
            "{grok='%{WORD:a} [b'}",
            "grok: invalid pattern at character 11: unclosed character class",
        ],
        ["{grok='a %{WORD:a'}", "grok: invalid pattern at character 3: `%{` has no closing `}`"],
        ["{grok='%{NUMBR:a}'}", "grok: unknown grok pattern %{NUMBR}; did you mean %{NUMBER}?"],
        ["{grok='%{A:a}', patterns={A='x%{A}'}}", "grok: %{A} refers to itself"],
        ["{grok='%{A:a}', patterns={A='x)'}}", "patterns, A: invalid pattern at character 2"],
        ["{parse='ngnix'}", "parse: unknown value \"ngnix\"; did you mean \"nginx\"?"],
        ["{parse='json', form='a'}", "form: unknown key \"form\"; did you mean \"from\"?"],
        ["{drop='a > b'}", "drop: `>` needs a number or a duration"],
        ["{drop='a == 1 b'}", "drop: at character 8: expected `and`, `or` or the end"],
        ["{drop='a.b == 1'}", "drop: \"a.b\" is not a valid name"],
        ["{drop='level < inof'}", "drop: \"inof\" is not a level"],
        ["{drop='a =~ \"x)(y\"'}", "drop: invalid pattern at character 2"],
        ["{sample=10}", "sample: expected the share of lines to keep"],
        ["{rate_limit=0}", "rate_limit: expected an integer from 1"],
        ["{rate_limit=1, window='soon'}", "window: expected a number with a unit"],
        [
            "{set={strobe_outputs='none'}}",
            "set, strobe_outputs: the name strobe_outputs is reserved",
        ],
        ["{line='${a'}", "line: a `${` has no closing `}`"],
        ["{redact=[]}", "redact: the list is empty"],
        ["{route=['none', 'redis']}", "route: `none` cannot stand with an output"],
        ["{histogram='h', value='a', buckets=[2, 1]}", "buckets: expected increasing numbers"],
    ] {
        let message = refusal(&definition(&format!("\n{{keep_fields=[]}},\n{step}")));
        let expected = format!("line 6: pipeline \"p\", step 2, {expected}");
        assert!(message.starts_with(&expected), "{message}\n{expected}");
    }
}

#[test]
fn an_invalid_pipeline_is_refused() {
    let valid = definition("");
    for [text, expected] in [
        ["a = \n", "line 1: TOML: "],
        ["\n[pipeline]\nname = 'a'", "line 2: pipeline: begin each pipeline with [[pipeline]]"],
        [&valid.repeat(2), "line 6: pipeline 2, name: another pipeline is named \"p\""],
        [&valid.replace("match = '{}'\n", ""), "line 1: pipeline \"p\": `match` is missing"],
        [&valid.replace("{}", "{a=b}"), "match: at character 4: expected a value in quotes"],
        [&valid.replace("{}", "{} |= \"a\""), "give the steps a `when`"],
        [
            &definition("{parse='json', drop='a == 1'}"),
            "has `parse` and `drop`; make them two steps",
        ],
        [&definition("{redcat='emails'}"), "unknown step \"redcat\"; did you mean \"redact\"?"],
        [&definition("{counter='a_sum'}, {histogram='a', value='b'}"), "has the metric a_sum"],
        [&definition("{histogram='a', value='b', series_max=20000}"), "over 200000 series"],
    ] {
        let message = refusal(text);
        assert!(message.contains(expected), "{message}\n{expected}");
    }
}

#[test]
fn enormous_definitions_are_refused() {
    let doubling: Vec<_> =
        (0..12).map(|n| format!("A{n}='{}'", format!("%{{A{}}}", n + 1).repeat(9))).collect();
    let many: Vec<_> = (0..300).map(|n| format!("a =~ \"{n}\"")).collect();
    for [steps, expected] in [
        [format!("{{regex='{}'}}", "a".repeat(100_000)), "over the limit of 8192".into()],
        [format!("{{regex='{}'}}", "(".repeat(5000)), "invalid pattern".into()],
        [format!("{{drop='{}'}}", "(".repeat(5000)), "nested over 16 deep".into()],
        [
            format!("{{grok='%{{A0:a}}', patterns={{{}, A12='x'}}}}", doubling.join(",")),
            "64 KiB".into(),
        ],
        [format!("{{drop='{}'}}", many.join(" or ")), "256 regular expressions".into()],
        ["{sample=1},".repeat(65), "over the limit of 64".into()],
        ["[".repeat(100_000), "TOML".into()],
    ] {
        let message = refusal(&definition(&steps));
        assert!(message.contains(&expected), "{message}");
        assert!(message.len() < 300, "{message}");
    }
}

#[test]
fn layout_and_other_tables_make_no_difference() {
    let tables = "\u{feff}[agent]\r\ninterval = '1s'\r\n[[pipeline]] # why\r\nname = \"p\"\r\nmatch = '{}'\r\n\
                  [[pipeline.steps]]\r\nparse = 'json'\r\n[[pipeline.steps]]\r\nsample = 0.5";
    assert_eq!(PipelineSet::parse(tables), Ok(set("{parse='json'}, {sample=0.5}")));
    assert_ne!(set("{sample=0.5}"), set("{sample=0.6}"));
    assert!(PipelineSet::parse("[agent]").unwrap().is_empty());
}

#[test]
fn every_matching_pipeline_applies_in_order() {
    let pipeline = |name: &str, selector: &str| {
        format!(
            "[[pipeline]]\nname='{name}'\nmatch='{selector}'\nsteps=[{{set={{by='${{by}}{name}'}}}}]\n"
        )
    };
    let text = [
        pipeline("z", r#"{service_name="app", site=~"ber.*"}"#),
        pipeline("b", r#"{site=~"ber"}"#),
        pipeline("c", r#"{team!="web", absent="",}"#),
        pipeline("d", r#"{site!~"berlin|paris"}"#),
    ];
    let mut runner = PipelineRunner::new(PipelineSet::parse(&text.concat()).unwrap());
    runner.set_host_labels(vec![LogLabel::new("site", "berlin")]);
    assert_eq!(process(&mut runner, file_run(["x"]), NOW_NS)[0].listed_fields(), "by=zc");
}

#[test]
fn a_stream_that_matches_nothing_is_untouched() {
    let text = definition("{sample=0}").replace("{}", r#"{service_name="other"}"#);
    let mut out = Vec::new();
    PipelineRunner::new(PipelineSet::parse(&text).unwrap()).process(file_run(["x"]), 0, &mut out);
    assert_eq!(out, [file_run(["x"])]);
}

#[test]
fn joined_sets_keep_their_names_apart() {
    let joined = set("{sample=1}").followed_by(&set("{sample=1}"));
    assert_eq!(joined.names().collect::<Vec<_>>(), ["p", "p.2"]);
}

#[test]
fn the_examples_of_the_manual_are_valid() {
    let manual = concat!(
        include_str!("../../../../../docs/logs/pipelines.md"),
        include_str!("../../../../../docs/reference/pipeline-steps.md")
    );
    let examples: Vec<_> =
        manual.split("```toml\n").skip(1).filter_map(|it| it.split("```").next()).collect();
    assert!(examples.len() > 3);
    for example in examples {
        let text =
            if example.contains("[[pipeline]]") { example.into() } else { definition(example) };
        assert_eq!(PipelineSet::parse(&text).map(|set| set.is_empty()), Ok(false), "{example}");
    }
}

#[test]
fn any_text_in_a_step_is_refused_or_runs() {
    let kinds = ["drop", "line", "grok", "regex", "redact_regex"];
    let texts =
        r#"(a|level|not |and | or |[()"`\\ {}é$]|[=!|][=~]|[<>]|1\.?|ms|%\{|INT|:|\(\?<a>)*"#;
    check_property(300, &(proptest::sample::select(kinds.to_vec()), texts), |(kind, text)| {
        match PipelineSet::parse(&definition(&format!("{{{kind}='{text}'}}"))) {
            Ok(set) => _ = process(&mut PipelineRunner::new(set), file_run(["a é 1ms"]), NOW_NS),
            Err(error) => assert_eq!(error.line, 4),
        }
    });
}

#[test]
fn a_file_with_a_misplaced_pipeline_is_refused() {
    let valid = definition("{redact='tokens'}");
    assert_eq!(
        PipelineSet::parse_file(&format!("[agent]\ninterval = '1s'\n{valid}")).unwrap().len(),
        1
    );
    for header in
        ["[[pipelines]]", "[[Pipeline]]", "[[agent.logs.pipeline]]", "[broker.pipeline]", ""]
    {
        let text = format!("{}\n{valid}", valid.replace("[[pipeline]]", header));
        let error = PipelineSet::parse_file(&text).expect_err(header).to_string();
        assert!(error.contains("[[pipeline]]"), "{error}");
    }
}
