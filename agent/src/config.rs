//! The agent's configuration: its keys, parsed once into typed values.

mod keys;
mod values;

use crate::collectors::common::NameFilters;
#[cfg(feature = "inputs")]
use crate::inputs::InputsConfig;
#[cfg(feature = "inputs")]
use crate::inputs::config::INPUT_KEYS;
#[cfg(feature = "logs")]
use crate::logs::config::{LOG_KEYS, LogsConfig};
use crate::sampler::{CollectorChoice, Sampler, SamplerConfig, ScoringMode, collector};
use crate::schemas::SchemaTableState;
#[cfg(feature = "services")]
use crate::services::config::{SERVICE_KEYS, ServicesConfig};
use crate::spool::SpoolConfig;
use keys::HOST_KEYS;
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use strobe_wire::limits::SEND_INTERVAL_MAX_MS;
use strobe_wire::message::HostQuestionKind;
use strobe_wire::schema::Labels;
use strobe_wire::settings::{
    FleetOverlay, SettingKey, SettingSource, Settings, SettingsError, boolean, duration_within,
    labels,
};
use values::{
    broker, commands, cost_max_ppm, dir, instance, interface, job, listen, names, path, ring_slots,
    spool_bytes, spool_memory_bytes,
};

#[cfg(feature = "logs")]
pub use crate::logs::config::flags::{join_log_globs, merge_log_flags};

/// How a host is watched.
#[derive(Clone, PartialEq, Eq)]
pub struct AgentConfig {
    /// Time between two samples.
    pub interval_ms: u64,
    /// Time between two readings of the file systems' space.
    pub filesystem_interval_ms: u64,
    /// The state directory: identity, certificate, key.
    pub dir: PathBuf,
    /// `host:port` of a broker; none means that nothing is sent.
    pub broker: Option<String>,
    /// The enrolment token, for the first start.
    pub token: Option<String>,
    /// Where `/metrics` is served, if anywhere.
    pub listen: Option<SocketAddr>,
    /// The interface on which this host is announced by multicast DNS, if any.
    pub announce: Option<Ipv4Addr>,
    /// The tree that stands for `/proc`.
    pub procfs: PathBuf,
    /// The tree that stands for `/sys`.
    pub sysfs: PathBuf,
    /// Where the host's `/` is.
    pub rootfs: PathBuf,
    /// Which collectors are read, and how often.
    pub choice: CollectorChoice,
    /// The flight recorder, if there is to be one.
    pub recorder: Option<RecorderConfig>,
    /// The inputs besides the host's collectors.
    #[cfg(feature = "inputs")]
    pub inputs: InputsConfig,
    /// The `instance` label; none means the host's name.
    pub instance: Option<String>,
    /// The `job` label.
    pub job: String,
    /// Labels for every series of this host.
    pub labels: Labels,
    /// Slots of the ring between sampler and uplink.
    pub ring_slots: usize,
    /// The size limit of the spool on disk. 0 turns the spool off.
    pub spool_bytes: u64,
    /// The size limit of the spool in memory, for when the disk cannot be written.
    pub spool_memory_bytes: usize,
    /// The questions that the broker's operators may ask this host.
    pub commands: Vec<HostQuestionKind>,
    /// Keys that the fleet's configuration does not change here.
    pub locked: Vec<String>,
    /// The CPU limit for sampling under a new version of the fleet's configuration, in millionths of a
    /// core.
    pub cost_max_ppm: u32,
    /// The settings that these values were parsed from, including the fleet's overrides.
    pub settings: Settings,
    /// Print one sample and end.
    pub once: bool,
    /// Print what each collector costs and end.
    pub costs: bool,
}

// The other fields are parsed from the settings, which hide the token.
impl fmt::Debug for AgentConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AgentConfig").field("settings", &self.settings).finish_non_exhaustive()
    }
}

