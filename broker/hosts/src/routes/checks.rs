//! `strobe checks …` and the Checks page: lists and changes single checks. Also takes the reports of jobs.

use super::machines::{check_name, is_address_or_name, refuse_script};
use crate::HostServices;
use crate::check_labels::CheckKey;
use crate::check_list_service::ListedCheck;
use regex::Regex;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::LazyLock;
use strobe_broker_base::http::body::{Form, Json, PlainText};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::settings::check_spec::AnyCheck;
use strobe_broker_base::settings::job_spec::{JobSpec, TITLE_LABEL};
use strobe_broker_base::system::clock::wall_ms;
use strobe_cluster::kinds::job_runs::{JobChange, JobRecord};

#[derive(Deserialize, JsonSchema)]
pub(crate) struct CheckAddress {
    /// A URL, the name of a site or job, or a check of a machine, such as `https:443/health`, `tls:993`, `icmp` or `tcp:22`.
    check: String,
    /// A machine, a DNS name or an IP address. For a URL it is only a name, by default the URL's host.
    host: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct NewCheck {
    #[serde(flatten)]
    address: CheckAddress,
    /// The statuses that count as success, such as `200-299,401`. By default, 2xx.
    status: Option<String>,
    /// Text that the body must contain.
    text: Option<String>,
    /// How many redirects are followed: 0 to 10, the default.
    redirects: Option<String>,
    /// How long an attempt may take, such as `10s`. By default, `broker.check_timeout`.
    timeout: Option<String>,
    /// How often it runs, such as `5m`. By default, `broker.check_interval`.
    interval: Option<String>,
    /// The SHA-256 of a certificate to trust.
    pin: Option<String>,
    /// Labels for routing and label rights, such as `team=shop,env=prod`.
    labels: Option<String>,
    /// Makes it a job that should run this often, such as `1d`.
    every: Option<String>,
    /// Makes it a job that should run at these times, such as `30 2 * * *`, or as in systemd's `OnCalendar`, `Mon..Fri 02:30`.
    cron: Option<String>,
    /// The time zone of `cron`. By default, UTC.
    zone: Option<String>,
    /// How late a job may end. By default, `1h`.
    grace: Option<String>,
    /// Another check of the same host, which this one takes the place of.
    replaces: Option<String>,
}

pub(crate) fn list(
    call: &ServiceCall<'_, HostServices>,
) -> Result<Json<Vec<ListedCheck>>, ServiceError> {
    call.services.machines.list_checks(call.caller, call.scope()).map(Json)
}

pub(crate) fn add(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<NewCheck>,
) -> Result<PlainText, ServiceError> {
    refuse_two_urls(&form.address.check)?;
    let mut check = meant_check(call, &form.address.check)?;
    refuse_script(call, &check)?;
    for (name, value) in [
        ("status", &form.status),
        ("text", &form.text),
        ("redirects", &form.redirects),
        ("timeout", &form.timeout),
        ("interval", &form.interval),
        ("pin", &form.pin),
        ("labels", &form.labels),
        ("every", &form.every),
        ("cron", &form.cron),
        ("zone", &form.zone),
        ("grace", &form.grace),
    ] {
        if let Some(value) = value {
            check.set_option(name, value).map_err(ServiceError::invalid)?;
        }
    }
    if let Some(job) = check.job() {
        job.schedule.next_ms(wall_ms()).map_err(ServiceError::invalid)?;
    }

    // A name that is no machine yet has to lead somewhere by itself.
    let asked = host_of(form.address.host.as_deref(), &form.address.check, &check)?;
    let name = match call.services.machines.resolve_name(asked)? {
        Some(name) => name,
        None if check.own_name().is_some() || is_address_or_name(asked) => asked.to_owned(),
        None => {
            return Err(ServiceError::invalid(format!(
                "{asked:?} is neither a known machine, a DNS name nor an IP address"
            )));
        }
    };

    let title = check.job().and_then(|_| job_title(&form.address.check));
    let title = title.filter(|title| JobSpec::named(title).is_none());
    if let Some(title) = title.filter(|title| *title != name) {
        // A list of labels cannot have these characters, so they are percent-encoded.
        let title = title.replace('%', "%25").replace(',', "%2C").replace('"', "%22");
        let mut labels = check.labels.clone();
        labels.insert(TITLE_LABEL.to_owned(), title);
        let pairs = Vec::from_iter(labels.iter().map(|(name, value)| format!("{name}={value}")));
        check.set_option("labels", &pairs.join(",")).map_err(ServiceError::invalid)?;
    }

    let replaced = form.replaces.as_deref().map(parse).transpose()?.map(|old| old.label());
    if replaced.as_ref().is_some_and(|old| old.starts_with("job:") && *old != check.label()) {
        return Err(ServiceError::invalid(
            "a job cannot be renamed; add another, and remove this one",
        ));
    }
    let url = call.services.machines.put_check(&name, &check, replaced.as_deref())?;
    // The audit log keeps only the first line.
    let advice = url.map(|url| call.services.jobs.url_advice(&url)).unwrap_or_default();
    Ok(PlainText(format!("Saved the check {} of {name}.{advice}", check.label())))
}

pub(crate) fn remove(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<CheckAddress>,
) -> Result<PlainText, ServiceError> {
    let [name, label] = form.resolve(call)?;
    call.services.machines.remove_check(&name, &label)?;
    Ok(PlainText(format!("Removed the check {label} of {name}.")))
}

pub(crate) fn pause(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<CheckAddress>,
) -> Result<PlainText, ServiceError> {
    let [name, label] = form.resolve(call)?;
    call.services.machines.set_paused(&name, &label, true)?;
    Ok(PlainText(format!("Paused the check {label} of {name}.")))
}

pub(crate) fn resume(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<CheckAddress>,
) -> Result<PlainText, ServiceError> {
    let [name, label] = form.resolve(call)?;
    call.services.machines.set_paused(&name, &label, false)?;
    Ok(PlainText(format!("Resumed the check {label} of {name}.")))
}

pub(crate) fn replace_url(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<CheckAddress>,
) -> Result<PlainText, ServiceError> {
    let [name, label] = form.resolve(call)?;
    if !label.starts_with("job:") || !call.services.machines.has_check(&name, &label)? {
        return Err(ServiceError::not_found(format!(
            "{name} has no job {}; see `strobe checks`",
            form.check
        )));
    }
    let url =
        call.services.jobs.issue_url(JobRecord::named(&name, &label), JobChange::ReplaceHash)?;
    Ok(PlainText(format!(
        "Replaced the URL of {label} of {name}.{}",
        call.services.jobs.url_advice(&url)
    )))
}

pub(crate) fn ping(call: &ServiceCall<'_, HostServices>) -> Result<PlainText, ServiceError> {
    let (secret, suffix) = call.path_param.split_once('/').unwrap_or((call.path_param, ""));
    let labels_of = |key: &CheckKey| call.services.machines.labels_of_check(key);
    call.services.jobs.report(secret, suffix.trim_matches('/'), &call.request.body, labels_of)?;
    Ok(PlainText("OK".to_owned()))
}

impl CheckAddress {
    fn resolve(&self, call: &ServiceCall<'_, HostServices>) -> Result<CheckKey, ServiceError> {
        let resolved = self.resolve_as_typed(call);
        if let Ok([name, label]) = &resolved
            && call.services.machines.has_check(name, label)?
        {
            return resolved;
        }

        // A URL or a job's name does not tell under which host it is kept.
        let label = match (job_title(&self.check), &resolved) {
            (Some(title), _) => format!("job:{}", JobSpec::name_for(title)),
            (None, Ok([_, label])) if self.host.is_none() => label.clone(),
            (None, _) => return resolved,
        };
        match call.services.machines.owners_of_check(&label)?.first() {
            Some(owner) => Err(ServiceError::not_found(format!(
                "{label} is kept under the host {owner:?}; name that with --host"
            ))),
            None => resolved,
        }
    }

