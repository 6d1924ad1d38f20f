//! What matchers parse to, and what they match.

use super::*;
use expect_test::expect;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

#[test]
fn texts_parse_or_say_what_is_wrong() {
    let texts = [
        "{}",
        "a=",
        " a = two words ",
        r#"{a!="x,y", b=~\d+,}"#,
        r#""my label"!~"\"\n""#,
        "service.name=é",
        "a",
        "=b",
        "a=b,,c=d",
        r#"a="b"#,
        r#"a="b" c="d""#,
        "a=~(",
    ];
    let read = |text| MatcherSet::parse(text).map_or_else(|why| why, |set| set.to_string());
    expect![[r#"
        {}
        {a=""}
        {a="two words"}
        {a!="x,y",b=~"\\d+"}
        {"my label"!~"\"\n"}
        {service.name="é"}
        `a` is not a matcher: write label="value", with one of =, !=, =~ and !~
        a matcher needs a label name
        `` is not a matcher: write label="value", with one of =, !=, =~ and !~
        `a="b` is not a matcher: put quotes around the whole value, and write \" for a quote inside it
        `a="b" c="d"` is not a matcher: put quotes around the whole value, and write \" for a quote inside it
        the regular expression for "a" is invalid: unclosed group"#]].assert_eq(&texts.map(read).join("\n"));
}

#[test]
fn whole_values_are_compared_and_a_missing_label_is_empty() {
    let labels = LabelSet::from_iter([("host", "web-1")]);
    let matches = |text| MatcherSet::parse(text).unwrap().matches(&labels);
    for text in ["host=web-1", r"host=~db|web-\d", "host!~web", "site=", "site!=a", "site=~.*", ""]
    {
        assert!(matches(text), "{text}");
    }
    for text in ["host=web", "host=~web|1", "host!=web-1", "site=~.+", "host=web-1,site=a"] {
        assert!(!matches(text), "{text}");
    }
}

#[test]
fn an_expression_may_list_a_thousand_hosts() {
    let hosts: Vec<String> = (0..1000).map(|n| format!("web-{n}.berlin.example.org")).collect();
    let matcher = LabelMatcher::new("host", MatchOperator::Regex, &hosts.join("|")).unwrap();
    assert!(matcher.matches(&LabelSet::from_iter([("host", &hosts[999])])));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn printed_matchers_parse_to_themselves(name in TEXT, value in TEXT) {
        let set = MatcherSet::equal_to(&LabelSet::from_iter([(&name, &value), (&value, &name)]));
        prop_assert_eq!(MatcherSet::parse(&set.to_string()), Ok(set));
    }
}

const TEXT: &str = r#"[an é\n\\",={}!~]{0,8}"#;
