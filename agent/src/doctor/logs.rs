//! Checks that the configured log files and the journal can be read, and that the host's pipelines are valid.

use super::DoctorFinding;
use crate::config::AgentConfig;
use crate::logs::config::LogsConfig;
use crate::logs::files::access::{check_access, check_journal_access, check_state};
use crate::logs::kmsg::{self, config::KmsgConfig};
use crate::logs::pipelines::config::open_files;
use strobe_log_pipeline::deploy::parse_pipeline_file;
use strobe_wire::text_file::WatchedText;

pub(super) fn check(config: &AgentConfig) -> Vec<DoctorFinding> {
    let mut findings = Vec::new();
    let Some(logs) = LogsConfig::of(config).ok().filter(|logs| !logs.is_empty()) else {
        return findings;
    };
    if !logs.files.is_empty() {
        findings.extend(check_access(&logs.files));
    }
    if let Some(journal) = &logs.journal {
        findings.extend(check_journal_access(&journal.directories));
    }
    findings.extend(logs.kmsg.as_ref().map(check_kmsg));
    findings.extend(check_state(&config.dir));
    findings.extend(open_files(&config.settings).iter().map(check_pipelines));
    findings
}

fn check_kmsg(config: &KmsgConfig) -> DoctorFinding {
    let finding = |found: &str| DoctorFinding::new("logs", "kmsg", found);
    match kmsg::open(config) {
        _ if config.is_in_journal() => finding("not read, because the journal has its messages"),
        Ok(_) => finding("readable"),
        Err(why) => finding("not readable").bad(why.to_string()),
    }
}

fn check_pipelines(file: &WatchedText) -> DoctorFinding {
    let name = file.path().display().to_string();
    match parse_pipeline_file(file) {
        Ok(set) => DoctorFinding::new("logs", name, format!("pipelines: {}", set.len())),
        Err(why) => DoctorFinding::new("logs", name, why.to_string())
            .bad("correct the file; the agent does not start with it"),
    }
}