    fn resolve_as_typed(
        &self,
        call: &ServiceCall<'_, HostServices>,
    ) -> Result<CheckKey, ServiceError> {
        let check = meant_check(call, &self.check)?;
        let asked = host_of(self.host.as_deref(), &self.check, &check)?;
        Ok([
            call.services.machines.resolve_name(asked)?.unwrap_or_else(|| asked.to_owned()),
            check.label(),
        ])
    }
}

/// Parses a check that may be only the name of a job or site.
pub(super) fn meant_check(
    call: &ServiceCall<'_, HostServices>,
    text: &str,
) -> Result<AnyCheck, ServiceError> {
    let text = text.trim();
    let has_schedule = ["every", "cron"].iter().any(|name| call.form.optional(name).is_some());
    let title = job_title(text);
    let job = format!("job:{}", JobSpec::name_for(title.unwrap_or(text)));
    match parse(text) {
        _ if title.is_some() && (has_schedule || text.starts_with("job:")) => parse(&job),
        Err(_)
            if call
                .services
                .machines
                .has_check(call.form.optional("host").unwrap_or(text), &job)? =>
        {
            parse(&job)
        }
        Err(_)
            if text
                .split([':', '/', ' '])
                .next()
                .is_some_and(|host| host.contains('.') || host == "localhost") =>
        {
            parse(&format!("https://{text}"))
        }
        Err(why) if JobSpec::named(text).is_some() => Err(ServiceError::invalid(format!(
            "there is no job {text} under this host, and a new one needs every or cron. If it is no job: {why}"
        ))),
        outcome => outcome,
    }
}

/// Returns what a person calls a job, unless the text is a URL, another kind of check, or a job with its options.
fn job_title(text: &str) -> Option<&str> {
    let text = text.trim();
    let title = match text.strip_prefix("job:") {
        Some(title) if title.contains('=') => return None,
        Some(title) => title.trim(),
        None if text.split(' ').next()?.trim_end_matches(':').contains(':') => return None,
        None => text,
    };
    (!title.is_empty()).then_some(title)
}

/// Two pasted URLs may parse as one. A second URL in the query, as in `/login?next=https://…`, is usual.
fn refuse_two_urls(text: &str) -> Result<(), ServiceError> {
    if SECOND_URL.is_match(text.trim()) {
        return Err(ServiceError::invalid(
            "this looks like two URLs; add each as a check of its own",
        ));
    }
    Ok(())
}

/// Returns the host that is given, or else that of a URL or the title of a job. `text` is what `check` was made from.
pub(super) fn host_of<'a>(
    host: Option<&'a str>,
    text: &'a str,
    check: &'a AnyCheck,
) -> Result<&'a str, ServiceError> {
    let missing = || ServiceError::invalid("a check that is not a URL needs a host");
    let title = check.job().and_then(|_| job_title(text));
    check_name(host.or(title).or_else(|| check.own_name()).ok_or_else(missing)?)
}

