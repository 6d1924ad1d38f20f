//! Keeps the stores and their outputs from removing data by a wrong clock, or by limits that are not the ones in force.
//!
//! The stores open with the broker's own limits, which the fleet's configuration may raise. So they remove nothing
//! until that is applied. After `strobe restore --alone` it comes only with the join. A retention that has become
//! shorter [waits](super::retention_wait) too.

use super::keys::clock_jump_ms_max;
use super::retention_wait::{RetentionWait, Retentions, WaitOrder};
use super::trusted_clock::{ClockJump, ClockObservation, TrustedClock};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Instant;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::time::moment;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::settings::live::LiveSettings;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_broker_logs::live_settings::LiveLogSettings;
use strobe_log_store::LogStore;
use strobe_store::Store;
use strobe_wire::at_rest;
use strobe_wire::pki::write_private;

/// Create it before any thread of the stores starts, and call [`Self::update`] regularly.
#[derive(Debug)]
pub(crate) struct ExpiryGuard {
    dir: PathBuf,
    store: Store,
    logs: LogStore,
    peers: PeerClient,
    plane: Arc<PlaneHandle>,
    settings: LiveSettings,
    log_settings: Arc<LiveLogSettings>,
    jump_ms_max: u64,
    started_at: Instant,
    state: Mutex<GuardState>,
}

/// Why data is kept beyond its retention, for the operator.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct ExpiryDelay {
    pub(crate) why: String,
    /// False for a delay that soon ends by itself, such as after a stop over night.
    pub(crate) needs_action: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
enum UnknownRetention {
    #[error("a quorum has not confirmed the fleet configuration since it started")]
    Unconfirmed,
    #[error(
        "it was restored with --alone, and lacks its cluster's retention. Join it to the cluster, or \
         set its retention and run `strobe store resume-expiry` there"
    )]
    NotJoined,
    #[error(
        "it cannot apply the fleet configuration, which may set the retention; see \
         `strobe config status`"
    )]
    NotApplied,
}

#[derive(Debug)]
struct GuardState {
    clock: TrustedClock,
    /// The broker's running time at the last update.
    running_ms: u64,
    /// When the backup was made, while a broker that was restored without its cluster has not joined one.
    backup_ms: Option<i64>,
    /// Why the retention in force is unknown. Once it is known, it stays so.
    unknown_retention: Option<UnknownRetention>,
    /// `None` until this directory has known its retention.
    wait: Option<RetentionWait>,
    is_wait_unsaved: bool,
}

impl ExpiryGuard {
    pub(super) fn new(parts: &BrokerParts, log_settings: Arc<LiveLogSettings>) -> Self {
        let dir = parts.config.dir.clone();
        let state = GuardState {
            clock: load(&dir, CLOCK_FILE).unwrap_or_else(|| clock_from_data(parts)),
            running_ms: 0,
            backup_ms: dir.join(JOIN_FILE).exists().then(|| load(&dir, JOIN_FILE).unwrap_or(0)),
            unknown_retention: Some(UnknownRetention::Unconfirmed),
            wait: load(&dir, WAIT_FILE),
            is_wait_unsaved: false,
        };
        let guard = Self {
            dir,
            store: parts.store.clone(),
            logs: parts.logs.clone(),
            peers: parts.peers.clone(),
            plane: Arc::clone(&parts.plane),
            settings: parts.settings.clone(),
            log_settings,
            jump_ms_max: clock_jump_ms_max(&parts.config.settings)
                .expect("checked with the config"),
            started_at: monotonic(),
            state: Mutex::new(state),
        };
        guard.set_suspended(true);
        guard.peers.set_restored_alone(guard.backup_ms().is_some());
        guard.update();
        guard
    }

    /// Reads the clocks and the settings, and tells the stores what may expire. Returns the trusted time.
    pub(super) fn update(&self) -> i64 {
        strobe_broker_base::storage::state_dir::note_logs(&self.dir);
        let state = &mut *lock(&self.state);
        let running_ms = elapsed_ms(self.started_at);
        let elapsed_ms = (running_ms - state.running_ms).cast_signed();
        state.running_ms = running_ms;
        state.clock.advance(ClockObservation { wall_ms: wall_ms(), elapsed_ms }, self.jump_ms_max);
        self.store.expiry_limit().set_trusted_ms(state.clock.trusted_ms);
        self.logs.expiry_limit().set_trusted_ms(state.clock.trusted_ms);
        self.store.set_standalone(!self.plane.is_clustered());

        if state.unknown_retention.is_some() {
            match self.check_retention_known(state) {
                Ok(()) => self.accept_retention(state),
                Err(why) => state.unknown_retention = Some(why),
            }
        } else {
            self.follow_retention(state);
        }
        state.clock.trusted_ms
    }

