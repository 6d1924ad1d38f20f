//! Adds, changes and removes users and keys. A change needs a quorum, and holds at this broker when it returns.

use super::auth_service::{AuthService, random_bytes};
use super::credentials::{key_hash, key_text};
use super::directory::{AccountChange, AccountDirectory, AccountKind};
use std::sync::{Arc, Mutex};
use strobe_broker_base::cluster::feature_gate::FeatureGate;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::account::{
    AccountGrant, AccountRecord, ExternalIdentity, check_name,
};
use strobe_broker_base::http::error::{ServiceError, UNCONFIRMED};
use strobe_broker_base::http::requester::{Requester, RequesterRole};
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::{EncodedCommand, accounts};
use strobe_cluster::{CommandRefusal, ProposalOutcome};

/// Has changes of accounts agreed.
#[derive(Debug)]
pub struct AccountService {
    pub(super) auth: Arc<AuthService>,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) gate: Arc<FeatureGate>,
    /// Held for a whole change, so that this broker's own changes do not conflict.
    pub(super) changing: Mutex<()>,
}

impl AccountService {
    /// Hashes a password with a new salt.
    pub fn hash_password(&self, password: &str) -> Result<String, ServiceError> {
        self.auth.hasher.hash(password, random_bytes()?).map_err(ServiceError::invalid)
    }

    pub(crate) fn add(
        &self,
        kind: AccountKind,
        draft: &AccountRecord,
        by: &Requester,
    ) -> Result<AccountChange, ServiceError> {
        self.change(kind, by, |directory| creation(directory, kind, draft, by.name()))
    }

    /// Adds a user for whoever has the link. Of two who use it at once, the second is refused.
    pub fn add_by_link(
        &self,
        token: &str,
        draft: &AccountRecord,
    ) -> Result<AccountChange, ServiceError> {
        self.change(AccountKind::User, &Requester::anonymous(), |directory| {
            self.auth.check_setup_token(token, directory)?;
            creation(directory, AccountKind::User, draft, "the first link")
        })
    }

    /// Changes a user. A new password or role, like being disabled, ends the sessions and certificates.
    pub(crate) fn edit_user(
        &self,
        name: &str,
        by: &Requester,
        edit: impl Fn(&mut AccountRecord) -> Result<(), ServiceError>,
    ) -> Result<AccountChange, ServiceError> {
        self.change(AccountKind::User, by, |directory| {
            let before = existing(directory, AccountKind::User, name)?;
            let mut after = before.clone();
            edit(&mut after)?;

            // A disabled user's sessions must not come back when the user is enabled again.
            let is_switched = after.is_disabled != before.is_disabled;
            if after.hash != before.hash || after.role != before.role || is_switched {
                restamp(&mut after)?;
            }
            Ok(AccountChange { before: Some(before), after: Some(after) })
        })
    }

    pub(crate) fn remove(
        &self,
        kind: AccountKind,
        name: &str,
        by: &Requester,
    ) -> Result<AccountChange, ServiceError> {
        self.change(kind, by, |directory| {
            Ok(AccountChange { before: Some(existing(directory, kind, name)?), after: None })
        })
    }

    /// Makes or updates the user for whom a provider vouches.
    pub fn adopt(&self, identity: &ExternalIdentity) -> Result<AccountChange, ServiceError> {
        // Somebody who is known and unchanged needs no quorum.
        let change = adoption(&self.auth.directory(), identity)?;
        if change.before == change.after {
            return Ok(change);
        }
        self.change(AccountKind::User, &Requester::anonymous(), |all| adoption(all, identity))
    }

    /// Has a command about accounts or sessions applied. Returns `false` if another change has come in between.
    pub(crate) fn propose(&self, command: EncodedCommand) -> Result<bool, ServiceError> {
        match self.gate.propose(command)? {
            ProposalOutcome::Applied(_) => Ok(true),
            ProposalOutcome::Refused(CommandRefusal::TooMuch) => Err(ServiceError::refused(
                "the limit on users, API keys or sessions is reached; remove unused ones",
            )),
            ProposalOutcome::Refused(_) => Ok(false),
            ProposalOutcome::Unknown => Err(ServiceError::unavailable(UNCONFIRMED)),
        }
    }