/// A host's configuration with a version of the fleet's applied.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct EffectiveConfig {
    /// The configuration to run.
    pub config: AgentConfig,
    /// The version's keys that were ignored because the host locks them.
    pub locked_keys: Vec<String>,
}

/// The configuration of the flight recorder.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecorderConfig {
    /// Time between two samples.
    pub interval_ms: u64,
    /// How much of the past is kept.
    pub window_ms: u64,
}

/// All keys of the agent. They may also be set in the file named by `--config` (`STROBE_CONFIG`).
pub const KEYS: &[SettingKey] = &{
    // Slices cannot be concatenated in a constant, so the keys are copied.
    let mut all =
        [HOST_KEYS[0]; HOST_KEYS.len() + INPUT_KEYS.len() + SERVICE_KEYS.len() + LOG_KEYS.len()];
    let (host, rest) = all.split_at_mut(HOST_KEYS.len());
    let (inputs, rest) = rest.split_at_mut(INPUT_KEYS.len());
    let (services, logs) = rest.split_at_mut(SERVICE_KEYS.len());
    host.copy_from_slice(HOST_KEYS);
    inputs.copy_from_slice(INPUT_KEYS);
    services.copy_from_slice(SERVICE_KEYS);
    logs.copy_from_slice(LOG_KEYS);
    all
};

#[cfg(not(feature = "inputs"))]
const INPUT_KEYS: &[SettingKey] = &[];
#[cfg(not(feature = "services"))]
const SERVICE_KEYS: &[SettingKey] = &[];
#[cfg(not(feature = "logs"))]
const LOG_KEYS: &[SettingKey] = &[];

