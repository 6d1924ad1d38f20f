//! Which formats a job asks its targets for.

use crate::dialect::ScrapeDialect;
use strobe_config::yaml::{FileProblem, YamlNode};

/// What a job's settings say about formats.
pub(super) struct ProtocolWishes<'a> {
    pub(super) listed: Option<&'a YamlNode>,
    pub(super) escaping: Option<&'a YamlNode>,
    pub(super) has_native_histograms: bool,
    pub(super) dialect: ScrapeDialect,
}

impl ProtocolWishes<'_> {
    pub(super) fn accept_header(
        &self,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<String, FileProblem> {
        let mut types = Vec::new();
        for item in self.listed.map_or(Ok(&[][..]), YamlNode::items)? {
            let warning = item.problem("`PrometheusProto` is not supported without --prometheus-version 3: a text format is requested");
            match media_type(item)? {
                PROTOBUF if !self.dialect.is_third() && warnings.contains(&warning) => {}
                PROTOBUF if !self.dialect.is_third() => warnings.push(warning),
                known => types.push(known),
            }
        }
        if types.is_empty() {
            types.extend(self.has_native_histograms.then_some(PROTOBUF));
            types.extend([OPEN_METRICS, EARLIER_OPEN_METRICS]);
            types.extend(self.dialect.is_third().then_some(TEXT));
            types.push(EARLIER_TEXT);
        }

        let escaping =
            match self.escaping.map(YamlNode::text).transpose()?.filter(|text| !text.is_empty()) {
                _ if !self.dialect.is_third() => String::new(),
                Some(scheme) if ESCAPINGS.contains(&scheme) => format!(";escaping={scheme}"),
                Some(_) => {
                    return Err(self
                        .escaping
                        .expect("it has a text")
                        .problem(format!("expected one of {}", ESCAPINGS.join(", "))));
                }
                None if self.dialect == ScrapeDialect::Third => ";escaping=allow-utf-8".to_owned(),
                None => ";escaping=underscores".to_owned(),
            };
        let weighted = types.iter().zip((2..=9).rev()).map(|(&it, weight)| {
            let escaping = if matches!(it, OPEN_METRICS | TEXT) { escaping.as_str() } else { "" };
            format!("{it}{escaping};q=0.{weight},")
        });
        Ok(weighted.collect::<Vec<_>>().concat() + "*/*;q=0.1")
    }
}

pub(super) fn media_type(node: &YamlNode) -> Result<&'static str, FileProblem> {
    Ok(match node.text()? {
        "PrometheusProto" => PROTOBUF,
        "OpenMetricsText1.0.0" => OPEN_METRICS,
        "OpenMetricsText0.0.1" => EARLIER_OPEN_METRICS,
        "PrometheusText1.0.0" => TEXT,
        "PrometheusText0.0.4" => EARLIER_TEXT,
        _ => return Err(node.problem("expected a protocol such as PrometheusText0.0.4")),
    })
}

const PROTOBUF: &str =
    "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited";
const OPEN_METRICS: &str = "application/openmetrics-text;version=1.0.0";
const EARLIER_OPEN_METRICS: &str = "application/openmetrics-text;version=0.0.1";
const TEXT: &str = "text/plain;version=1.0.0";
const EARLIER_TEXT: &str = "text/plain;version=0.0.4";
const ESCAPINGS: [&str; 4] = ["allow-utf-8", "underscores", "dots", "values"];