    /// Has the change agreed that `plan` makes of the current accounts.
    fn change(
        &self,
        kind: AccountKind,
        by: &Requester,
        plan: impl Fn(&AccountDirectory) -> Result<AccountChange, ServiceError>,
    ) -> Result<AccountChange, ServiceError> {
        'attempts: for _ in 0..ATTEMPTS_MAX {
            // This comes before the lock: without a quorum, callers would wait out each other's timeouts.
            self.plane.confirmed_read(|_| ())?;
            let _changing = lock(&self.changing);
            self.auth.refresh()?;
            let directory = self.auth.directory();

            // An administrator who was just removed at another broker must not leave a new key behind.
            if !self.auth.still_holds(by) {
                return Err(ServiceError::unauthorized(
                    "your permissions have been revoked; sign in again",
                ));
            }
            let change = plan(&directory)?;
            check_change(&directory, kind, &change, by)?;

            let writes = directory.writes(kind, &change, wall_ms());
            for command in accounts::change(directory.revision, writes) {
                if !self.propose(command)? {
                    continue 'attempts;
                }
            }
            self.auth.refresh()?;
            return Ok(change);
        }
        Err(ServiceError::unavailable(
            "concurrent changes to users and API keys on other brokers; try again",
        ))
    }
}

/// Gives the draft of a key its secret, and returns that. Only the hash is kept.
pub(crate) fn new_secret(draft: &mut AccountRecord) -> Result<String, ServiceError> {
    let secret = key_text(random_bytes()?);
    draft.hash = Some(key_hash(&secret));
    Ok(secret)
}

/// Ends all sessions and certificates of a user, also those that no other broker has heard of.
pub(crate) fn restamp(user: &mut AccountRecord) -> Result<(), ServiceError> {
    (user.stamp, user.valid_from_ms) = (u64::from_le_bytes(random_bytes()?), wall_ms());
    Ok(())
}

pub(crate) fn existing(
    directory: &AccountDirectory,
    kind: AccountKind,
    name: &str,
) -> Result<AccountRecord, ServiceError> {
    let (found, kind) = (directory.find(kind, name), kind.name());
    found.map(|account| account.record.clone()).ok_or_else(|| {
        ServiceError::not_found(format!("no {kind} is named {name:?}; see `strobe {kind} list`"))
    })
}

fn creation(
    directory: &AccountDirectory,
    kind: AccountKind,
    draft: &AccountRecord,
    author: &str,
) -> Result<AccountChange, ServiceError> {
    check_name(&draft.name).map_err(ServiceError::invalid)?;
    if let Some(namesake) = directory.find(kind, &draft.name) {
        let (kind, name) = (kind.name(), &namesake.record.name);
        return Err(ServiceError::refused(format!(
            "the {kind} {name:?} already exists; choose another name"
        )));
    }

    let after = AccountRecord {
        stamp: u64::from_le_bytes(random_bytes()?),
        // A company's certificate is usually older than the account, but an earlier namesake's must not count.
        valid_from_ms: directory.removed_ms(&draft.name),
        created_ms: wall_ms(),
        created_by: author.to_owned(),
        ..draft.clone()
    };
    Ok(AccountChange { before: None, after: Some(after) })
}

fn adoption(
    directory: &AccountDirectory,
    identity: &ExternalIdentity,
) -> Result<AccountChange, ServiceError> {
    // People can often choose their name at the provider, so only the subject says who they are.
    let mut users = directory.all(AccountKind::User).map(|user| &user.record);
    let before = users.find(|user| user.subject.as_ref() == Some(&identity.subject)).cloned();
    if before.as_ref().is_some_and(|user| user.is_disabled) {
        return Err(ServiceError::forbidden("this user is disabled"));
    }

    let mut draft = AccountRecord::new(&identity.name, identity.role);
    draft.only = identity.only.clone().unwrap_or_default();
    draft.subject = Some(identity.subject.clone());

    match directory.find(AccountKind::User, &identity.name).map(|user| &user.record) {
        Some(user) if user.subject == draft.subject => {
            let mut after = AccountRecord { role: draft.role, only: draft.only, ..user.clone() };
            if after.role != user.role {
                restamp(&mut after)?;
            }
            Ok(AccountChange { before, after: Some(after) })
        }
        // The person is new or has a new name, which is refused if it is somebody else's.
        _ => creation(directory, AccountKind::User, &draft, "single sign-on")
            .map(|created| AccountChange { before, after: created.after }),
    }
}

fn check_change(
    directory: &AccountDirectory,
    kind: AccountKind,
    change: &AccountChange,
    by: &Requester,
) -> Result<(), ServiceError> {
    change.after.clone().map(AccountGrant::new).transpose().map_err(ServiceError::invalid)?;

    // The owner can always make another administrator, and a provider's word is followed in any case.
    let [was, is] = [&change.before, &change.after]
        .map(|account| account.as_ref().is_some_and(AccountRecord::is_administrator));
    let is_last = kind == AccountKind::User && was && directory.administrator_count == 1;
    if is_last && !is && by.role() == RequesterRole::Administrator {
        return Err(ServiceError::refused(
            "this is the last administrator; create another one first",
        ));
    }
    Ok(())
}

const ATTEMPTS_MAX: usize = 16;