impl AgentConfig {
    /// Parses all keys. `env` is asked for `HOME` if `agent.dir` is not set.
    ///
    /// # Errors
    /// Returns the first invalid value, with where it was set and what is expected.
    pub fn new(
        settings: &Settings,
        env: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, SettingsError> {
        let path = |name| settings.parse(name, path);
        let optional = |name| {
            let text = settings.text(name);
            (!text.is_empty()).then(|| text.to_owned())
        };
        let between = |name, min_ms: u64, max_ms: u64| {
            settings.parse(name, |text| duration_within(text, min_ms, max_ms))
        };

        // The recorder's keys are validated even while it is off.
        let recorder = RecorderConfig {
            interval_ms: between("agent.recorder.interval", 10, 1000)?,
            window_ms: between("agent.recorder.window", 1000, 60_000)?,
        };
        let is_on = settings.parse("agent.recorder.on", boolean)?;

        send_interval(settings)?;

        // `Self::sampler` reads these from the settings.
        #[cfg(feature = "inputs")]
        NameFilters::of(settings)?;
        #[cfg(not(feature = "small"))]
        container_default(settings)?;
        #[cfg(feature = "logs")]
        LogsConfig::new(settings)?;
        #[cfg(feature = "services")]
        ServicesConfig::new(settings)?;

        Ok(Self {
            recorder: is_on.then_some(recorder),
            #[cfg(feature = "inputs")]
            inputs: InputsConfig::new(settings)?,
            interval_ms: between("agent.interval", 100, 300_000)?,
            filesystem_interval_ms: between("agent.filesystem_interval", 100, 3_600_000)?,
            dir: settings.parse("agent.dir", |text| dir(text, env))?,
            broker: settings.parse("agent.broker", broker)?,
            token: optional("agent.token"),
            listen: settings.parse("agent.listen", listen)?,
            announce: settings.parse("agent.announce", interface)?,
            procfs: path("agent.procfs")?,
            sysfs: path("agent.sysfs")?,
            rootfs: path("agent.rootfs")?,
            choice: parse_collector_choice(settings)?,
            instance: settings.parse("agent.instance", instance)?,
            job: settings.parse("agent.job", job)?,
            labels: settings.parse_list("agent.labels", labels)?,
            ring_slots: settings.parse("agent.ring_slots", ring_slots)?,
            spool_bytes: settings.parse("agent.spool.size", spool_bytes)?,
            spool_memory_bytes: settings.parse("agent.spool.memory", spool_memory_bytes)?,
            commands: settings.parse("agent.commands", commands)?,
            locked: names(settings.text("agent.locked")).map(str::to_owned).collect(),
            cost_max_ppm: settings.parse("agent.cost_max", cost_max_ppm)?,
            settings: settings.clone(),
            once: settings.parse("agent.once", boolean)?,
            costs: settings.parse("agent.costs", boolean)?,
        })
    }

    /// Returns this configuration overridden by a version of the fleet's, except for locked keys.
    ///
    /// # Errors
    /// The first value that is wrong.
    pub(crate) fn apply_fleet(
        &self,
        version: u64,
        values: &[(String, String)],
    ) -> Result<EffectiveConfig, SettingsError> {
        // Whoever controls a broker must not be able to make a host send its files.
        let log_keys = LOG_KEYS.iter().map(|key| key.name.to_owned());
        let locked: Vec<String> = self.locked.iter().cloned().chain(log_keys).collect();
        let FleetOverlay { settings, ignored: locked_keys } =
            self.settings.overlay_fleet(version, values, &locked);

        // Any `HOME` will do, because the parsed `dir` is not used.
        let home = |_: &str| Some("/".to_owned());
        let read = Self::new(&settings, &home)?;
        let spool = values.iter().any(|(key, _)| key == "agent.spool.size");

        // Take only the fields that a fleet may set. The others stay as they are until the agent restarts.
        let config = Self {
            interval_ms: read.interval_ms,
            filesystem_interval_ms: read.filesystem_interval_ms,
            choice: read.choice,
            recorder: read.recorder,
            labels: read.labels,
            spool_bytes: if spool { read.spool_bytes } else { self.spool_bytes },
            settings,
            ..self.clone()
        };
        Ok(EffectiveConfig { config, locked_keys })
    }

    /// Returns the keys that are set but have no effect without a broker, each with where it was set.
    pub fn without_effect(&self) -> impl Iterator<Item = (&'static str, String)> {
        let is_set = |key: &&str| *self.settings.source(key) != SettingSource::Default;
        let keys = BROKER_ONLY_KEYS.iter().copied().filter(is_set);
        keys.map(|key| (key, self.settings.origin(key)))
    }

    /// Returns this configuration with the collectors `container` and `systemd_failed`, unless they are disabled or
    /// the installation is older than they are. There, cAdvisor may report the same series, and units that failed
    /// long ago would all alert at the upgrade.
    #[must_use]
    pub fn with_installation_defaults(&self) -> Self {
        #[cfg_attr(feature = "small", expect(unused_mut, reason = "it has no such collector"))]
        let mut config = self.clone();
        #[cfg(not(feature = "small"))]
        {
            use crate::installation::{CONTAINERS_MARK, FAILED_UNITS_MARK, has_mark};
            let containers = container_default(&self.settings).ok().flatten();
            if containers.unwrap_or_else(|| has_mark(&self.dir, CONTAINERS_MARK)) {
                config.choice.enable.push("container".to_owned());
            }
            if has_mark(&self.dir, FAILED_UNITS_MARK) {
                config.choice.enable.push("systemd_failed".to_owned());
            }
        }
        config
    }

    /// Returns how long frames are held back, if they are.
    pub(crate) fn send_interval(&self) -> Option<Duration> {
        send_interval(&self.settings).ok().flatten()
    }

    /// Returns the spool's configuration, unless the spool is off.
    pub(crate) fn spool(&self) -> Option<SpoolConfig> {
        (0 < self.spool_bytes).then(|| SpoolConfig {
            dir: self.dir.join("spool"),
            disk_bytes_max: self.spool_bytes,
            memory_bytes_max: self.spool_memory_bytes,
        })
    }

    /// Returns a sampler for this configuration. Unlike [`Sampler::new`], it applies the filters of mounts and devices.
    #[must_use]
    pub fn sampler(&self, clock: fn() -> u64, table: Arc<SchemaTableState>) -> Sampler {
        let mut sampler = Sampler::with_filters(
            &self.sampler_config(),
            self.name_filters(),
            clock,
            Some(crate::clock::thread_cpu_ns),
            table,
        );

        // Between seldom ticks, a link that is down or a degraded array would be reported much too late.
        if SELDOM_TICKS_MS <= self.interval_ms {
            sampler.wait_in_ticks(SELDOM_TICK_WAIT);
        }
        sampler
    }

    pub(crate) fn name_filters(&self) -> NameFilters {
        // `Self::new` has refused invalid expressions.
        #[cfg(feature = "inputs")]
        if let Ok(filter) = NameFilters::of(&self.settings) {
            return filter;
        }
        NameFilters::default()
    }

    /// Returns the sampler's part of the configuration.
    pub(crate) fn sampler_config(&self) -> SamplerConfig {
        SamplerConfig {
            procfs: self.procfs.clone(),
            sysfs: self.sysfs.clone(),
            rootfs: self.rootfs.clone(),
            choice: self.choice.clone(),
            filesystem_interval_ms: self.filesystem_interval_ms,
        }
    }
}

/// Returns the text of `--help`.
#[must_use]
pub fn help() -> String {
    let [sources, about_sources] = match cfg!(feature = "logs") {
        true => [" | sources", "     sources lists the logs that the running agent collects.\n"],
        false => [""; 2],
    };
    format!(
        "Monitors this host: reads /proc and sends the metrics to a Strobe broker, or serves them to \
         Prometheus.\n\n\
         Usage: strobe-agent [doctor [--json]{sources}] [--config FILE] [FLAGS]\n\n     doctor reports what the agent \
         can read on this host, what is denied, and how to fix it.\n{about_sources}\n{}",
        strobe_wire::program::help(KEYS)
    )
}

fn send_interval(settings: &Settings) -> Result<Option<Duration>, SettingsError> {
    let has_spool = settings.parse("agent.spool.size", spool_bytes)? > 0;
    settings.parse("agent.send_interval", |text| match text {
        "" | "0" | "0s" => Ok(None),
        _ if !has_spool => Err("it needs a spool, but agent.spool.size is 0".to_owned()),
        _ => duration_within(text, 1000, SEND_INTERVAL_MAX_MS).map(Duration::from_millis).map(Some),
    })
}

/// Parses the keys that select collectors. An error names the key that caused it.
fn parse_collector_choice(settings: &Settings) -> Result<CollectorChoice, SettingsError> {
    let list = |text: &str| {
        let names = text.split(',').map(str::trim).filter(|name| !name.is_empty());
        names.map(|name| collector(name).map(|known| known.name.to_owned())).collect()
    };

    // Enabling and disabling the same collector is an error only if the user did both.
    let mut enable: Vec<String> = settings.parse("agent.collectors.enable", list)?;
    let is_own = *settings.source("agent.collectors.enable") != SettingSource::Default;
    let disable = settings.parse("agent.collectors.disable", |text| {
        let disable: Vec<String> = list(text)?;
        match disable.iter().find(|name| is_own && enable.contains(name)) {
            Some(both) => Err(format!("{both:?} is also enabled")),
            None => Ok(disable),
        }
    })?;
    // A collector that is enabled merely by default can be disabled.
    enable.retain(|name| !disable.contains(name));

    let intervals = settings.parse_list("agent.intervals.*", |text| {
        let intervals = names(text).map(parse_interval);
        intervals.map(|parsed| parsed.map(|of| (of.collector, of.interval_ms))).collect()
    })?;
    let named = !settings.text("agent.textfiles").is_empty();
    let textfiles = named.then(|| settings.parse("agent.textfiles", path)).transpose()?;
    let scores = settings.parse("agent.scores", boolean)?;
    let scoring = if scores { ScoringMode::On } else { ScoringMode::Off };
    Ok(CollectorChoice { enable, disable, intervals, textfiles, scoring })
}

/// Returns `None` if the age of the installation decides.
#[cfg(not(feature = "small"))]
fn container_default(settings: &Settings) -> Result<Option<bool>, SettingsError> {
    settings.parse("agent.containers", |text| {
        let choice = (text != "auto").then(|| boolean(text)).transpose();
        choice.map_err(|_| "expected true, false or auto".to_owned())
    })
}

/// How often one collector is read.
struct ConfiguredInterval {
    collector: String,
    interval_ms: u64,
}

/// Parses a pair such as `netclass=1m`.
fn parse_interval(pair: &str) -> Result<ConfiguredInterval, String> {
    let (name, text) = pair.split_once('=').ok_or("expected name=duration, such as netclass=1m")?;
    let interval_ms =
        duration_within(text, 100, 86_400_000).map_err(|why| format!("{name}: {why}"))?;
    let collector = collector(name)?;
    if !collector.has_interval() {
        return Err(format!(
            "{name} has no separate interval (for file systems, use agent.filesystem_interval)"
        ));
    }
    Ok(ConfiguredInterval { collector: collector.name.to_owned(), interval_ms })
}

/// The keys that only affect what is sent to a broker.
const BROKER_ONLY_KEYS: &[&str] = &[
    "agent.token",
    "agent.token_file",
    "agent.job",
    "agent.labels",
    "agent.recorder.on",
    "agent.recorder.interval",
    "agent.recorder.window",
    "agent.send_interval",
    "agent.ring_slots",
    "agent.spool.size",
    "agent.spool.memory",
    "agent.commands",
    "agent.cost_max",
    #[cfg(feature = "services")]
    "agent.service.*",
    #[cfg(feature = "logs")]
    "agent.logs.paths",
    #[cfg(feature = "logs")]
    "agent.logs.files.*",
    #[cfg(feature = "logs")]
    "agent.logs.journal",
    #[cfg(feature = "logs")]
    "agent.logs.kmsg",
    #[cfg(feature = "logs")]
    "agent.logs.syslog",
    #[cfg(feature = "logs")]
    "agent.logs.socket",
];

/// From this interval on, a tick waits for the collectors on other threads.
const SELDOM_TICKS_MS: u64 = 5000;
const SELDOM_TICK_WAIT: Duration = Duration::from_millis(250);

#[cfg(test)]
mod tests {
    use super::*;

