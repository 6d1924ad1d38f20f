//! The doctor's checks of log files: what the globs select, what is denied, and which group would grant access.

use super::checkpoint::{CheckpointContent, FILE_NAME};
use super::file_system::{FileSystem, is_absent};
use super::mounts::read_mounts;
use super::selection::GlobList;
use crate::doctor::DoctorFinding;
use crate::logs::config::FilesConfig;
use nix::unistd::{Gid, Group, Uid, User, geteuid};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The paths that cannot be read, by what would help.
#[derive(Debug, Default)]
struct AccessFailures(BTreeMap<AccessAdvice, BTreeSet<PathBuf>>);

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct AccessAdvice {
    problem: String,
    remedy: String,
}

/// Tries to open every selected file.
pub(crate) fn check_access(config: &FilesConfig) -> Vec<DoctorFinding> {
    let mut fs = FileSystem::default();
    fs.set_mounts(read_mounts());
    let globs = GlobList::new(config.clone());
    let selection = globs.search(&mut fs, &mut |_, _| {});
    let mut failures = AccessFailures::default();
    for failure in &selection.failures {
        failures.add(&mut fs, &failure.path, &failure.error);
    }

    let mut counts = BTreeMap::<_, usize>::new();
    for (directory, plan) in selection.directories.iter().filter(|(_, plan)| plan.has_files) {
        let listed =
            fs.list(directory).map(|entries| entries.into_iter().map(|entry| entry.name).collect());
        for name in listed.unwrap_or_else(|_| plan.literal_names(&globs)) {
            let path = directory.join(name);
            let Some(selected) = selection.select(&globs, &path) else { continue };
            match fs.stat(&path).and_then(|stat| fs.open(&path, stat.inode)) {
                Ok(_) => *counts.entry(selected.glob).or_default() += 1,
                Err(error) => failures.add(&mut fs, &path, &error),
            }
        }
    }

    let mut findings = Vec::new();
    for &index in globs.indexes().iter().take(GLOBS_SHOWN_MAX) {
        let count = counts.get(&index).copied().unwrap_or(0);
        let finding =
            DoctorFinding::new("logs", &globs.glob(index).text, format!("readable files: {count}"));
        findings.push(match count {
            0 => finding.less(
                "check the glob and the excludes; a directory needs /*.log, and a file belongs to the first glob that matches it",
            ),
            _ => finding,
        });
    }
    findings.extend(failures.into_findings());
    findings
}

/// Tries to open the files in the journal's directories and their subdirectories.
pub(crate) fn check_journal_access(directories: &[PathBuf]) -> Vec<DoctorFinding> {
    let mut fs = FileSystem::default();
    fs.set_mounts(read_mounts());
    let mut failures = AccessFailures::default();
    let mut count = 0;
    let mut pending: Vec<PathBuf> =
        directories.iter().filter_map(|path| fs.resolve(Path::new("/"), path).ok()).collect();
    let roots = pending.clone();
    while let Some(directory) = pending.pop() {
        let entries =
            fs.list(&directory).inspect_err(|error| failures.add(&mut fs, &directory, error));
        for entry in entries.unwrap_or_default() {
            let path = directory.join(&entry.name);
            if entry.file_type.is_dir() && roots.contains(&directory) {
                pending.push(path);
            } else if path.extension().is_some_and(|extension| extension == "journal") {
                match fs.stat(&path).and_then(|stat| fs.open(&path, stat.inode)) {
                    Ok(_) => count += 1,
                    Err(error) => failures.add(&mut fs, &path, &error),
                }
            }
        }
    }

    let finding = DoctorFinding::new("logs", "journal", format!("readable files: {count}"));
    let finding = if count == 0 {
        finding.less("check that journald runs and stores its journal")
    } else {
        finding
    };
    [finding].into_iter().chain(failures.into_findings()).collect()
}

/// Checks the checkpoint, and whether the doctor sees what the agent does.
pub(crate) fn check_state(state_dir: &Path) -> Vec<DoctorFinding> {
    let mut findings = Vec::new();
    let dir = state_dir.join("logs");
    let path = dir.join(FILE_NAME);
    let copy = path.with_extension("damaged");
    if copy.exists() || CheckpointContent::read(&dir).is_ok_and(|content| content.is_damaged) {
        let found = "it is or was damaged, so some lines may have been sent twice";
        let advice = format!(
            "check the disk; the agent writes a new file, and {} can then be deleted",
            copy.display()
        );
        findings.push(DoctorFinding::new("logs", path.display().to_string(), found).less(advice));
    }

    let owner = FileSystem::default().stat(state_dir).map(|stat| Uid::from_raw(stat.owner));
    if let Some(user) = owner.ok().filter(|&owner| owner != geteuid()).map(user_name) {
        let found = format!("checked as {}, but the agent runs as {user}", user_name(geteuid()));
        findings.push(
            DoctorFinding::new("logs", "access", found)
                .less(format!("run the doctor with `sudo -u {user}`")),
        );
    }
    findings
}

impl AccessFailures {
    fn add(&mut self, fs: &mut FileSystem, path: &Path, error: &io::Error) {
        let remedy = match error.kind() {
            _ if is_absent(error) => return,
            ErrorKind::PermissionDenied => remedy_for_denial(fs, path),
            _ => "check the path and its file system; the agent keeps trying".to_owned(),
        };
        self.0
            .entry(AccessAdvice { problem: error.to_string(), remedy })
            .or_default()
            .insert(path.to_owned());
    }

    fn into_findings(self) -> impl Iterator<Item = DoctorFinding> {
        self.0.into_iter().filter_map(|(AccessAdvice { problem, remedy }, paths)| {
            let mut others: Vec<_> = paths
                .iter()
                .skip(1)
                .take(PATHS_SHOWN_MAX)
                .map(|path| path.display().to_string())
                .collect();
            if paths.len() > others.len() + 1 {
                others.push(format!("and {} more", paths.len() - others.len() - 1));
            }
            let found = if others.is_empty() {
                problem
            } else {
                format!("{problem}; also {}", others.join(", "))
            };
            Some(
                DoctorFinding::new("logs", paths.first()?.display().to_string(), found)
                    .less(remedy),
            )
        })
    }
}

pub(super) fn remedy_for_denial(fs: &mut FileSystem, path: &Path) -> String {
    // If the path cannot even be examined, a directory above it is closed.
    let stat = path.ancestors().find_map(|path| fs.stat(path).ok());
    let group = stat.filter(|stat| {
        let needed = if stat.file_type.is_dir() { 0o050 } else { 0o040 };
        stat.mode & needed == needed && stat.group != 0
    });
    let Some(gid) = group.map(|stat| Gid::from_raw(stat.group)) else {
        return "no group but root's may read it; grant access with setfacl, or give the service \
                CAP_DAC_READ_SEARCH (docs/logs/collecting.md)"
            .to_owned();
    };

    let group =
        Group::from_gid(gid).ok().flatten().map_or_else(|| gid.to_string(), |group| group.name);
    let user = user_name(geteuid());
    format!(
        "join the group {group}: `usermod -aG {group} {user}`, or SupplementaryGroups={group} in the service \
         (which a doctor in a shell does not see); then restart the agent"
    )
}

fn user_name(uid: Uid) -> String {
    User::from_uid(uid).ok().flatten().map_or_else(|| uid.to_string(), |user| user.name)
}

const GLOBS_SHOWN_MAX: usize = 100;
const PATHS_SHOWN_MAX: usize = 10;
