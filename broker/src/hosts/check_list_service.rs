//! Lists the checks of all machines and sites with their latest results, and adds and removes single ones.
//!
//! A check of a name that is no machine is kept in a record that only holds checks, and that no list of machines shows.

use super::checks::{JOB, ONLY_REDIRECT};
use super::machine_service::{MachineService, parse_checks};
use super::probes::{DOWN, EXPIRY, REASON};
use crate::http::error::ServiceError;
use crate::http::time::whole_ms;
use crate::settings::check_spec::AnyCheck;
use crate::settings::host_checks::checks_for_all;
use crate::system::clock::wall_ms;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use strobe_cluster::kinds::targets::{self, CHECK, SITE_CHECKS, TargetRecord};
use strobe_promql::{CallerHandle, LabelScope, NAME, QueryOutput};

#[derive(Serialize, JsonSchema)]
pub(crate) struct ListedCheck {
    /// The name of the machine or site.
    instance: String,
    /// The check without its options.
    check: String,
    /// The options that are set, as `checks/add` takes them.
    options: BTreeMap<&'static str, String>,
    /// Whether it comes from the setting `broker.checks`, and so cannot be removed here.
    is_for_all: bool,
    /// `unknown` has no result in the last 5 minutes, and the machine of `paused` is retired.
    #[schemars(extend("enum" = ["unknown", "up", "failing", "down", "paused"]))]
    state: &'static str,
    /// Why the last attempt has failed, or what it has left unchecked.
    reason: Option<String>,
    /// How long the last attempt took.
    duration_s: Option<f64>,
    /// When the first certificate of the server's chain expires, as a Unix time.
    certificate_expires_s: Option<i64>,
}

/// The values of a check's series, by metric.
#[derive(Default)]
struct LatestResult {
    values: BTreeMap<String, f64>,
    reason: Option<String>,
    /// When `reason` was written.
    reason_s: f64,
}

impl MachineService {
    pub(super) fn list_checks(
        &self,
        caller: &CallerHandle,
        scope: &LabelScope,
    ) -> Result<Vec<ListedCheck>, ServiceError> {
        let mut all = self.plane.read(targets::targets)?;
        all.retain(|target| !(target.is_removed() && target.retired_ms != 0));
        if all.is_empty() {
            return Ok(Vec::new());
        }
        let mut results = self.latest_results(caller)?;
        let for_all = checks_for_all(&self.config.settings).unwrap_or_default();

        // Whoever may see a host may see its checks, as in the list of machines.
        let hosts = if scope.is_limited() { self.hosts.fleet() } else { Vec::new() };
        let visible = hosts.iter().filter(|host| scope.allows_host(&host.info.hello));
        let visible_hosts: BTreeSet<&str> = visible.map(|host| host.instance()).collect();

        let mut rows = Vec::new();
        for target in &all {
            let own = parse_checks(target);
            let checks = for_all.iter().filter(|_| !target.is_only_checks()).chain(&own);
            for (label, check) in BTreeMap::from_iter(checks.map(|check| (check.label(), check))) {
                let is_visible = visible_hosts.contains(target.name.as_str())
                    || scope.allows(|name| match name {
                        "instance" => Some(target.name.as_str()),
                        "job" => Some(JOB),
                        "check" => Some(label.as_str()),
                        _ => None,
                    });
                if is_visible {
                    let result = results.remove(&[target.name.clone(), label]).unwrap_or_default();
                    rows.push(ListedCheck {
                        is_for_all: !own.contains(check),
                        ..row(target, check, result)
                    });
                }
            }
        }
        Ok(rows)
    }