    fn config(args: &[&str]) -> Result<AgentConfig, String> {
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        let settings =
            Settings::from_sources(KEYS, None, &|_| None, &args).map_err(|e| e.to_string())?;
        AgentConfig::new(&settings, &|name| (name == "HOME").then(|| "/home/me".to_owned()))
            .map_err(|error| error.to_string())
    }

    #[test]
    fn defaults_and_bounds() {
        let plain = config(&[]).unwrap();
        assert_eq!((plain.interval_ms, plain.ring_slots, plain.once), (1000, 256, false));
        assert_eq!((plain.broker, plain.listen, &*plain.job), (None, None, "node"));
        let spool = config(&[]).unwrap().spool().unwrap();
        assert_eq!((spool.disk_bytes_max, spool.memory_bytes_max), (64 << 20, 4 << 20));
        assert_eq!(config(&["--spool-size", "0"]).unwrap().spool(), None);
        let set = config(&["--labels", "b=2, a=1", "--broker", "[::1]:7801", "--once"]).unwrap();
        assert_eq!(set.labels, Labels::of(&[("a", "1"), ("b", "2")]));
        assert_eq!((set.broker.as_deref(), set.once), (Some("[::1]:7801"), true));
        let set =
            config(&["--collector.ksmd", "--no-collector.arp", "--interval.os", "2h"]).unwrap();
        assert_eq!(
            (set.choice.enable, set.choice.disable),
            (vec!["ksmd".into()], vec!["arp".into()])
        );
        assert_eq!(set.choice.intervals, [("os".to_owned(), 7_200_000)]);
    }

