//! The keys of agent, broker and viz in one table, so that one file and one environment configure them all.

use crate::error::CliError;
use crate::output::print;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use strobe_agent::config as agent;
use strobe_broker::config as broker;
use strobe_log_pipeline::deploy::parse_pipeline_file;
use strobe_viz::config as viz;
use strobe_wire::fleet_config::{self, ConfigSection, FleetConfig, SectionScope};
use strobe_wire::message::Hello;
use strobe_wire::secret_url::SecretUrl;
use strobe_wire::settings::{
    SettingKey, SettingSource, Settings, SettingsFile, list_items, nearest,
};
use strobe_wire::text_file::{self, WatchedText};

/// The settings of all parts.
#[derive(Debug)]
pub(crate) struct LoadedSettings {
    settings: Settings,
}

impl LoadedSettings {
    /// Loads the file, the environment and `args`, whose flags are whole key names: `--broker.listen=…`.
    pub(crate) fn load(file: Option<&Path>, args: &[String]) -> Result<Self, CliError> {
        let text = file
            .map(|path| {
                text_file::read(path).map_err(CliError::action(format!("read {}", path.display())))
            })
            .transpose()?;
        let path = file.map(|path| path.display().to_string());
        let file =
            path.as_deref().zip(text.as_deref()).map(|(path, text)| SettingsFile { path, text });

        let settings =
            Settings::from_sources(&keys(), file, &|name| std::env::var(name).ok(), args)
                .map_err(CliError::library)?;
        Ok(Self { settings })
    }

    pub(crate) fn archive(&self) -> Result<strobe_bucket::ArchiveTarget, CliError> {
        strobe_broker::open_archive(&self.settings).map_err(CliError::library)
    }

    /// Parses the broker's configuration.
    pub(crate) fn broker(&self) -> Result<broker::BrokerConfig, CliError> {
        let root = nix::unistd::geteuid().is_root();
        broker::parse(&self.settings, home().as_deref(), root).map_err(CliError::library)
    }

    /// Parses the agent's configuration.
    pub(crate) fn agent(&self) -> Result<agent::AgentConfig, CliError> {
        let env = |name: &str| std::env::var(name).ok();

        // The dashboard shows which processes and cgroups are busy, so here their collectors are on by
        // default.
        let settings =
            self.settings.clone().with_default("agent.collectors.enable", "process,cgroup");
        agent::AgentConfig::new(&settings, &env).map_err(CliError::library)
    }

    /// The keys that are set but have no effect in `strobe up`, each with where it was set.
    pub(crate) fn without_effect(&self) -> impl Iterator<Item = (&'static str, String)> {
        let is_set = |key: &&str| {
            // An environment variable does not count: it may be meant for another program.
            matches!(self.settings.source(key), SettingSource::File(_) | SettingSource::Flag(_))
        };
        let keys = STANDALONE_KEYS.into_iter().filter(is_set);
        keys.map(|key| (key, self.settings.origin(key)))
    }

    /// Parses the dashboard's configuration, with `dir` as its state directory.
    pub(crate) fn viz(&self, dir: PathBuf) -> Result<viz::VizConfig, CliError> {
        viz::VizConfig::from_settings(&self.settings, dir).map_err(CliError::library)
    }

    /// Parses how the dashboard is guarded.
    pub(crate) fn access(&self) -> Result<strobe_viz::AccessConfig, CliError> {
        strobe_viz::AccessConfig::from_settings(&self.settings).map_err(CliError::library)
    }

    /// Checks every value of every part.
    pub(crate) fn check(&self) -> Result<(), CliError> {
        let dir = self.broker()?.dir;
        self.agent()?;
        self.viz(dir)?;
        Ok(())
    }

    /// Loads the certificates, keys, rules and dashboards that the settings name. Returns warnings.
    fn check_named_files(&self) -> Result<Vec<String>, CliError> {
        let broker = self.broker()?;
        strobe_viz::check_tls_files(&self.viz(broker.dir.clone())?, &self.access()?)
            .map_err(CliError::library)?;
        Ok([
            self.agent()?.check_named_files().map_err(CliError::library)?,
            strobe_broker::check_named_files(&broker).map_err(CliError::library)?,
        ]
        .concat())
    }

    /// Checks the files with log pipelines, which may include the configuration file itself.
    pub(crate) fn check_pipelines(&self) -> Result<(), CliError> {
        let keys = ["agent.logs.pipelines", "broker.logs.pipelines"];
        let paths: BTreeSet<_> =
            keys.iter().flat_map(|key| list_items(self.settings.text(key))).collect();
        for path in paths {
            parse_pipeline_file(&WatchedText::open(Path::new(&path))).map_err(CliError::library)?;
        }
        Ok(())
    }