    /// Adds a check, or replaces its options. `replaced` is the label of another check that it takes the place of.
    pub(super) fn put_check(
        &self,
        name: &str,
        check: &AnyCheck,
        replaced: Option<&str>,
    ) -> Result<(), ServiceError> {
        self.gate.check(SITE_CHECKS)?;
        self.edit(name, |before| {
        // What is left of a removed host has to stay, so that the host stays hidden.
        let mut target = match before {
            Some(known) if known.is_only_checks() || !known.is_removed() => known,
            _ => TargetRecord {
                name: name.to_owned(),
                source: CHECK.to_owned(),
                first_ms: wall_ms(),
                removed_ms: before.map_or(0, |removed| removed.removed_ms),
                ..TargetRecord::default()
            },
        };

        if let Some(label) = replaced {
            remove_from(&mut target, label)?;
        }
        target.checks.retain(|text| label_of(text) != check.label());
        target.checks.push(check.to_string());
        if !target.fits() {
            return Err(ServiceError::invalid(format!(
                "{name} has too many checks: one name can have 32 checks and tags, of 4 KiB in total; use another name"
            )));
        }
Ok(Some(target))})
    }

    pub(super) fn remove_check(&self, name: &str, label: &str) -> Result<(), ServiceError> {
        self.edit(name, |before| {
            let blank = || TargetRecord { name: name.to_owned(), ..TargetRecord::default() };
            let mut target = before.unwrap_or_else(blank);
            remove_from(&mut target, label)?;

            let is_needless =
                target.is_only_checks() && target.checks.is_empty() && target.removed_ms == 0;
            Ok((!is_needless).then_some(target))
        })
    }

    /// Only the leader runs checks, but any broker can query the series that they write.
    fn latest_results(
        &self,
        caller: &CallerHandle,
    ) -> Result<BTreeMap<[String; 2], LatestResult>, ServiceError> {
        let query = format!(
            r#"{{job="{JOB}", __name__=~"{STRIKES}|{DOWN}|{DURATION}|{EXPIRY}"}} or timestamp({REASON}{{job="{JOB}"}})"#
        );
        let output = self.queries.instant(&query, caller).map_err(|why| {
            ServiceError::unavailable(format!("cannot read the results of the checks: {why}"))
        })?;

        let mut results: BTreeMap<_, LatestResult> = BTreeMap::new();
        let QueryOutput::Vector(series) = output else { return Ok(results) };
        for (labels, sample) in &series {
            let key = ["instance", "check"].map(|name| labels.value(name).to_owned());
            let result = results.entry(key).or_default();
            match labels.value("reason") {
                "" => drop(result.values.insert(labels.value(NAME).to_owned(), sample.value)),
                // The reason that a failed leader wrote last got no stale marker, so there may be two.
                reason if sample.value > result.reason_s => {
                    result.reason = Some(reason.to_owned());
                    result.reason_s = sample.value;
                }
                _ => {}
            }
        }
        Ok(results)
    }
}

fn row(target: &TargetRecord, check: &AnyCheck, result: LatestResult) -> ListedCheck {
    let value = |metric: &str| result.values.get(metric).copied();

    // A new leader counts its strikes from 0, while the verdict of the last one stands.
    let state = match value(STRIKES) {
        _ if target.retired_ms != 0 => "paused",
        None => "unknown",
        Some(0.0) => "up",
        Some(_) if value(DOWN) == Some(1.0) => "down",
        Some(_) => "failing",
    };
    ListedCheck {
        instance: target.name.clone(),
        check: check.label(),
        options: check
            .clone()
            .into_probe()
            .map(|probe| probe.options().collect())
            .unwrap_or_default(),
        is_for_all: false,
        state,
        duration_s: value(DURATION),
        certificate_expires_s: value(EXPIRY)
            .and_then(|end_s| whole_ms(end_s * 1000.0))
            .map(|ms| ms / 1000),
        reason: result.reason.filter(|reason| state != "up" || reason.starts_with(ONLY_REDIRECT)),
    }
}

/// Returns the label of a stored check.
fn label_of(text: &str) -> &str {
    text.split(' ').next().unwrap_or_default()
}

fn remove_from(target: &mut TargetRecord, label: &str) -> Result<(), ServiceError> {
    if !target.checks.iter().any(|text| label_of(text) == label) {
        let name = &target.name;
        return Err(ServiceError::not_found(format!(
            "{name} has no check {label} of its own; see `strobe checks`"
        )));
    }
    target.checks.retain(|text| label_of(text) != label);
    Ok(())
}

const STRIKES: &str = "strobe_check_strikes";
const DURATION: &str = "strobe_check_duration_seconds";