    #[test]
    fn wrong_values_say_what_is_wanted() {
        for (args, wanted) in [
            (
                ["--interval", "50ms"],
                "--interval: `agent.interval` is \"50ms\": expected 100ms to 5m",
            ),
            (["--broker", "x"], "expected host:port"),
            (["--broker", ":1"], "expected host:port"),
            (["--announce", "eth0"], "expected an IPv4 address"),
            (["--listen", "7802"], "expected address:port"),
            (["--labels", "job=x"], "not job, instance"),
            (["--labels", "a=1,a=2"], "duplicate name"),
            (["--ring-slots", "100"], "power of two"),
            (["--instance", &"x".repeat(4097)], "longer than 4096 bytes"),
            (["--spool-size", "1KiB"], "expected 0, or 1MiB to 64GiB"),
            (["--spool-memory", "0"], "expected 64KiB to 1GiB"),
            (["--interva", "1s"], "did you mean `interval`?"),
            (
                ["--interval.netclas", "1m"],
                "unknown collector \"netclas\"; did you mean \"netclass\"?",
            ),
            (["--interval.netclass", "1"], "expected a number with a unit (ms, s, m, h, d, w, y)"),
            (["--collector.ksmd", "--no-collector.ksmd"], "\"ksmd\" is also enabled"),
            (["--collectr.ksmd", "--once"], "unknown setting `collectr.ksmd`"),
            (["--interval.uname", "1m"], "uname has no separate interval"),
            (["--collector.xyzzy", "--once"], "unknown collector \"xyzzy\""),
        ] {
            let error = config(&args).unwrap_err();
            assert!(error.contains(wanted), "{error}");
        }
    }

