//! Starts and stops the agent's threads. The two main ones are the sampler's and the network's.
//!
//! ```text
//! sample:  wait (timer, stop) -> tick -> seal into the ring -> the network's turn, or wake it
//! network: wait (UDP socket, sampler, stop, signals, timers) -> read -> time out -> act -> send
//! ```
//!
//! While all goes well the network's thread sleeps, and the sampler's does its work once a tick (see
//! `run/network_loop.rs`). That is one wake-up per tick instead of three. The sampler never waits for the
//! network: a turn is bounded, and if the other thread is busy with it, the sampler only wakes that thread.
//!
//! Without an identity the network loop enrols first, and retries until it succeeds or the broker refuses
//! the token. On a stop the sampler seals a last event, and the broker gets `DRAIN` to acknowledge it.

mod endpoint;
mod error;
#[cfg(feature = "inputs")]
mod inputs;
mod network;
mod network_loop;
#[expect(unsafe_code, reason = "sched_setattr(2) has no wrapper in nix or libc")]
mod priority;
mod question_workers;
mod reach;
mod recording;
mod reload;
mod sampler_loop;
mod schedule;
#[cfg(feature = "services")]
mod services;
mod shutdown_notice;
mod stop;
mod threads;

pub use error::AgentError;
#[cfg(feature = "inputs")]
pub(crate) use inputs::read_inputs;
pub use reach::reach;
pub use stop::StopHandle;

use crate::clock;
use crate::config::AgentConfig;
use crate::delivery::DeliveryProgress;
#[cfg(feature = "logs")]
use crate::inputs::RowOutbox;
#[cfg(feature = "logs")]
use crate::logs::{LogCollector, LogHost, LogReport, LogSection};
use crate::machine::MachineIdentity;
use crate::recorder::BurstTrigger;
use crate::remote_config::{RemoteConfig, RestoredConfig};
use crate::ring::FrameRing;
use crate::sampler::Sampler;
use crate::schemas::SchemaTableState;
use crate::sealer::FrameSealer;
use crate::spool::{SpoolCounters, SpoolSection};
use crate::state::StateDirectory;
use crate::uplink::UplinkStatus;
use hugepage_config::{MemoryRegion, WantedPages};
use network::NetworkParts;
use network_loop::NetworkLoop;
use nix::sys::eventfd::{EfdFlags, EventFd};
use reload::Reloader;
use sampler_loop::{SamplerLoop, run_sampler};
use shutdown_notice::ShutdownNotice;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use strobe_wire::limits::FRAME_BYTES_MAX;
use strobe_wire::message::Hello;
use strobe_wire::pki::EnrolmentToken;
use strobe_wire::secret_source::SecretSource;
use threads::spawn;

/// A running agent.
#[derive(Debug)]
pub struct Agent {
    stop: StopHandle,
    network: JoinHandle<Result<(), AgentError>>,
    status: SharedStatus,
}

/// Where the agent's threads publish their status.
#[derive(Clone, Debug, Default)]
struct SharedStatus {
    uplink: Arc<Mutex<UplinkStatus>>,
    #[cfg(feature = "logs")]
    logs: Arc<LogReport>,
    #[cfg(feature = "logs")]
    derived_rows: RowOutbox,
}

impl Agent {
    /// Starts both threads.
    ///
    /// # Errors
    /// What is wrong with the configuration, the state or the system.
    pub fn start(config: &AgentConfig) -> Result<Self, AgentError> {
        let stop = StopHandle::new()?;
        let status = SharedStatus::default();
        let network_loop = set_up(config, stop.clone(), &status)?;
        let network = spawn("strobe-uplink", move || network_loop.run())?;
        Ok(Self { stop, network, status })
    }

    /// Returns the uplink's current status.
    #[must_use]
    pub fn status(&self) -> UplinkStatus {
        self.status.uplink.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns whether the agent has ended. [`Self::wait`] then says why.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.network.is_finished()
    }