    /// Refuses URLs that can be read in two ways. The programs themselves accept one as long as it names a
    /// host.
    pub(crate) fn check_urls(&self) -> Result<(), CliError> {
        let (broker, agent) = (self.broker()?, self.agent()?);

        // The error quotes the URL, so any password in it has to be hidden.
        let hidden = |url: &String| SecretUrl::new(&**url);
        let webhook = broker.scaling.webhook.iter();
        let webhook = webhook.map(|url| ("broker.scale_webhook".to_owned(), hidden(url)));
        let scrapes = agent.inputs.scrapes.iter();
        let scrapes =
            scrapes.map(|target| (format!("agent.scrape.{}", target.name), target.url.clone()));
        let store = ("broker.store".to_owned(), hidden(&broker.redis.url));

        for (key, url) in [store].into_iter().chain(webhook).chain(scrapes) {
            url.check().map_err(CliError::input(format!("`{key}` is {url:?}")))?;
        }
        Ok(())
    }
}

/// `strobe config check`: checks `file`, or else the settings and the files that they name.
pub(crate) fn check_files(file: Option<PathBuf>, config: Option<PathBuf>) -> Result<(), CliError> {
    let mut own_warnings = Vec::new();
    let [prometheus, aggregator] = match file {
        Some(path) if strobe_broker::is_aggregator_config(&path) => [None, Some(path)],
        Some(path) if path.extension().is_none_or(|end| !end.eq_ignore_ascii_case("toml")) => {
            [Some(path), None]
        }
        toml => {
            let loaded = LoadedSettings::load(toml.or(config).as_deref(), &[])?;
            loaded.check()?;
            loaded.check_urls()?;
            loaded.check_pipelines()?;
            let path_in = |key| {
                Some(loaded.settings.text(key)).filter(|path| !path.is_empty()).map(PathBuf::from)
            };
            own_warnings = loaded.check_named_files()?;
            ["broker.prometheus_config", "broker.aggregator_config"].map(path_in)
        }
    };
    let warnings = [
        prometheus
            .as_deref()
            .map(strobe_broker::check_prometheus_config)
            .transpose()
            .map_err(CliError::library)?,
        aggregator
            .as_deref()
            .map(strobe_broker::check_aggregator_config)
            .transpose()
            .map_err(CliError::library)?,
    ];

    // The rule files that prometheus.yml names are read for both.
    let warnings = Vec::from_iter(warnings.into_iter().flatten().flatten());
    own_warnings.retain(|warning| !warnings.contains(warning));
    warnings.iter().chain(&own_warnings).for_each(|warning| print(&format!("warning: {warning}")));
    print("The configuration is valid.");
    Ok(())
}

/// Checks a fleet configuration for what only the agent knows, such as the names of collectors.
pub(crate) fn check_fleet(document: &FleetConfig) -> Result<(), CliError> {
    let settings =
        Settings::from_sources(agent::KEYS, None, &|_| None, &[]).map_err(CliError::library)?;
    let home = |_: &str| Some("/".to_owned());

    for section in document.sections.iter().filter(|section| section.scope != SectionScope::Brokers)
    {
        // Each section is checked alone, as if it applied to all hosts: then a host without labels gets its
        // values.
        let alone = FleetConfig {
            sections: vec![ConfigSection { scope: SectionScope::Hosts, ..section.clone() }],
        };
        let values = alone.of_host(&Hello::default());
        let settings = settings.overlay_fleet(0, &values, &[]).settings;
        agent::AgentConfig::new(&settings, &home).map_err(CliError::input(&section.scope))?;
    }
    Ok(())
}

/// Describes a key: its purpose, flag, variable and value. Describes all keys if none is named.
pub(crate) fn explain(name: Option<&str>, file: Option<&Path>) -> Result<String, CliError> {
    let settings = LoadedSettings::load(file, &[])?.settings;
    let about = |key: &SettingKey| describe_key(key, &settings);

    let keys = keys();
    let Some(name) = name else {
        return Ok(keys.iter().map(about).collect::<Vec<_>>().join("\n\n"));
    };

    let running =
        if name.starts_with("agent.") { "strobe-agent doctor" } else { "strobe config running" };
    let key = keys
        .iter()
        .find(|key| key.name == name)
        .ok_or_else(|| CliError::usage(unknown_key(name, &keys)))?;
    if !fleet_config::AGENT.iter().chain(fleet_config::BROKER).any(|known| known.name == name) {
        return Ok(about(key));
    }
    Ok(format!(
        "{}\n  the fleet configuration may override this; for the effective value, run: {running}",
        about(key)
    ))
}

