//! Lists the checks of all machines and sites with their latest results.

use super::check_labels::{CheckKey, CheckLabels, checks_of, labels_of_host};
use super::checks::{DOWN, JOB, ONLY_REDIRECT, REASON};
use super::jobs::{JobStates, JobVerdict, UNWATCHED};
use super::machine_service::{MachineService, parse_checks};
use super::probes::{CertificateLife, EXPIRY, REFUSED, SITE_EXPIRY, SITE_LIFETIME, STRIKES};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::time::whole_ms;
use strobe_broker_base::settings::check_spec::AnyCheck;
use strobe_broker_base::settings::host_checks::checks_for_all;
use strobe_cluster::kinds::targets;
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
    /// `unknown` has no result in the last 5 minutes, or is a job before its first run. `paused` includes the checks of a retired machine.
    #[schemars(extend("enum" = ["unknown", "up", "failing", "down", "paused"]))]
    state: &'static str,
    /// Why the last attempt has failed, or what it has left unchecked.
    reason: Option<String>,
    /// How long the last attempt took.
    duration_s: Option<f64>,
    /// When the certificate that needs renewal first expires, as a Unix time.
    certificate_expires_s: Option<i64>,
    /// When its alert begins.
    certificate_warns_s: Option<i64>,
    /// The host that has it, which may be one after a redirect.
    certificate_site: Option<String>,
    /// The SHA-256 of a refused certificate, for the option `pin`.
    offered_pin: Option<String>,
    /// Those of its host's agent, and its own.
    labels: CheckLabels,
    /// Whether `checks/pause` has stopped it.
    is_paused: bool,
    /// Set if it is a job.
    job: Option<ListedJob>,
}

#[derive(Serialize, JsonSchema)]
struct ListedJob {
    /// When its last run ended.
    last_run_ms: Option<i64>,
    /// When a run started that has not ended.
    running_since_ms: Option<i64>,
    /// When the awaited run is due, without the grace.
    due_ms: Option<i64>,
}

/// A check that the requester may see.
pub(super) struct VisibleCheck {
    check: AnyCheck,
    labels: CheckLabels,
    is_for_all: bool,
    is_retired: bool,
}

/// The values of a check's series, by metric.
#[derive(Default)]
struct LatestResult {
    values: BTreeMap<String, f64>,
    /// Those that each host on the way has.
    of_sites: BTreeMap<String, BTreeMap<String, f64>>,
    refused_certificate: Option<String>,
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
        let checks = self.visible_checks(scope)?;
        if checks.is_empty() {
            return Ok(Vec::new());
        }
        let mut results = self.latest_results(caller)?;
        let jobs = self.plane.read(JobStates::of)?;

