//! A `prometheus.yml`, and after each `~` a response. What is printed of the file parses again, and the cache of
//! series changes no sample.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_scrape::cache::{ScrapeCounts, SeriesCache};
use strobe_scrape::config::PrometheusConfig;
use strobe_scrape::dialect::ScrapeDialect;
use strobe_scrape::exposition::ExpositionReader;
use strobe_scrape::groups::TargetGroup;
use strobe_scrape::kubernetes::config::ObjectKind;
use strobe_scrape::kubernetes::object::KubeObject;
use strobe_scrape::sharing::TargetId;

fuzz_target!(|data: &[u8]| {
    let mut parts = data.split(|byte| *byte == b'~');
    let file = parts.next().unwrap_or_default();
    for name in ["targets.yml", "targets.json"] {
        drop(TargetGroup::parse_all(name, file, ScrapeDialect::Third));
    }
    if let Ok(json) = String::from_utf8_lossy(file).parse() {
        for kind in ObjectKind::ROLES {
            assert!(KubeObject::parse(kind, &json).labels.pairs().all(|[_, it]| !it.is_empty()));
        }
    }
    let Ok(config) = PrometheusConfig::parse("/p.yml", file) else { return };
    let again = PrometheusConfig::parse("/p.yml", config.alerting_text().as_bytes());
    assert_eq!(again.expect("it was valid").external_labels, config.external_labels);
    drop(config.shown_text());

    let Some(job) = config.jobs.values().next() else { return };
    let Ok(target) = job.target(job.discovered_labels("h:1", &config.external_labels)) else {
        return;
    };
    let mut kept = SeriesCache::new(TargetId::of);
    for body in parts {
        let reader = ExpositionReader::new(job, "", body);
        drop(reader.metadata());
        let [cached, fresh] = [&mut kept, &mut SeriesCache::new(TargetId::of)].map(|cache| {
            let content = cache.read(job, &target, reader.clone(), &mut ScrapeCounts::default());
            content.map(|content| format!("{:?}", content.samples))
        });
        assert_eq!(cached, fresh);
    }
});
