//! Tells by its control group which service a process belongs to: a container, a unit, or else those of its name.

use crate::collectors::common::{FileRoots, Guest};
use crate::collectors::container::names::NameLookup;
use crate::container_names::short_id;

/// What the processes of one service have in common.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct ServiceOwner {
    pub(super) name: String,
    /// A unit of the host's systemd, with its suffix.
    pub(super) unit: Option<String>,
    pub(super) container: Option<String>,
    /// The control group that has all of its processes and no others, without the leading slash.
    pub(super) cgroup: Option<String>,
}

impl ServiceOwner {
    /// `own_cgroup` is the agent's. Whatever else runs there was started by hand, and has only its name.
    pub(super) fn of(process: &str, cgroup: &str, own_cgroup: &str, roots: &FileRoots) -> Self {
        let by_name = Self { name: plain_name(process), ..Self::default() };
        if cgroup == own_cgroup {
            return by_name;
        }

        let mut owner = by_name;
        let mut system = String::new();
        for end in cgroup.match_indices('/').map(|(at, _)| at).chain([cgroup.len()]) {
            let path = cgroup.get(..end).unwrap_or_default();
            let last = path.rsplit('/').next().unwrap_or_default();
            match Guest::of(path) {
                Some(guest @ Guest::Container(..)) => {
                    return Self::of_container(process, path, &guest, roots);
                }
                Some(Guest::System(name)) => {
                    system = format!("{name}/");
                    owner = Self { name: plain_name(&format!("{system}{process}")), ..owner };
                }
                _ if let Some(name) = service_name(last) => {
                    owner = Self {
                        name: plain_name(&format!("{system}{name}")),
                        unit: path.starts_with("system.slice/").then(|| last.to_owned()),
                        container: None,
                        cgroup: Some(path.to_owned()),
                    };
                }
                _ => {}
            }
        }
        owner
    }

    /// Returns whether root has set it up, so that no local user has chosen its network.
    pub(super) fn is_system_container(&self) -> bool {
        self.container.is_some()
            && self.cgroup.as_ref().is_some_and(|path| !path.starts_with("user.slice"))
    }

    fn of_container(process: &str, path: &str, guest: &Guest, roots: &FileRoots) -> Self {
        let found = NameLookup::new(roots).find(path, guest);
        let names = found.names;
        let id = if let Guest::Container(_, id) = guest { short_id(id) } else { "" };

        let is_named = found.source.is_found();
        let name = match (names.pod.is_empty(), is_named) {
            (false, _) => format!("{}/{}", names.pod, names.container),
            (true, true) => names.name.clone(),
            (true, false) => format!("{process}-{id}"),
        };
        Self {
            name: plain_name(&name),
            unit: None,
            container: Some(plain_name(if is_named { &names.name } else { id })),
            cgroup: Some(path.to_owned()),
        }
    }
}

/// Returns the path in `/proc/PID/cgroup` that systemd or a runtime has chosen, without the leading slash.
pub(super) fn parse_cgroup(text: &str) -> &str {
    let path_of = |controller: &str| {
        let paths = text.lines().filter_map(|line| line.split_once(':')?.1.split_once(":/"));
        let mut of_controller =
            paths.filter(|(name, path)| *name == controller && !path.is_empty());
        of_controller.next().map(|(_, path)| path)
    };
    ["", "name=systemd", "pids"].into_iter().find_map(path_of).unwrap_or_default()
}

/// Returns a unit's name without its suffix, unless the unit only starts unrelated programs.
fn service_name(unit: &str) -> Option<&str> {
    let name = unit.strip_suffix(".service")?;
    let is_launcher = LAUNCHERS.contains(&name.split('@').next()?)
        || LAUNCHER_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    (!is_launcher).then_some(name)
}

pub(super) fn plain_name(name: &str) -> String {
    let name = name.replace("\\x2d", "-");
    let plain = |character| if is_name_character(character) { character } else { '_' };
    let name: String = name.chars().take(NAME_BYTES_MAX).map(plain).collect();
    if name.is_empty() { "_".to_owned() } else { name }
}

/// These need no quoting in a shell, so a name can stand in a command.
pub(super) fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "_-.:@/".contains(character)
}

pub(super) const NAME_BYTES_MAX: usize = 100;
const LAUNCHERS: [&str; 12] = [
    "atd",
    "cloud-final",
    "cron",
    "crond",
    "getty",
    "rc-local",
    "serial-getty",
    "ssh",
    "sshd",
    "supervisor",
    "supervisord",
    "user",
];
const LAUNCHER_PREFIXES: [&str; 4] = ["actions.runner.", "app-", "gnome-terminal", "run-"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_belongs_to_its_container_its_unit_or_its_name() {
        let id = "0123456789ab".repeat(5) + "cdef";
        let roots = FileRoots { rootfs: "/nonexistent".into(), ..FileRoots::default() };
        for (file, name, unit) in [
            ("0::/system.slice/nginx.service", "nginx", Some("nginx.service")),
            (
                "0::/system.slice/system-postgresql.slice/postgresql@15-main.service",
                "postgresql@15-main",
                Some("postgresql@15-main.service"),
            ),
            ("3:name=systemd:/system.slice/a.service\n0::/", "a", Some("a.service")),
            ("0::/system.slice/cron.service", "my_app", None),
            ("0::/system.slice/own.service", "my_app", None),
            ("0::/user.slice/user-7.slice/session-3.scope", "my_app", None),
            ("0::/user.slice/user-7.slice/user@7.service/app.slice/bot.service", "bot", None),
            ("0::/lxc.payload.web/system.slice/nginx.service", "web/nginx", None),
            (&format!("0::/system.slice/docker-{id}.scope"), "my_app-0123456789ab", None),
        ] {
            let owner =
                ServiceOwner::of("my app", parse_cgroup(file), "system.slice/own.service", &roots);
            assert_eq!((owner.name.as_str(), owner.unit.as_deref()), (name, unit), "{file}");
        }
    }
}
