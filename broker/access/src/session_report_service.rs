//! Tells the other brokers of sessions that have begun or ended here, as soon as there is a quorum.
//!
//! Until then the ended ones are also kept in a file, so that a restart does not bring them back. It holds only
//! random numbers and times.

use super::account_service::AccountService;
use super::auth_service::AuthService;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::proof::SessionKey;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::{WakeSignal, lock};
use strobe_cluster::kinds::sign_ins::{self, SignInList, SignInRecord};
use strobe_wire::pki::write_private;

/// Carries this broker's news about sessions into the agreed state.
#[derive(Debug)]
pub struct SessionReportService {
    pub(super) auth: Arc<AuthService>,
    pub(super) accounts: Arc<AccountService>,
    pub(super) dir: PathBuf,
    /// What the file holds. Locked while it is written.
    pub(super) saved: Mutex<Vec<SessionKey>>,
    /// Raised when there is something to report.
    pub work: WakeSignal,
}

impl SessionReportService {
    /// Reads the ends that the last run could not report.
    pub(crate) fn load(&self) -> Result<(), String> {
        let path = self.dir.join(FILE);
        let ends: io::Result<Vec<SessionKey>> = match strobe_wire::at_rest::read(&path) {
            Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(()),
            read => read.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
        };

        // Going on without the file would let people in who have been signed out.
        let advice = "it lists revoked sessions: remove it, then check `strobe session list`";
        let ends = ends.map_err(|why| format!("{}: {why}; {advice}", path.display()))?;
        ends.iter().for_each(|session| self.auth.end_session(*session));
        *lock(&self.saved) = ends;
        Ok(())
    }

    pub(super) fn note(&self, stamp: u64, record: SignInRecord) {
        self.auth.state_mut().sessions.note(stamp, record);
        self.work.raise();
    }

    /// Ends a session: here at once, and at the other brokers when they hear of it.
    pub(crate) fn end(&self, session: SessionKey) -> Result<(), ServiceError> {
        self.auth.end_session(session);
        self.work.raise();
        self.save()
    }

    /// Has all news agreed. Blocks for seconds if there is no quorum.
    pub(crate) fn report(&self) -> Result<(), ServiceError> {
        let (mut lists, mut outcome) = (self.auth.state().sessions.unreported(), Ok(()));
        if lists.is_empty() {
            return Ok(());
        }

        // One list that finds no room must not hold up the others, but without a quorum all would fail.
        lists.retain(|list| {
            if outcome.as_ref().is_err_and(ServiceError::is_temporary) {
                return false;
            }
            self.accounts.propose(list.clone().report()).unwrap_or_else(|why| {
                outcome = Err(why);
                false
            })
        });

        // The agreed lists are read before our own are forgotten, so that no ended session works in between.
        self.auth.refresh()?;
        lists.iter().for_each(|list| self.auth.state_mut().sessions.on_reported(list));
        self.save().and(outcome)
    }

    /// Removes the lists of sessions that are long over.
    pub(crate) fn sweep(&self) -> Result<(), ServiceError> {
        // A broker whose clock is behind still takes their tokens for a while.
        let before_ms = wall_ms() - CLOCK_MARGIN_MS;
        let is_over = |list: &SignInList| list.sessions().iter().all(|s| s.ends_ms <= before_ms);

        let has_work = self.auth.state().sessions.agreed.values().any(is_over);
        if has_work {
            self.accounts.propose(sign_ins::sweep(before_ms))?;
        }
        Ok(())
    }

    fn save(&self) -> Result<(), ServiceError> {
        let mut saved = lock(&self.saved);
        let ends = self.auth.state().sessions.unreported_ends();
        if ends == *saved {
            return Ok(());
        }

        let bytes = serde_json::to_vec(&ends).map_err(ServiceError::unavailable)?;
        write_private(&self.dir, FILE, &bytes).map_err(|why| {
            ServiceError::unavailable(format!(
                "the session has ended, but this could not be saved: {why}"
            ))
        })?;
        *saved = ends;
        Ok(())
    }
}

const FILE: &str = "sign-outs.json";
const CLOCK_MARGIN_MS: i64 = 86_400_000;
