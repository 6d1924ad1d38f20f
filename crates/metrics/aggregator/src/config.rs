//! Reads the aggregator's file.

use crate::rule::{AggregationRule, SeriesSelectors};
use std::sync::Arc;
use strobe_config::yaml::{self, FileProblem, YamlNode};
use strobe_scrape::config::ReceiverConfig;

/// A checked file.
#[derive(Debug, Default)]
pub struct AggregatorConfig {
    pub aggregations: Vec<Arc<AggregationRule>>,
    pub influxdb: Vec<Arc<ReceiverConfig>>,
    pub plugins: Vec<Arc<PluginConfig>>,
    pub warnings: Vec<FileProblem>,
}

/// An external program that reads line protocol.
#[derive(Debug)]
pub struct PluginConfig {
    pub name: String,
    /// Whether what it prints is stored.
    pub is_processor: bool,
    /// The program, and then its arguments.
    pub command: Vec<String>,
    pub environment: Vec<[String; 2]>,
    pub selectors: Option<SeriesSelectors>,
    pub restart_delay_ms: i64,
}

impl AggregatorConfig {
    /// `file` is the path that relative paths start beside.
    pub fn parse(file: &str, bytes: &[u8]) -> Result<Self, FileProblem> {
        let root = yaml::parse(file, bytes)?;
        if root.items().is_ok_and(|it| !it.is_empty()) {
            return Err(root.problem("a list of rules belongs under `aggregations:`"));
        }
        root.check_keys("the aggregator's file", &SECTIONS)?;
        let list = |key: &str, count_max: usize| match root.list(key)?.get(count_max) {
            Some(node) => Err(node.problem(format!("more than {count_max} {key}"))),
            None => root.list(key),
        };

        let mut config = Self::default();
        config.influxdb = ReceiverConfig::read_all(
            file,
            root.list("influxdb")?,
            strobe_scrape::dialect::ScrapeDialect::Second,
            &mut config.warnings,
        )?;
        for (node, output) in root.list("influxdb")?.iter().zip(&config.influxdb) {
            if output
                .url
                .split(['?', '&'])
                .filter_map(|it| it.strip_prefix("precision="))
                .any(|it| !matches!(it, "n" | "ns"))
            {
                return Err(
                    node.problem("remove `precision` from the URL: times are sent in nanoseconds")
                );
            }
        }
        for node in list("aggregations", RULES_MAX)? {
            config.aggregations.push(Arc::new(AggregationRule::read(node)?));
        }
        for node in list("plugins", PLUGINS_MAX)? {
            let new = PluginConfig::read(node)?;
            if config.plugins.iter().any(|it| it.name == new.name) {
                return Err(node.problem(format!("another plug-in is also named {:?}", new.name)));
            }
            config.plugins.push(Arc::new(new));
        }
        Ok(config)
    }
}

impl PluginConfig {
    fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        node.check_keys(
            "a plug-in",
            &["name", "type", "command", "environment", "match", "restart_delay"],
        )?;
        let kind = node.required("type")?;
        let variable = |item: &YamlNode| {
            let (name, value) =
                item.text()?.split_once('=').ok_or_else(|| item.problem("expected NAME=VALUE"))?;
            Ok([name.to_owned(), value.to_owned()])
        };
        let plugin = Self {
            name: node.required("name")?.string()?,
            is_processor: match kind.text()? {
                "processor" => true,
                "output" => false,
                _ => return Err(kind.problem("expected processor or output")),
            },
            command: node.required("command")?.texts()?,
            environment: node
                .list("environment")?
                .iter()
                .map(variable)
                .collect::<Result<_, _>>()?,
            selectors: node.optional("match", SeriesSelectors::read)?,
            restart_delay_ms: node
                .optional("restart_delay", YamlNode::duration_ms)?
                .unwrap_or(10_000)
                .max(100),
        };
        if plugin.name.is_empty() || plugin.command.is_empty() {
            return Err(node.problem("`name` and `command` must not be empty"));
        }
        Ok(plugin)
    }
}

/// The keys by which the file is told from others.
pub const SECTIONS: [&str; 3] = ["aggregations", "influxdb", "plugins"];
const RULES_MAX: usize = 100;
const PLUGINS_MAX: usize = 16;