fn parse(text: &str) -> Result<AnyCheck, ServiceError> {
    text.parse().map_err(ServiceError::invalid)
}

static SECOND_URL: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?i)^[^?\s]*[^?\s/]https?://|^https?://[^/?\s]+/https?://|[\s,;]https?://")
        .expect("it is a valid pattern")
});

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_urls_are_refused_however_they_are_joined() {
        for between in ["", "/", " ", ",", "/, ", ";", "\r\n", "/?a=1,", "/health"] {
            assert!(
                refuse_two_urls(&format!("https://a.test{between}https://b.test")).is_err(),
                "{between:?}"
            );
        }
        for one in [
            "https://a.test/login?next=https://b.test",
            "https://a.test/web/2030/https://b.test",
            " http://a.test text=http://b",
        ] {
            assert!(refuse_two_urls(one).is_ok(), "{one}");
        }
    }

    #[test]
    fn each_title_of_a_job_has_a_valid_name_of_its_own() {
        let titles = [
            "backup",
            "Nightly backup",
            "Nightly  backup",
            "Sicherung: b\u{fc}ro",
            "\u{5907}",
            "\u{4efd}",
            &"a ".repeat(99),
        ];
        let names = titles.map(JobSpec::name_for);
        assert_eq!(names[..2], ["backup", "Nightly-backup"]);
        assert!(titles.iter().all(|title| job_title(title) == Some(title.trim())));
        assert!(names.iter().all(|name| JobSpec::named(name).is_some()), "{names:?}");
        assert_eq!(std::collections::BTreeSet::from_iter(&names).len(), titles.len());
    }
}
