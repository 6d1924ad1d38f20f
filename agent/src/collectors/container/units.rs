//! Counts the starts of systemd units that run a new container each time, as quadlets do.
//!
//! systemd makes a unit's control group anew at each start, which inotify reports even if the container fails at once.
//! The container's own group shows a start too, but only if a reading finds it. Either may miss some, so the larger
//! of the two counts is taken.

use super::finder::GUESTS_MAX;
use super::host_files::{HostFiles, owner_of};
use crate::kernel::sysfs::list_names;
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};

/// The units that have run a container lately, by the path of their control group.
#[derive(Debug, Default)]
pub(super) struct ContainerUnits {
    units: HashMap<String, UnitStarts>,
}

#[derive(Debug, Default)]
struct UnitStarts {
    of_unit: u64,
    of_container: u64,
    last_id: String,
    /// Set at the first restart, so that the series keeps its label.
    name: Option<String>,
}

/// What has shown that a unit has started.
#[derive(Clone, Copy, Debug)]
pub(super) enum UnitEvidence<'a> {
    /// Its control group is new.
    Group,
    /// This container is below it. The name is `None` if Podman's files do not give it.
    Container { id: &'a str, name: Option<&'a str> },
}

/// What a unit's file says.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum UnitKind {
    /// It keeps a container running, which has this name if the file sets one.
    Container(Option<String>),
    Other,
}

/// Returns the unit directly above a container's control group, as with `--cgroups=split`.
pub(super) fn unit_above(group: &str) -> Option<&str> {
    let (parent, name) = group.rsplit_once('/')?;
    (parent.ends_with(".service") && name.starts_with("libpod-payload-")).then_some(parent)
}

impl ContainerUnits {
    /// Notes a sign of a start of the unit with the control group `group`. Returns its container's name if that is a
    /// restart, and has not been counted.
    pub(super) fn note_start(
        &mut self,
        host: HostFiles<'_>,
        group: &str,
        evidence: UnitEvidence<'_>,
    ) -> Option<&str> {
        let unit = group.rsplit('/').next()?;
        let directories = unit_directories(host, group);
        let (file_name, found_name) = match (read_unit(&directories, unit), evidence) {
            (Some(UnitKind::Other), _) | (None, UnitEvidence::Group) => return None,
            (Some(UnitKind::Container(name)), UnitEvidence::Group) => (name, None),
            (Some(UnitKind::Container(name)), UnitEvidence::Container { name: found, .. }) => {
                (name, found)
            }
            // A user's unit file may be denied.
            (None, UnitEvidence::Container { name, .. }) => (None, name),
        };
        if GUESTS_MAX <= self.units.len() && !self.units.contains_key(group) {
            return None;
        }

        let starts = self.units.entry(group.to_owned()).or_default();
        if !starts.add(evidence) || has_timer(&directories, unit) {
            return None;
        }
        let name = file_name.or_else(|| found_name.map(str::to_owned));
        let name = name.unwrap_or_else(|| unit.trim_end_matches(".service").to_owned());
        Some(starts.name.get_or_insert(name))
    }

    pub(super) fn contains(&self, group: &str) -> bool {
        self.units.contains_key(group)
    }

    /// Keeps the units for whose group `is_remembered` holds.
    pub(super) fn retain(&mut self, mut is_remembered: impl FnMut(&str) -> bool) {
        self.units.retain(|group, _| is_remembered(group));
    }
}

impl UnitStarts {
    /// Returns whether this is a start after the first that the other kind of evidence has not shown.
    fn add(&mut self, evidence: UnitEvidence<'_>) -> bool {
        let before = self.of_unit.max(self.of_container);
        match evidence {
            UnitEvidence::Group => self.of_unit += 1,
            UnitEvidence::Container { id, .. } if id == self.last_id => {}
            UnitEvidence::Container { id, .. } => {
                id.clone_into(&mut self.last_id);
                self.of_container += 1;
                self.of_unit = self.of_unit.max(1);
            }
        }
        0 < before && before < self.of_unit.max(self.of_container)
    }
}

fn unit_directories(host: HostFiles<'_>, group: &str) -> Vec<PathBuf> {
    let user = owner_of(group).filter(|_| group.contains(".service/")).map(|uid| host.user(uid));
    let directories = if user.is_some() { &USER_UNITS[..] } else { &SYSTEM_UNITS };
    directories.iter().filter_map(|path| host.expand(path, user.as_ref())).collect()
}

fn read_unit(directories: &[PathBuf], unit: &str) -> Option<UnitKind> {
    let template = unit.split_once('@').map(|(prefix, _)| format!("{prefix}@.service"));
    let names = [unit].into_iter().chain(template.as_deref());
    let paths =
        names.flat_map(|name| directories.iter().map(move |directory| directory.join(name)));
    let mut text =
        paths.clone().map(|path| HostFiles::read_text(&path)).find(|text| !text.is_empty())?;

    // Drop-ins apply in the order of their names, and of two with one name only the first.
    let mut drop_ins = BTreeMap::new();
    for directory in paths.map(|path| path.with_extension("service.d")) {
        for name in list_names(&directory)
            .into_iter()
            .filter(|name| name.rsplit('.').next() == Some("conf"))
        {
            drop_ins.entry(name.clone()).or_insert_with(|| directory.join(name));
        }
    }
    for path in drop_ins.values() {
        text.push('\n');
        text += &HostFiles::read_text(path);
    }
    Some(parse_unit(&text, unit))
}