    #[test]
    fn the_token_is_not_printed() {
        let printed = format!("{:?}", config(&["--broker=h:1", "--token=hunter2"]).unwrap());
        assert!(printed.contains("h:1"), "{printed}");
        assert!(!printed.contains("hunter2"));
    }

    /// `--collector.xfs=false` disables the collector.
    #[test]
    fn the_value_of_a_collector_flag_is_not_ignored() {
        assert_eq!(config(&["--collector.xfs=false"]).unwrap().choice.disable, ["xfs"]);
        assert_eq!(config(&["--no-collector.xfs=0"]).unwrap().choice.enable, ["xfs"]);
        assert!(config(&["--collector.xfs=x"]).unwrap_err().contains("true or false"));
        assert_eq!(config(&["--collector.xfs=true"]).unwrap().choice.enable, ["xfs"]);
    }

    /// The line is that of the wrong target, which need not be the last.
    #[cfg(feature = "inputs")]
    #[test]
    fn an_error_in_a_table_names_its_line() {
        for (table, good, bad) in [
            ("scrape", ["a = 'http://a'", "z = 'http://z'"], "Web-1 = 'http://w'"),
            ("scrape", ["a = 'http://a'", "z = 'http://z'"], "m = 'http://w interval=1'"),
            ("exec", ["a = '/a'", "z = ['/z', 'x,y']"], "m = 'ls'"),
            ("intervals", ["arp = '1m'", "zfs = '1m'"], "os = 'often'"),
            ("labels", ["a = 'x,y'", "z = 'z'"], "job = 'j'"),
        ] {
            let text = &format!("[agent.{table}]\n{}\n{bad}\n{}", good[0], good[1]);
            let file = Some(strobe_wire::settings::SettingsFile { path: "f", text });
            let settings = Settings::from_sources(KEYS, file, &|_| None, &[]).unwrap();
            let error = AgentConfig::new(&settings, &|_| Some("/".to_owned())).unwrap_err();
            assert!(error.to_string().starts_with("f, line 3: "), "{error}");
        }
    }
}
