//! Waits for the signals that stop a broker or make it read its files again.

use crate::api::services::Services;
use nix::sys::signal::{SigSet, Signal};
use std::io::{self, IsTerminal};
use strobe_broker_alerting::documents::ReloadScope;
use strobe_broker_base::http::audit_event::AuditEvent;
use strobe_broker_dashboards::ProvisioningScope;

/// Returns at SIGINT or SIGTERM, and reloads at each SIGHUP.
pub(crate) fn wait_for_stop(services: &Services) -> io::Result<()> {
    let signals: SigSet = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP].into_iter().collect();
    let has_terminal = || io::stdin().is_terminal() || io::stderr().is_terminal();
    let had_terminal = has_terminal();

    // A terminal that is closed sends SIGHUP too. The broker then ends, rather than run on unseen.
    while signals.wait()? == Signal::SIGHUP && has_terminal() == had_terminal {
        reload(services);
    }
    Ok(())
}

fn reload(services: &Services) {
    let before = services.alerting.documents.audited_state();
    let outcome = match services.alerting.reload(ReloadScope::All, AUTHOR) {
        Ok(report) => {
            let mut lines = report.lines();
            let summary = lines.next().unwrap_or_default();
            log::info!("{summary}");
            lines.for_each(|warning| log::warn!("{warning}"));
            format!("done: {summary}")
        }
        Err(why) => {
            // The service logs what is wrong with the files themselves.
            if why.is_temporary() {
                log::error!("cannot reload now: {why}");
            }
            format!("refused ({}): {why}", why.status)
        }
    };
    services.alerting.alerts.work.raise();

    let event =
        AuditEvent { who: AUTHOR.to_owned(), what: "alerts/reload", on: String::new(), outcome };
    services.access.audit.write_change(event, before, services.alerting.documents.audited_state());

    // The service logs what is wrong with dashboard files.
    services.dashboards.reload(ProvisioningScope::Always, AUTHOR);
}

const AUTHOR: &str = "SIGHUP";