        let rows = checks.into_iter().map(|(key, visible)| {
            let mut verdict = visible.check.job().map(|job| jobs.judge(&key, job));
            let is_stopped = visible.is_retired || visible.check.is_paused;
            let result = results.remove(&key).unwrap_or_default();

            // The agreed state cannot say that it is out of date.
            if let Some(verdict) = &mut verdict
                && result.reason.as_ref().is_some_and(|reason| reason.starts_with(UNWATCHED))
            {
                verdict.is_down = true;
                verdict.reason.clone_from(&result.reason);
            }
            let row = verdict.into_iter().fold(row(key, visible, result), with_verdict);
            if is_stopped { ListedCheck { state: "paused", reason: None, ..row } } else { row }
        });
        Ok(rows.collect())
    }

    pub(super) fn visible_checks(
        &self,
        scope: &LabelScope,
    ) -> Result<BTreeMap<CheckKey, VisibleCheck>, ServiceError> {
        let mut all = self.plane.read(targets::targets)?;
        all.retain(|target| !(target.is_removed() && target.retired_ms != 0));
        let for_all = checks_for_all(&self.config.settings).unwrap_or_default();

        // Whoever may see a host may see its checks, as in the list of machines.
        let hosts = if all.is_empty() { Vec::new() } else { self.hosts.fleet() };
        let visible = hosts.iter().filter(|host| scope.allows_host(&host.info.hello));
        let visible_hosts: BTreeSet<&str> = visible.map(|host| host.instance()).collect();
        let agents =
            BTreeMap::from_iter(hosts.iter().map(|host| (host.instance(), &host.info.hello)));

        let mut checks = BTreeMap::new();
        for target in &all {
            let own = parse_checks(target);
            for (label, check) in checks_of(target, &for_all) {
                let mut labels = agents
                    .get(target.name.as_str())
                    .map(|host| labels_of_host(host))
                    .unwrap_or_default();
                labels.extend(check.labels.clone());
                let is_visible = visible_hosts.contains(target.name.as_str())
                    || scope.allows(|name| match name {
                        "instance" => Some(target.name.as_str()),
                        "job" => Some(JOB),
                        "check" => Some(label.as_str()),
                        _ => labels.get(name).map(String::as_str),
                    });
                if is_visible {
                    let (is_for_all, is_retired) = (!own.contains(&check), target.retired_ms != 0);
                    checks.insert(
                        [target.name.clone(), label],
                        VisibleCheck { check, labels, is_for_all, is_retired },
                    );
                }
            }
        }
        Ok(checks)
    }

    /// Returns the labels of a check's host, and its own.
    pub(super) fn labels_of_check(&self, key: &CheckKey) -> Result<CheckLabels, ServiceError> {
        let mut checks = self.visible_checks(&LabelScope::default())?;
        Ok(checks.remove(key).map(|check| check.labels).unwrap_or_default())
    }

    /// Only the leader runs checks, but any broker can query the series that they write.
    fn latest_results(
        &self,
        caller: &CallerHandle,
    ) -> Result<BTreeMap<CheckKey, LatestResult>, ServiceError> {
        let metrics =
            [STRIKES, DOWN, DURATION, EXPIRY, SITE_EXPIRY, SITE_LIFETIME, REFUSED].join("|");
        let query = format!(
            r#"{{job="{JOB}", __name__=~"{metrics}"}} or timestamp({REASON}{{job="{JOB}"}})"#
        );
        let output = self.queries.instant(&query, caller).map_err(|why| {
            ServiceError::unavailable(format!("cannot read the results of the checks: {why}"))
        })?;

        let mut results: BTreeMap<_, LatestResult> = BTreeMap::new();
        let QueryOutput::Vector(series) = output else { return Ok(results) };
        for (labels, sample) in &series {
            let label = |name| labels.value(name).to_owned();
            let result = results.entry(["instance", "check"].map(label)).or_default();
            match labels.value(NAME) {
                // Just after a change of leader there may be two reasons.
                "" if sample.value <= result.reason_s => {}
                "" => (result.reason, result.reason_s) = (Some(label("reason")), sample.value),
                REFUSED => result.refused_certificate = Some(label("sha256")),
                SITE_EXPIRY | SITE_LIFETIME => drop(
                    result
                        .of_sites
                        .entry(label("endpoint"))
                        .or_default()
                        .insert(label(NAME), sample.value),
                ),
                _ => drop(result.values.insert(label(NAME), sample.value)),
            }
        }
        Ok(results)
    }
}

fn row([instance, check]: CheckKey, visible: VisibleCheck, result: LatestResult) -> ListedCheck {
    let value = |metric: &str| result.values.get(metric).copied();

    // A new leader counts its strikes from 0, while the verdict of the last one stands.
    let state = match value(STRIKES) {
        None => "unknown",
        Some(_) if value(DOWN) == Some(1.0) => "down",
        Some(0.0) => "up",
        Some(_) => "failing",
    };

    let whole_s = |seconds: f64| whole_ms(seconds * 1000.0).map(|ms| ms / 1000);
    let certificates = result.of_sites.into_iter().filter_map(|(site, values)| {
        let end_s = whole_s(*values.get(SITE_EXPIRY)?)?;
        Some((
            site,
            CertificateLife { start_s: end_s - whole_s(*values.get(SITE_LIFETIME)?)?, end_s },
        ))
    });
    let (certificate_site, life) = certificates.min_by_key(|(_, life)| life.warns_s()).unzip();
    ListedCheck {
        instance,
        check,
        options: visible.check.options(),
        is_for_all: visible.is_for_all,
        state,
        duration_s: value(DURATION),
        // A leader of version 0.1.1 writes only the latter.
        certificate_expires_s: life.map(|life| life.end_s).or_else(|| whole_s(value(EXPIRY)?)),
        certificate_warns_s: life.map(CertificateLife::warns_s),
        certificate_site,
        offered_pin: result.refused_certificate.filter(|_| state != "up"),
        reason: result.reason.filter(|reason| state != "up" || reason.starts_with(ONLY_REDIRECT)),
        labels: visible.labels,
        is_paused: visible.check.is_paused,
        job: None,
    }
}

fn with_verdict(row: ListedCheck, verdict: JobVerdict) -> ListedCheck {
    let known = |ms: i64| (ms != 0).then_some(ms);
    ListedCheck {
        state: match verdict.is_down {
            true => "down",
            false if verdict.is_waiting() => "unknown",
            false => "up",
        },
        duration_s: verdict.record.duration_ms.map(|ms| ms as f64 / 1000.0),
        job: Some(ListedJob {
            last_run_ms: known(verdict.record.ended_ms),
            running_since_ms: known(verdict.record.started_ms),
            due_ms: verdict.due_ms,
        }),
        reason: verdict.reason,
        ..row
    }
}

const DURATION: &str = "strobe_check_duration_seconds";