    /// Saves the trusted time, so that the next start notices a jump.
    pub(super) fn save(&self) -> io::Result<()> {
        let clock = lock(&self.state).clock;
        save(&self.dir, CLOCK_FILE, &clock)
    }

    /// Returns until when this broker keeps what a shortened retention would remove.
    pub(crate) fn wait_until_ms(&self) -> Option<i64> {
        lock(&self.state).wait.as_ref()?.until_ms()
    }

    /// Returns the time of the backup, if this broker was restored without its cluster and has not joined one.
    pub(super) fn backup_ms(&self) -> Option<i64> {
        lock(&self.state).backup_ms
    }

    pub(super) fn delay(&self) -> Option<ExpiryDelay> {
        let state = lock(&self.state);
        let is_starting =
            |why| why == UnknownRetention::Unconfirmed && state.running_ms < START_MS_MAX;
        if let Some(why) = state.unknown_retention.filter(|why| !is_starting(*why)) {
            return Some(ExpiryDelay { why: why.to_string(), needs_action: true });
        }

        let Some(ClockJump { ahead_ms, wait_ms }) = state.clock.jump.filter(|it| it.ahead_ms > 0)
        else {
            let why = format!(
                "a retention was shortened, and deletes only from {} on. To delete now, run `strobe store \
                 resume-expiry` there",
                moment(state.wait.as_ref()?.until_ms()?)
            );
            return Some(ExpiryDelay { why, needs_action: false });
        };
        let why = format!(
            "its clock jumped ahead by {}, or it was stopped for that long. If the clock is right, run \
             `strobe store resume-expiry` there, or wait {}",
            rounded(ahead_ms),
            rounded(wait_ms),
        );
        Some(ExpiryDelay { why, needs_action: ahead_ms > DAY_MS })
    }

    /// Takes the operator's word that the clock and the present limits are right. Returns what has changed.
    pub(crate) fn resume(&self) -> Result<String, ServiceError> {
        self.update();
        let state = &mut *lock(&self.state);
        if let Some(why @ UnknownRetention::Unconfirmed) = state.unknown_retention {
            return Err(ServiceError::unavailable(format!(
                "this broker cannot expire data yet: {why}"
            )));
        }
        let is_waiting = state.wait.as_ref().is_some_and(|wait| wait.until_ms().is_some());
        if state.unknown_retention.is_none() && state.clock.jump.is_none() && !is_waiting {
            return Ok("Expiry is not delayed on this broker.".to_owned());
        }

        state.clock = TrustedClock::at(wall_ms());
        self.accept_retention(state);
        state.wait.iter_mut().for_each(RetentionWait::end);
        state.is_wait_unsaved = true;
        self.follow_retention(state);
        let now = moment(state.clock.trusted_ms);
        Ok(format!(
            "Expiry resumes, by this broker's present limits and its clock, which reads {now}."
        ))
    }

    fn check_retention_known(&self, state: &GuardState) -> Result<(), UnknownRetention> {
        // The store of samples gets its limits under this lock.
        let live = self.settings.lock();
        if !live.desired.is_known() {
            return Err(UnknownRetention::Unconfirmed);
        }
        // Broker 1 has founded its cluster, which has no configuration but its own.
        if state.backup_ms.is_some() && live.me <= 1 {
            return Err(UnknownRetention::NotJoined);
        }
        if live.running.version == 0 && live.desired.version_for_broker(live.me).number != 0 {
            return Err(UnknownRetention::NotApplied);
        }
        Ok(())
    }

    fn accept_retention(&self, state: &mut GuardState) {
        self.log_settings.refresh();
        self.follow_retention(state);
        self.set_suspended(false);
        self.peers.set_restored_alone(false);
        state.unknown_retention = None;

        let path = self.dir.join(JOIN_FILE);
        if state.backup_ms.take().is_some()
            && let Err(why) = std::fs::remove_file(&path)
        {
            log::warn!("cannot remove {}: {why}", path.display());
        }
    }