/// Quadlet and `podman generate systemd` both set `PODMAN_SYSTEMD_UNIT`. A unit written by hand is known by its command
/// and its `Restart`. One that starts an existing container is left out, because that keeps its id and is counted by it.
pub(super) fn parse_unit(text: &str, unit: &str) -> UnitKind {
    let text = text.replace("\\\n", " ");
    let command = setting(&text, "ExecStart").unwrap_or("");
    let words = || command.split_whitespace().map(|word| word.trim_matches(QUOTES));

    let is_hand_written =
        starts_container(command) && setting(&text, "Restart").is_some_and(|when| when != "no");
    if !(text.contains("PODMAN_SYSTEMD_UNIT") || is_hand_written)
        || setting(&text, "Type") == Some("oneshot")
        || !words().any(|word| word == "run" || word == "play")
    {
        return UnitKind::Other;
    }

    // The specifiers are those of systemd.unit(5).
    let stem = unit.trim_end_matches(".service");
    let (prefix, instance) = stem.split_once('@').unwrap_or((stem, ""));
    let name = name_option(words().skip_while(|word| *word != "run").skip(1));

    // Units that take the name from a variable would all share one series.
    let name = name.map(|name| name.trim_matches(QUOTES)).filter(|name| !name.contains('$'));
    UnitKind::Container(name.map(|name| {
        name.replace("%N", stem).replace("%n", unit).replace("%p", prefix).replace("%i", instance)
    }))
}

/// Returns whether a command is a runtime's `run` or `play`. A shell or `env` may come before it.
fn starts_container(command: &str) -> bool {
    let words = command.split_whitespace().map(|word| word.trim_matches(QUOTES));
    let is_runtime =
        |word: &str| matches!(word.rsplit(['/', '-']).next(), Some("podman" | "docker"));
    let mut arguments = words.skip_while(|word| !is_runtime(word)).skip(1);
    while let Some(word) = arguments.next() {
        match word {
            "run" | "play" => return true,
            "container" | "kube" => {}
            _ if takes_value(word) => _ = arguments.next(),
            _ if word.starts_with('-') => {}
            _ => return false,
        }
    }
    false
}

/// Returns the value of `--name` among the arguments of `run` that come before the image.
fn name_option<'t>(arguments: impl Iterator<Item = &'t str>) -> Option<&'t str> {
    let mut arguments = arguments.peekable();
    while let Some(word) = arguments.next() {
        match word.strip_prefix("--name") {
            Some("") => return arguments.next(),
            Some(rest) if rest.starts_with('=') => return rest.get(1..),
            _ if takes_value(word) => _ = arguments.next_if(|next| !next.starts_with('-')),
            _ if word.starts_with('-') => {}
            _ => return None,
        }
    }
    None
}

/// Returns whether a word is an option whose value may be the next word.
fn takes_value(word: &str) -> bool {
    word.starts_with('-') && !word.contains('=') && !SWITCHES.contains(&word)
}

/// The starts of a unit that a timer triggers are a job's, and no restarts.
fn has_timer(directories: &[PathBuf], unit: &str) -> bool {
    let stem = unit.trim_end_matches(".service");
    let triggers = |directory: &Path, timer: &str| {
        let text = HostFiles::read_text(&directory.join(format!("{timer}.timer")));
        let is_same_name = timer == stem || timer.ends_with('@') && stem.starts_with(timer);
        setting(&text, "Unit").map_or(is_same_name, |triggered| triggered == unit)
    };
    directories.iter().any(|directory| {
        let files = list_names(directory);
        files
            .iter()
            .filter_map(|file| file.strip_suffix(".timer"))
            .any(|timer| triggers(directory, timer))
    })
}

/// Returns the last value of a setting in a unit file.
fn setting<'t>(text: &'t str, key: &str) -> Option<&'t str> {
    let mut settings = text.lines().filter_map(|line| line.split_once('='));
    settings.rfind(|(found, _)| found.trim() == key).map(|(_, value)| value.trim())
}

const QUOTES: [char; 2] = ['"', '\''];
/// The usual options that take no value.
const SWITCHES: [&str; 9] =
    ["--rm", "--replace", "--init", "--privileged", "--detach", "-d", "-it", "--remote", "--debug"];
/// In systemd's order of precedence. Quadlet writes to `generator`.
const SYSTEM_UNITS: [&str; 5] = [
    "/run/systemd/transient",
    "/etc/systemd/system",
    "/run/systemd/system",
    "/run/systemd/generator",
    "/usr/lib/systemd/system",
];
const USER_UNITS: [&str; 5] = [
    "/run/user/$UID/systemd/transient",
    "$HOME/.config/systemd/user",
    "/etc/systemd/user",
    "/run/user/$UID/systemd/generator",
    "/usr/lib/systemd/user",
];
