//! What the comparison with Prometheus in `tests/` cannot show.

use crate::cache::{ScrapeCounts, SeriesCache};
use crate::config::PrometheusConfig;
use crate::dialect::ScrapeDialect;
use crate::exposition::ExpositionReader;
use crate::groups::TargetGroup;
use crate::sharing::{PeerTargets, ScraperRoster, TargetId};
use proptest::prelude::*;
use std::collections::BTreeSet;
use strobe_config::labels::LabelSet;

fn parse(text: &str) -> Result<PrometheusConfig, String> {
    PrometheusConfig::parse("p.yml", text.as_bytes()).map_err(|why| why.to_string())
}

/// Knows series by the first letter of their names.
fn cache() -> SeriesCache<char> {
    SeriesCache::new(|labels| labels.value("__name__").unwrap().chars().next().unwrap())
}

/// Returns the stored and the stale series.
fn scrape(cache: &mut SeriesCache<char>, options: &str, body: &str) -> Result<[String; 2], String> {
    let job = &parse(&format!("scrape_configs: [{{job_name: j, {options}}}]"))?.jobs["j"];
    let target = job.target(job.discovered_labels("h", &LabelSet::default())).unwrap();
    let content = cache
        .read(
            job,
            &target,
            ExpositionReader::new(job, "", body.as_bytes()),
            &mut ScrapeCounts::default(),
        )
        .map_err(|why| why.to_string())?;
    Ok([
        content.samples.iter().map(|it| it.key).collect(),
        BTreeSet::from_iter(content.stale).iter().collect(),
    ])
}

#[test]
fn a_series_goes_stale_once_unless_it_has_its_own_timestamp() {
    let mut cache = cache();
    assert_eq!(scrape(&mut cache, "", "a 1\nb 1\nc 1 5").unwrap(), ["abc", ""]);
    assert_eq!(scrape(&mut cache, "", "a{} 1").unwrap(), ["a", "b"]);
    assert!(scrape(&mut cache, "", "d 1\noops").is_err());
    assert_eq!([cache.mark_stale(), cache.mark_stale()].concat(), ['a']);
    assert_eq!(scrape(&mut cache, "track_timestamps_staleness: true", "c 1 5").unwrap(), ["c", ""]);
    assert_eq!(
        scrape(&mut cache, "metric_relabel_configs: [{action: drop}]", "c 1 5").unwrap(),
        ["", "c"]
    );
}

#[test]
fn a_series_that_the_store_cannot_hold_costs_only_itself() {
    let body = format!("a 1\nb{{x=\"{}\"}} 1\nc 1", "x".repeat(5000));
    assert_eq!(scrape(&mut cache(), "", &body).unwrap(), ["ac", ""]);
}

#[test]
fn what_is_not_supported_is_named_with_its_line() {
    let text = "remote_write: []\nremote_read: [{url: x}]\nscrape_configs:\n- job_name: node\n  azure_sd_configs: [{}]\n- job_name: p\n  static_configs: [{targets: ['localhost:9090']}]";
    let warnings: Vec<_> = parse(text)
        .unwrap()
        .warnings
        .iter()
        .map(|it| format!("{} {:.25}", it.line, it.message))
        .collect();
    assert_eq!(
        warnings,
        [
            "2 `remote_read` is not supp",
            "4 job \"node\" has the agents",
            "5 `azure_sd_configs` is not",
            "6 job \"p\" appears to scrape"
        ]
    );
}

#[test]
fn a_label_that_would_choose_native_histograms_is_warned_of() {
    let text = "scrape_configs:\n- job_name: j\n  relabel_configs:\n  - target_label: a\n  - target_label: __scrape_native_histograms__";
    let warnings = parse(text).unwrap().warnings;
    assert_eq!(Vec::from_iter(warnings.iter().map(|it| it.line)), [5]);
}

#[test]
fn the_shown_file_has_no_secret() {
    let text = "# hunter2\nremote_write: [{url: 'http://h', headers: {a: hunter2}}]\nscrape_configs:\n- job_name: j
  basic_auth: {username: ann, password: hunter2}\n  proxy_url: http://u:hunter2@p\n  consul_sd_configs: [{token: hunter2}]
  http_headers: {X: {secrets: [hunter2]}}\n  tls_config: {cert: c, key: hunter2}
  http_sd_configs: [{url: 'http://h/?token=hunter2', authorization: {credentials: hunter2}}]";
    let shown = parse(text).unwrap().shown_text();
    assert!(shown.contains("    username: ann\n    password: <secret>\n"), "{shown}");
    assert!(!shown.contains("hunter2"), "{shown}");
}

#[test]
fn discovery_reads_json_as_programs_write_it() {
    let text =
        "[\n\t{\n\t\t\"targets\":\t[\"a:1\"],\"labels\":{\"x\":\"\\/\\ud83d\\ude00\"}\n\t}\n]";
    assert_eq!(
        TargetGroup::parse_all("t.json", text.as_bytes(), ScrapeDialect::Second).unwrap()[0]
            .labels
            .value("x"),
        "/😀"
    );
    assert!(TargetGroup::parse_all("t.json", b"", ScrapeDialect::Second).is_err());
}

#[test]
fn only_the_share_of_a_silent_broker_moves_and_never_a_local_target() {
    let ids: Vec<_> = (0..300).map(TargetId).collect();
    let view = |me: u64, silent: u64| {
        let peer = |id| {
            (
                id,
                PeerTargets {
                    ids: Some(ids[..if id == 4 { 0 } else { 300 }].into()),
                    is_silent: id == silent,
                },
            )
        };
        ScraperRoster {
            me,
            is_passive: false,
            others: (1..=4).filter(|id| *id != me).map(peer).collect(),
        }
    };
    let mut moves = BTreeSet::new();
    for id in &ids {
        assert_eq!(view(1, 0).scraper(*id, false), view(3, 0).scraper(*id, false));
        assert_eq!(view(2, 1).scraper(*id, true), Some(1));
        moves.insert([0, 1].map(|silent| view(2, silent).scraper(*id, false).unwrap()));
    }
    assert_eq!(moves, [[1, 2], [1, 3], [2, 2], [3, 3]].into());
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(48), ..ProptestConfig::default() })]

    #[test]
    fn each_series_is_stored_once_and_goes_stale_when_it_is_missing(pages in prop::collection::vec("[a-e]{0,6}", 1..8)) {
        let mut cache = cache();
        let mut before = BTreeSet::new();
        for page in pages {
            let mut now = BTreeSet::new();
            let stored: String = page.chars().filter(|name| now.insert(*name)).collect();
            let body = String::from_iter(page.chars().flat_map(|name| [name, ' ', '1', '\n']));
            prop_assert_eq!(scrape(&mut cache, "", &body).unwrap(), [stored, before.difference(&now).collect()]);
            before = now;
        }
    }
}

#[test]
fn http_discovery_is_json_whatever_its_url_ends_with() {
    let parse = |text: &str| {
        TargetGroup::parse_all("http://a/t.yml", text.as_bytes(), ScrapeDialect::Third)
    };
    let long_name = "k".repeat(2000);
    let text = format!(
        "[\t{{\"Targets\"\n:[\"a\"],\"labels\":{{\"k8s.zone\":\"\\ud83d\\ude00\\/\u{7f}\",\"{long_name}\":\"1\"}}}}]"
    );
    assert_eq!(parse(&text).unwrap()[0].labels.value("k8s.zone"), "😀/\u{7f}");
    assert!(parse("- targets: [a]").unwrap_err().to_string().contains("invalid JSON"));
}