    /// Notes a change of the retention, and tells the stores which earlier ones still hold.
    fn follow_retention(&self, state: &mut GuardState) {
        let version = self.settings.running().version;
        let present = Retentions::of(self.store.retention(), &self.log_settings.current().store);
        let before = state.wait.clone();
        let wait = state.wait.get_or_insert_with(|| {
            RetentionWait::new(&present, version, self.logs.newest_ns().is_some())
        });

        // If the version has changed meanwhile, or cannot be read, the next turn takes it.
        let order = match wait.version == version {
            true => Some(WaitOrder::Wait),
            false => self
                .plane
                .config_versions()
                .ok()
                .map(|all| WaitOrder::of(&all, wait.version, version)),
        };
        if let Some(order) = order.filter(|_| self.settings.running().version == version) {
            wait.follow(present, order, state.clock.trusted_ms);
            wait.version = version;
        }

        // Logs are refused below twice the floor, which is thus where a disk begins to be full.
        let floor_bytes = self.settings.hot().free_bytes_min.saturating_mul(2);
        if wait.until_ms().is_some()
            && strobe_journal::free_bytes(&self.dir).is_ok_and(|free| free < floor_bytes)
        {
            log::warn!(
                "the disk is nearly full, so the shortened retention deletes now; a rollback will not \
                 bring that data back"
            );
            wait.end();
        }
        self.store.hold_retention(wait.held_for_samples());
        self.logs.hold_retention(wait.held_for_logs());

        if state.is_wait_unsaved || before.as_ref() != Some(wait) {
            let failure = save(&self.dir, WAIT_FILE, wait).err();
            if let Some(why) = failure.as_ref().filter(|_| !state.is_wait_unsaved) {
                log::warn!(
                    "cannot save the retention yet, so a restart may change when it deletes: {why}"
                );
            }
            state.is_wait_unsaved = failure.is_some();
        }
    }

    fn set_suspended(&self, is_suspended: bool) {
        self.store.expiry_limit().set_suspended(is_suspended);
        self.logs.set_expiry_suspended(is_suspended);
    }
}

/// Returns for how long the broker has not run, by the time that it saved last. Call it before the threads start.
pub(super) fn downtime_ms(dir: &Path) -> i64 {
    load::<TrustedClock>(dir, CLOCK_FILE).map_or(0, |it| wall_ms().saturating_sub(it.trusted_ms))
}

/// Makes a restored directory count from the time of its backup, as if the broker had been stopped since.
pub(super) fn set_restored_clock(dir: &Path, backup_ms: i64) -> io::Result<()> {
    save(dir, CLOCK_FILE, &TrustedClock::at(backup_ms))
}

/// Makes a restored directory keep all its data until it has joined a cluster.
pub(super) fn suspend_until_join(dir: &Path, backup_ms: i64) -> io::Result<()> {
    save(dir, JOIN_FILE, &backup_ms)
}

/// Older versions saved no clock. Their newest data tells when they last ran.
fn clock_from_data(parts: &BrokerParts) -> TrustedClock {
    let newest_ms =
        parts.logs.newest_ns().map(|ns| ns / 1_000_000).max(parts.store.newest_sealed_ms());
    TrustedClock::at(newest_ms.unwrap_or(i64::MAX).min(wall_ms()))
}

pub(super) fn load<T: DeserializeOwned>(dir: &Path, name: &str) -> Option<T> {
    let path = dir.join(name);
    let loaded = at_rest::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    if let Err(why) = &loaded
        && why.kind() != io::ErrorKind::NotFound
    {
        log::warn!("cannot read {}: {why}", path.display());
    }
    loaded.ok()
}

pub(super) fn save(dir: &Path, name: &str, value: &impl Serialize) -> io::Result<()> {
    write_private(dir, name, &serde_json::to_vec(value)?).map_err(io::Error::other)
}

fn rounded(duration_ms: i64) -> String {
    match duration_ms.saturating_add(HOUR_MS / 2) / HOUR_MS {
        hours @ ..48 => format!("{} h", hours.max(1)),
        hours => format!("{} days", (hours + 12) / 24),
    }
}

const CLOCK_FILE: &str = "expiry-clock";
pub(super) const WAIT_FILE: &str = "retention-wait";
const JOIN_FILE: &str = "awaiting-join";
const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
/// By then a broker has heard from its cluster, unless something is wrong.
const START_MS_MAX: u64 = 60_000;