    /// Stops the agent and waits for it, at most a few seconds.
    ///
    /// # Errors
    /// Returns the error that had already ended it, if any.
    pub fn stop(self) -> Result<(), AgentError> {
        self.stop.stop();
        self.wait()
    }

    /// Waits until it ends.
    ///
    /// # Errors
    /// Why it ended, if nobody stopped it.
    pub fn wait(self) -> Result<(), AgentError> {
        self.network.join().map_err(|_| AgentError::Panicked("uplink"))?
    }
}

/// Runs an agent until `stop`; the calling thread is its network loop.
///
/// # Errors
/// See [`AgentError`].
pub fn run(config: &AgentConfig, stop: &StopHandle) -> Result<(), AgentError> {
    set_up(config, stop.clone(), &SharedStatus::default())?.run()
}

/// Sets everything up and starts the sampler's thread. Returns the network loop, for the caller to run.
fn set_up(
    config: &AgentConfig,
    stop: StopHandle,
    status: &SharedStatus,
) -> Result<NetworkLoop, AgentError> {
    let broker = config.broker.clone().ok_or(AgentError::NoBroker)?;
    let sampler_config = config.sampler_config();
    let state = StateDirectory::open(
        &config.dir,
        &MachineIdentity::read(&sampler_config.rootfs, &sampler_config.sysfs),
    )?;

    // Without an identity or a token no retry could succeed, so fail before anything is started.
    let identity = state.identity()?;
    let token = read_token(config, identity.is_some())?;
    if identity.is_none() && token.is_none() {
        return Err(AgentError::NoToken);
    }

    let ring = map_ring(config.ring_slots)?;
    let table = Arc::new(SchemaTableState::of_sealed_rows(ring.writer.marks()));

    // From here on `config` includes the fleet's last proven version.
    let RestoredConfig { remote_config, config } =
        RemoteConfig::restore(config.clone(), state.configuration());
    let config = &config;
    let sampler =
        config.with_installation_defaults().sampler(clock::monotonic_ns, Arc::clone(&table));
    let hello = hello(config, &state, &sampler);
    let cloned_from = state.cloned_from;
    let sealer = FrameSealer::new(state.host, state.boot, ring.writer);
    let trigger = BurstTrigger::default();
    let mut reloader =
        Reloader::new(Arc::clone(&table), trigger.clone(), stop.clone(), state.host.0);

    // Whatever can fail comes before the sampler's thread, which must not be left behind. The recorder's
    // thread ends when the reloader is dropped.
    let (schedule, shipper) = (reloader.schedule(config), reloader.restart_recorder(config)?);
    let reload_slot = reloader.reload_slot();

    let spool_counters = Arc::new(SpoolCounters::default());
    let delivery = delivery_progress(config)?;
    let parts = NetworkParts {
        #[cfg(feature = "logs")]
        logs: start_logs(config, status, &hello, &table)?,
        broker,
        state,
        identity,
        token,
        hello: hello.clone(),
        ring: ring.reader,
        table: Arc::clone(&table),
        spool: config.spool(),
        spool_counters: Arc::clone(&spool_counters),
        delivery: Arc::clone(&delivery),
        status: Arc::clone(&status.uplink),
        trigger,
        config: config.clone(),
        remote_config,
        reloader,
    };
    let network_loop = NetworkLoop::new(parts, stop.clone())?;

    let sampler_handle = network_loop.sampler_handle();
    let sampler_loop = SamplerLoop {
        sampler,
        sealer,
        cloned_from,
        shipper,
        spool: SpoolSection::new(spool_counters, Arc::clone(&table)),
        reload_slot,
        shutdown: ShutdownNotice::new(sampler_config.rootfs, &config.dir, Arc::clone(&table)),
        #[cfg(feature = "inputs")]
        inputs: inputs::start(&config.inputs, Some(hello.instance), &table, &delivery, &stop)?
            .map(|i| i.outbox()),
        #[cfg(feature = "logs")]
        logs: LogSection::new(Arc::clone(&status.logs), &table, status.derived_rows.clone()),
        #[cfg(feature = "services")]
        services: services::start(config, &table, &stop)?,
        delivery,
    };
    let sampling = spawn("strobe-sample", move || {
        run_sampler(sampler_loop, schedule, &sampler_handle, &stop)
    })?;
    Ok(network_loop.with_sampler_thread(sampling))
}

