//! Builds this feature's services, and gives each the parts that it needs.

use super::account_service::AccountService;
use super::audit::AuditLog;
use super::audit_service::AuditService;
use super::auth_service::AuthService;
use super::oidc::service::SignOnService;
use super::oidc::settings::OidcSettings;
use super::session_report_service::SessionReportService;
use super::settings::AuthSettings;
use super::sign_in_service::SignInService;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::config::audit_bytes_max;
use strobe_broker_base::settings::operator_command::OperatorCommand;
use strobe_broker_base::system::threads::WakeSignal;

/// What this feature's routes and threads work with.
#[derive(Debug)]
pub struct AccessServices {
    pub auth: Arc<AuthService>,
    pub accounts: Arc<AccountService>,
    pub session_reports: Arc<SessionReportService>,
    pub sign_in: SignInService,
    pub(crate) sign_on: Option<SignOnService>,
    pub audit: Arc<AuditService>,
    pub command: OperatorCommand,
    /// That of the dashboard in this process, if there is one.
    pub dashboard_url: Mutex<Option<String>>,
}

impl AccessServices {
    /// Builds the services. No thread is started.
    pub fn new(parts: &BrokerParts, audit_log: AuditLog) -> Self {
        let BrokerParts { gate, config, settings, plane, peers, .. } = parts;

        let auth_settings =
            AuthSettings::of(&config.settings).expect("`config::parse` has checked them");
        let auth = Arc::new(AuthService::new(auth_settings, plane.clone()));
        let accounts = Arc::new(AccountService {
            auth: auth.clone(),
            plane: plane.clone(),
            gate: gate.clone(),
            changing: Mutex::default(),
        });
        let session_reports = Arc::new(SessionReportService {
            auth: auth.clone(),
            accounts: accounts.clone(),
            dir: config.dir.clone(),
            saved: Mutex::default(),
            work: WakeSignal::default(),
        });

        let sign_in = SignInService {
            auth: auth.clone(),
            reports: session_reports.clone(),
            guesses: Mutex::default(),
        };
        let sign_on = OidcSettings::of(&config.settings)
            .expect("`config::parse` has checked them")
            .map(SignOnService::new);
        let audit = Arc::new(AuditService {
            log: audit_log,
            // A broker with a wrong size has not come this far.
            bytes_max: audit_bytes_max(&config.settings).unwrap_or(u64::MAX),
            repeats: Mutex::default(),
            queued: Mutex::default(),
            flushing: Mutex::default(),
            unwritten: AtomicU64::new(0),
            removed: AtomicU64::new(0),
            plane: plane.clone(),
            peers: peers.clone(),
            settings: settings.clone(),
        });

        let command = OperatorCommand::find(&config.dir);
        let dashboard_url = Mutex::default();
        Self { auth, accounts, session_reports, sign_in, sign_on, audit, command, dashboard_url }
    }
}
