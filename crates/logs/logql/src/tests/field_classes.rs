//! Random queries about the fields of random lines give what parsing each line gives.
//!
//! A leading `decolorize` changes none of these lines, but turns off classes, hints and the store's label filters.
//! `STROBE_LOGQL_SEEDS` sets the number of seeds.

use super::cluster::*;
use crate::*;
use strobe_wire::logs::{LogEntry, LogLevel, LogMetadata, MetadataField};
use strobe_wire::random::SeededRandom;

const KEYS: &[&str] = &[
    "a",
    "a",
    "a",
    "b",
    "b",
    "b",
    "a_b",
    "a.b",
    "ab",
    "A",
    "k8s",
    "k#s",
    "",
    r"\u0061",
    "app",
    "msg",
    "error",
    "__error__",
    "a_extracted",
    "é",
];
const LABELS: &[&str] = &[
    "a",
    "a",
    "a",
    "a",
    "b",
    "b",
    "b",
    "a_b",
    "ab",
    "k8s",
    "app",
    "a_extracted",
    "detected_level",
];
/// `#` becomes a digit that differs from line to line.
const NUMBERS: &[&str] = &[
    "#",
    "#",
    "50#",
    "50#",
    "1.5#",
    "#.5",
    "-#",
    "0#",
    "#e#",
    "7712#",
    "4821397#",
    "0.123456789012345#7",
    "900719925474099#",
];
const TEXTS: &[&str] = &[
    "",
    "x",
    "GET",
    "#ms",
    "#m#s",
    "#kB",
    "u7712#",
    "10.0.4.#",
    "12:00:0#,5",
    "22:13:2#",
    "/a/#/b/#",
    "/cart/#",
    r"\/cart\/#",
    "web-#",
    r"G\u0045T",
    "4bf92f3577b34da#",
    "NaN",
    r"\u003#",
    r"\u003e7712#",
    r##"q\"#"##,
    r"\#",
    "two words #",
    "~#",
];
const TESTS: &[&str] = &[
    r#"="5""#,
    r#"="505""#,
    r#"="1.5""#,
    r#"="1.50""#,
    r#"!="05""#,
    r#"="77123""#,
    r#"="u77123""#,
    r#"=">77123""#,
    r#"="48213977""#,
    r#"="""#,
    r#"!="""#,
    r#"="GET""#,
    r#"="/cart/5""#,
    r#"="web-5""#,
    r#"="two words 5""#,
    r#"="12:00:05,5""#,
    r#"="WARNING""#,
    r#"="4bf92f3577b34da1""#,
    r#"=~"5.*""#,
    r#"!~".*[1-4]""#,
    ">= 505",
    "< 5",
    "> 1.53",
    "= 1.5",
    "!= 5",
    "> 9007199254740992",
    "<= 0.12345678901234557",
    "> 4ms",
    "< 5kB",
    r#"= ip("10.0.4.0/30")"#,
];
const PARSERS: &[&str] = &[
    "| json",
    "| json",
    "| json",
    "| json",
    "| logfmt",
    "| logfmt",
    "",
    "| logfmt --strict",
    "| logfmt --keep-empty",
    "| json | logfmt",
    "| json | logfmt a",
    "| json | logfmt --keep-empty",
    r#"| logfmt b="a", a="a_b""#,
    r#"| json a="a.b", b"#,
    r#"| json a="b[0]", b="a""#,
    r#"| json a="[1]""#,
    r#"| json a="b" | json"#,
    r#"|= "5" | json"#,
    r#"|= "48213977""#,
];
const ENDINGS: &[&str] = &[
    "",
    r#"| __error__="""#,
    "| drop __error__",
    "| drop __error__",
    r#"| __error__!="""#,
    r#"| drop a="5", __error__"#,
    "| keep a | drop __error__",
    r#"| __error_details__=~".*(end|5).*""#,
];

#[test]
fn classes_of_lines_give_the_results_of_single_lines() {
    let seeds = std::env::var("STROBE_LOGQL_SEEDS").map_or(12, |text| text.parse().unwrap());
    let mut answered = 0;
    for seed in 0..seeds {
        let dice = &mut SeededRandom::new(seed);
        let mut cluster = TestCluster::new(1);
        fill(&mut cluster, dice);
        for _ in 0..30 {
            answered += u64::from(check_query(&cluster, dice, seed));
        }
        cluster.seal(1);
        for _ in 0..10 {
            answered += u64::from(check_query(&cluster, dice, seed));
        }
        cluster.compact(1);
        for _ in 0..110 {
            answered += u64::from(check_query(&cluster, dice, seed));
        }
    }
    assert!(answered > seeds * 30, "only {answered} queries had a result");
}