fn describe_key(key: &SettingKey, settings: &Settings) -> String {
    let set = match settings.source(key.name) {
        SettingSource::Default => "the default".to_owned(),
        _ => format!("set by {}", settings.origin(key.name)),
    };

    format!(
        "{}\n  {}\n  flag --{}, variable {}, default {:?}\n  now {:?}, {set}",
        key.name,
        key.help,
        flag_of(key.name),
        key.env,
        key.default,
        settings.shown(key.name),
    )
}

/// The error for a key that does not exist, with suggestions.
fn unknown_key(name: &str, keys: &[SettingKey]) -> String {
    let names = || keys.iter().map(|key| key.name);

    // The same name under another part (`agent.retention`) is suggested before a similar spelling.
    let suffix = format!(".{}", name.rsplit('.').next().unwrap_or(name));
    let mut near: Vec<_> = names().filter(|key| key.ends_with(&suffix)).take(3).collect();
    if near.is_empty() {
        near.extend(nearest(names(), name));
    }

    let hint = if near.is_empty() { String::new() } else { format!("; see {}", near.join(", ")) };
    format!("unknown setting {name:?}{hint}")
}

/// The named state directory, or else the default one. No configuration file is read.
pub(crate) fn state_dir(named: Option<&Path>) -> Result<PathBuf, CliError> {
    if let Some(dir) = named {
        return Ok(dir.to_owned());
    }
    broker::state_dir("auto", home().as_deref(), nix::unistd::geteuid().is_root())
        .map_err(CliError::library)
}

fn home() -> Option<PathBuf> {
    std::env::var_os("HOME").map(PathBuf::from)
}

/// Keys without effect in `strobe up`, which has one state directory and connects its parts itself.
const STANDALONE_KEYS: [&str; 8] = [
    "agent.dir",
    "agent.broker",
    "agent.token",
    "agent.once",
    "agent.costs",
    "viz.dir",
    "viz.broker",
    "viz.token",
];

fn keys() -> Vec<SettingKey> {
    // Two parts may have a flag of the same name, so here a key's flag is its whole name.
    all().map(|key| SettingKey { flag: key.name, ..*key }).collect()
}

/// The flag that a key has in its part's own program.
fn flag_of(name: &str) -> &'static str {
    all().find(|key| key.name == name).map_or("", |key| key.flag)
}

fn all() -> impl Iterator<Item = &'static SettingKey> {
    broker::KEYS.iter().chain(agent::KEYS).chain(viz::KEYS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_explained_and_wrong_ones_hinted_at() {
        let text = explain(Some("broker.retention"), None).unwrap();
        assert!(text.contains("STROBE_RETENTION") && text.contains("\"7d\""), "{text}");
        let why = explain(Some("agent.retention"), None).unwrap_err();
        assert!(why.to_string().contains("broker.retention"), "{why}");
        let why = explain(Some("viz.lisen"), None).unwrap_err();
        assert!(why.to_string().contains("viz.listen"), "{why}");
    }

    #[test]
    fn passwords_are_not_told_and_unclear_ones_refused() {
        let check = |key: &str, url: &str| {
            let loaded = LoadedSettings::load(None, &[format!("--{key}={url}")]).unwrap();
            let said = loaded.check().and_then(|()| loaded.check_urls());
            assert!(!format!("{said:?}").contains("hunter"), "{said:?}");
            said
        };
        for (key, scheme) in [
            ("broker.store", "redis"),
            ("broker.scale_webhook", "https"),
            ("agent.scrape.a", "http"),
        ] {
            assert_eq!(
                check(key, &format!("{scheme}://u:hunter2@h:1/")).map_err(|why| why.to_string()),
                Ok(())
            );
            for url in ["u:hunter@2@h:1/", "u:12/hunter@h:1/"] {
                let why = check(key, &format!("{scheme}://{url}")).unwrap_err();
                assert!(
                    why.to_string().contains(key) && why.to_string().contains("'@' as %40"),
                    "{why}"
                );
            }
        }
    }

    #[test]
    fn no_key_stands_twice() {
        let mut names: Vec<_> = keys().iter().map(|key| key.name).collect();
        names.sort_unstable();
        let all = names.len();
        names.dedup();
        assert_eq!(names.len(), all);
    }

    #[test]
    fn only_a_key_that_a_fleet_can_set_is_explained_as_such() {
        let names_the_fleet = |name| explain(Some(name), None).unwrap().contains("may override");
        assert!(names_the_fleet("broker.retention"));
        assert!(names_the_fleet("agent.interval"));
        assert!(!names_the_fleet("broker.ingest_threads"));
    }
}