#[cfg_attr(not(feature = "inputs"), expect(unused_variables, reason = "it has no inputs"))]
fn delivery_progress(config: &AgentConfig) -> Result<Arc<DeliveryProgress>, AgentError> {
    let create = || EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK);
    #[cfg(feature = "inputs")]
    let has_waiting_senders = config.inputs.remote_write.is_some();
    #[cfg(not(feature = "inputs"))]
    let has_waiting_senders = false;
    let rows_event = has_waiting_senders.then(create).transpose();
    Ok(Arc::new(DeliveryProgress::new(rows_event.map_err(error::io_error("create an eventfd"))?)))
}

#[cfg(feature = "logs")]
fn start_logs(
    config: &AgentConfig,
    status: &SharedStatus,
    hello: &Hello,
    schemas: &Arc<SchemaTableState>,
) -> Result<Option<LogCollector>, AgentError> {
    let host = LogHost { hello, schemas, derived_rows: &status.derived_rows };
    LogCollector::start(config, &status.logs, host)
        .map_err(error::io_error("start collecting logs"))
}

pub(crate) fn read_token(
    config: &AgentConfig,
    is_enrolled: bool,
) -> Result<Option<EnrolmentToken>, AgentError> {
    let file = config.settings.text("agent.token_file");
    if config.token.is_some() || file.is_empty() {
        let token = config.token.as_deref().map(str::parse::<EnrolmentToken>).transpose();
        return token.map_err(|error| AgentError::Token(error.to_string()));
    }

    let text = SecretSource::parse(file).read().map_err(|why| why.to_string());
    match text.and_then(|text| text.parse().map_err(|why| format!("{file}: {why}"))) {
        Err(why) if !is_enrolled => {
            Err(error::io_error("use --token-file")(std::io::Error::other(why)))
        }
        token => Ok(token.ok()),
    }
}

fn map_ring(slots: usize) -> Result<FrameRing, AgentError> {
    // Huge pages gain nothing for a small ring. All pages are faulted in now, or else every tick would take
    // page faults during the ring's first lap, which lasts about a minute.
    let bytes = slots * FRAME_BYTES_MAX;
    let want = if bytes < HUGE_FROM_BYTES { WantedPages::Plain } else { WantedPages::Hugetlb };
    let mut region = MemoryRegion::map(bytes, want)
        .map_err(|e| AgentError::Memory { slots, why: e.to_string() })?;
    region.prefault();

    // Another size than the default is the operator's choice.
    let may_grow = cfg!(not(feature = "small")) && slots == RING_SLOTS_DEFAULT;
    Ok(FrameRing::growing(slots, if may_grow { RING_SLOTS_GROWN } else { slots }, region)?)
}

fn hello(config: &AgentConfig, state: &StateDirectory, sampler: &Sampler) -> Hello {
    let uname = sampler.uname();
    Hello {
        host: state.host.0,
        boot: state.boot.0,
        instance: config.instance.clone().unwrap_or_else(|| uname.nodename.clone()),
        job: config.job.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        kernel: uname.release.clone(),
        labels: config.labels.0.clone(),
        interval_ms: config.interval_ms,
    }
}

const RING_SLOTS_DEFAULT: usize = 256;
/// A tick of a host with 4,000 containers has about 1,000 frames.
const RING_SLOTS_GROWN: usize = 2048;
/// Huge pages gain 5 to 27 % from here on (`strobe-hugepages plan` measures it).
const HUGE_FROM_BYTES: usize = 32 << 20;