fn fill(cluster: &mut TestCluster, dice: &mut SeededRandom) {
    // Free text makes many templates. If they have few structures, the block gets layouts.
    let has_free_text = dice.below(3) > 0;
    let skeletons = (0..if has_free_text { 12 } else { 40 }).map(|_| match skeleton(dice) {
        text if has_free_text => text.replacen(
            '{',
            dice.pick(&[
                r#"{"msg":"% #","#,
                r#"{"b":"%","#,
                r#"{"c":["%",#],"#,
                r#"{"a":"%","#,
                r#"{"msg":"%","#,
            ]),
            1,
        ),
        text => text,
    });
    let skeletons: Vec<_> = skeletons.collect();
    let metadata_name = dice.pick(&["a", "b", "trace", "trace", "detected_level"]);
    let has_gaps = dice.below(4) == 0;
    let clashing = dice.pick(&[r#"{app="y", a="7"}"#, r#"{app="y"}"#, r#"{app="y"}"#]);
    for (source, labels) in (1..).zip([r#"{app="x"}"#, clashing, r#"{app="z"}"#]) {
        let mut run = run_of(labels, source, 0, &[]);
        for index in 0..400 {
            // Some skeletons are frequent, so that their constants become fixed text, and some are rare.
            let bound = 1 + dice.below(skeletons.len());
            let text = with_digits(&skeletons[dice.index(bound)], dice);
            let text: Vec<u8> =
                text.bytes().map(|byte| if byte == b'~' { 0xff } else { byte }).collect();
            let mut metadata = Vec::new();
            while dice.below(8) == 0 {
                let value = with_digits(dice.pick(&["#", "7712#", "WARNING", ""]), dice);
                MetadataField { name: metadata_name, value: &value }.append_to(&mut metadata);
            }
            let level = if dice.below(10) == 0 { LogLevel::Error } else { LogLevel::Info };
            let mut entry = LogEntry {
                level,
                metadata: LogMetadata(&metadata),
                ..LogEntry::new(at(1 + index / 8), &text)
            };
            entry.marks.is_gap = has_gaps && dice.below(200) == 0;
            run.entries.push(&entry);
        }
        cluster.append(1, &run);
    }

    // Compaction keeps the smaller format. Random numbers make that the compact one, and large enough for layouts.
    let counters: Vec<_> = (0..8000)
        .map(|_| {
            format!(
                "{{\"a\":{}}} at {} of {}",
                dice.below(1 << 30),
                dice.below(1 << 30),
                dice.below(1 << 30)
            )
        })
        .collect();
    let entries: Vec<_> = counters.iter().map(|text| line(1, text)).collect();
    cluster.append(1, &run_of(r#"{app="xx"}"#, 9, 0, &entries));
}

fn skeleton(dice: &mut SeededRandom) -> String {
    let mut text = match dice.below(10) {
        0 => dice.pick(&["", " ", "[INFO] a=#", "[#,#]", "# a=#", " {}"]).to_owned(),
        1..=3 => Vec::from_iter((0..=dice.below(4)).map(|_| logfmt_pair(dice))).join(" "),
        _ => json_object(dice, 2),
    };
    let place = text.floor_char_boundary(dice.index(text.len() + 1));
    match dice.below(14) {
        0 => text.truncate(place),
        1 => text.insert(place, dice.pick(&['"', '\\', '#', ' ', '=', '}', ','])),
        _ => {}
    }
    text
}

fn json_object(dice: &mut SeededRandom, depth: u32) -> String {
    let members = (0..=dice.below(4)).map(|_| {
        let value = match dice.below(16) {
            0 => dice
                .pick(&["null", "true", "[#,\"#\"]", "[{\"b\":#}]", "[x#]", "{}", "1.#.#", "#x"])
                .to_owned(),
            1..=3 if depth > 0 => json_object(dice, depth - 1),
            4..=7 => format!("\"{}\"", dice.pick(TEXTS)),
            8..=9 => format!(" \"{}\" ", dice.pick(NUMBERS)),
            _ => dice.pick(NUMBERS).to_owned(),
        };
        format!("\"{}\":{value}", dice.pick(KEYS))
    });
    format!("{{{}}}", Vec::from_iter(members).join(","))
}

fn logfmt_pair(dice: &mut SeededRandom) -> String {
    let key = dice.pick(KEYS);
    match dice.below(8) {
        0 => key.to_owned(),
        1..=2 => format!("{key}=\"{}\"", dice.pick(TEXTS)),
        3..=4 => format!("{key}={}", dice.pick(TEXTS)),
        _ => format!("{key}={}", dice.pick(NUMBERS)),
    }
}

fn with_digits(skeleton: &str, dice: &mut SeededRandom) -> String {
    let letters = skeleton.replace('%', "%%%");
    let fill = |letter| match letter {
        '#' => char::from(dice.pick(b"0123455789")),
        '%' => char::from(dice.pick(b"ghijklmn")),
        _ => letter,
    };
    letters.chars().map(fill).collect()
}

fn stages(dice: &mut SeededRandom) -> String {
    let mut stages = dice.pick(PARSERS).to_owned();
    for index in 0..dice.pick(&[0, 1, 1, 1, 2]) {
        let joint = if index == 0 { "|" } else { dice.pick(&["|", "or", "and"]) };
        stages += &format!(" {joint} {} {} ", dice.pick(LABELS), dice.pick(TESTS));
    }
    if dice.below(12) == 0 { String::new() } else { format!("{stages} {}", dice.pick(ENDINGS)) }
}

/// Returns whether the query had a result.
fn check_query(cluster: &TestCluster, dice: &mut SeededRandom, seed: u64) -> bool {
    let log = format!(
        "{} SLOW {}",
        dice.pick(&[r#"{app=~"."}"#, r#"{app=~"."}"#, r#"{app="z"}"#]),
        stages(dice)
    );
    let field = dice.pick(LABELS);
    let by = dice.pick(&["", "", "app", "b", "a, b", "k8s", "detected_level", "__error__"]);
    let window = dice.pick(&["4s", "10s", "25s", "1h", "1h"]);
    let unwrapped = dice.pick(&["a", "a", "b", "a_b", "duration(a)", "bytes(b)"]);
    let function = dice.pick(&[
        "max_over_time(",
        "avg_over_time(",
        "last_over_time(",
        "quantile_over_time(0.3, ",
    ]);
    let kind = dice.below(9);
    let query = match kind {
        0..=2 => log,
        3..=4 => format!("sum by ({by}) (count_over_time({log} [{window}]))"),
        5 => {
            format!("{} (bytes_over_time({log} [{window}]))", dice.pick(&["sum", "sum by (a)", ""]))
        }
        _ => {
            format!(r#"{function}{log} | unwrap {unwrapped} | __error__="" [{window}]) by ({by})"#)
        }
    };
    let [start, end] = dice.pick(&[[0, 60], [0, 60], [13, 37], [60, 61]]);

    let [fast, slow] = ["", "| decolorize"].map(|first_stage| {
        let query = query.replace("SLOW", first_stage);
        if kind == 0 {
            let selection =
                Selection { start_ns: at(start % 60), end_ns: at(end), ..selection(&query) };
            let top =
                cluster.engine().top_values(&TopQuery { selection, field, limit: 9999 }).unwrap();
            return Ok(Vec::from_iter(top.values.iter().map(|value| format!("{value:?}"))));
        }
        match cluster.engine().query_range(&RangeQuery { limit: 5000, ..range(&query, start..end) })
        {
            Ok(response) => Ok(describe(&response.data)),
            // Which of the lines with an error is named depends on their order.
            Err(error) if error.to_string().starts_with("pipeline error") => Err(error.status()),
            Err(error) => panic!("{query}: {error}"),
        }
    });
    assert_eq!(fast, slow, "seed {seed}, kind {kind}, field {field}, {start}..{end}: {query}");
    fast.is_ok_and(|items| !items.is_empty())
}

fn describe(data: &QueryData) -> Vec<String> {
    match data {
        QueryData::Streams(lines) => lines.iter().map(|line| format!("{line:?}")).collect(),
        QueryData::Matrix(all) => all.iter().map(|series| format!("{series:?}")).collect(),
        other => panic!("{other:?}"),
    }
}
