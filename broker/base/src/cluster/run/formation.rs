//! How an empty broker finds or founds its cluster. It does so before it starts, so it never serves anybody by itself.
//!
//! It asks each other seed to let it join, and meanwhile answers the same request as [`WaitingSeed::Empty`]. Only the first seed
//! founds, and only if all others have given that answer in one round. Silence never counts, so a lost disk cannot
//! found a second cluster.

use super::handle::{RAFT_FILE, random_disk_id, random_id};
use super::join::{JoinError, request_to_join};
use crate::cluster::join_terms::WaitingSeed;
use crate::cluster::keys::FormationSettings;
use crate::cluster::released_join::{read_waiting, write_waiting};
use crate::cluster::secret::join_token;
use crate::system::clock::{monotonic, sleep_until, wall_s};
use crate::system::database;
use crate::system::threads::StopFlag;
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use std::collections::BTreeMap;
use std::io::{self, Error};
use std::path::Path;
use std::time::Duration;
use strobe_cluster::{AgreedState, NodeIdentity, RaftStore};
use strobe_journal::disk;
use strobe_wire::link::{Alpn, CloseReason, DistrustReason, LinkEvent, LinkSocket, QuicLink};
use strobe_wire::lookup::addresses;
use strobe_wire::message::{ControlMessage, IncomingMessage, MessageReader, encode};
use strobe_wire::pki::{CertificateAuthority, EnrolmentToken};

/// This broker's place in a cluster, not saved yet.
pub enum FoundPlace {
    Founder {
        identity: NodeIdentity,
        name: String,
    },
    /// It founds a cluster from the agreed state in a backup.
    Restorer {
        identity: NodeIdentity,
        name: String,
        image: Vec<u8>,
    },
    Member(NodeIdentity),
}

/// Why a seed has not admitted this broker.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum SeedError {
    #[error("it is empty, and waits for a cluster too")]
    Empty,
    #[error("no reply (UDP)")]
    Silence,
    #[error("it has another cluster secret, or none")]
    OtherSecret,
    #[error(
        "cannot reach the broker at {remote}: {why}. Check that a broker is running there, that its UDP port is open, and that it has the same cluster secret"
    )]
    Closed { remote: std::net::SocketAddr, why: CloseReason },
    #[error("{0}")]
    Other(String),
}

/// The socket of a broker that has not started yet.
pub struct WaitingListener<'a> {
    pub socket: &'a mut LinkSocket,
    pub link: &'a mut QuicLink,
}

/// Returns once there is a place, or at a signal to stop. `check_founding` fails if a new cluster would be a mistake,
/// and returns a reason to wait if that cannot be told yet.
pub fn find_place(
    settings: &FormationSettings,
    authority: &CertificateAuthority,
    listener: WaitingListener<'_>,
    check_founding: &(dyn Fn(&StopFlag) -> Result<Option<String>, String> + Sync),
) -> io::Result<FoundPlace> {
    let token = join_token(authority);
    listener.answer_during(&write_waiting(&settings.name, &WaitingSeed::Empty), |stopping| {
        search(settings, token, check_founding, stopping)
    })
}

impl WaitingListener<'_> {
    /// Refuses each request to join with `answer`, until `search` has a place or has seen its flag set.
    pub(super) fn answer_during(
        self,
        answer: &str,
        search: impl FnOnce(&StopFlag) -> Result<Option<FoundPlace>, String> + Send,
    ) -> io::Result<FoundPlace> {
        let Self { socket, link } = self;
        let place = run_until_signal(search, || answer_joins(answer, socket, link));
        link.close_all(monotonic(), STARTING);
        socket.transmit(monotonic(), link);
        place?.map_err(Error::other)?.ok_or_else(|| Error::other(STOPPED))
    }
}

/// Runs `work` on another thread, and `meanwhile` often on this one. SIGINT and SIGTERM set the flag, and make it fail.
pub fn run_until_signal<T: Send>(
    work: impl FnOnce(&StopFlag) -> T + Send,
    mut meanwhile: impl FnMut(),
) -> io::Result<T> {
    // The programs block these signals before they start a broker.
    let signals = SignalFd::with_flags(
        &SigSet::from_iter([Signal::SIGINT, Signal::SIGTERM]),
        SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC,
    )?;
    let stopping = StopFlag::default();

    std::thread::scope(|scope| {
        let work = scope.spawn(|| work(&stopping));
        while !work.is_finished() {
            if matches!(signals.read_signal(), Ok(Some(_))) {
                stopping.set();
            }
            meanwhile();
            sleep_until(monotonic() + ANSWER_EVERY);
        }
        let outcome = work.join().expect("the work does not panic");
        if stopping.is_set() { Err(Error::other(STOPPED)) } else { Ok(outcome) }
    })
}

impl FoundPlace {
    /// New ids keep the restored cluster apart from the old one, whose brokers may still be running.
    pub fn restorer(broker: u64, name: String, image: Vec<u8>) -> Result<Self, String> {
        let identity = NodeIdentity { cluster: random_id()?, broker, disk: random_disk_id()? };
        Ok(Self::Restorer { identity, name, image })
    }

    /// Writes the Raft store, whole or not at all.
    pub fn save(&self, dir: &Path) -> io::Result<()> {
        let draft = dir.join(RAFT_FILE).with_added_extension("anew");
        // Usually there is none. What keeps one from being removed also fails the next step.
        drop(std::fs::remove_file(&draft));
        let database = database::create(&draft).map_err(Error::other)?;
        match self {
            Self::Founder { identity, name } => {
                RaftStore::init(&database, *identity, name, &AgreedState::default())
            }
            Self::Restorer { identity, name, image } => {
                RaftStore::restore(&database, *identity, name, image)
            }
            Self::Member(identity) => RaftStore::join(&database, *identity),
        }
        .map_err(Error::other)?;

        drop(database);
        disk::rename(&draft, &dir.join(RAFT_FILE))?;
        disk::sync_dir(dir)
    }
}

fn search(
    settings: &FormationSettings,
    token: EnrolmentToken,
    check_founding: &dyn Fn(&StopFlag) -> Result<Option<String>, String>,
    stopping: &StopFlag,
) -> Result<Option<FoundPlace>, String> {
    let FormationSettings { name, seeds, .. } = settings;
    let disk = random_disk_id()?;
    let mut answers = BTreeMap::new();
    let mut obstacle = None;
    while !stopping.is_set() {
        for seed in seeds.iter().filter(|seed| *seed != name) {
            if stopping.is_set() {
                return Ok(None);
            }
            match ask(seed, name, token, disk) {
                Ok(identity) => {
                    log::warn!("joined the cluster at {seed} as broker {}", identity.broker);
                    return Ok(Some(FoundPlace::Member(identity)));
                }
                Err(why) if answers.get(seed) == Some(&why) => {}
                Err(why) => {
                    log::warn!("waiting for a cluster: {seed}: {why}");
                    answers.insert(seed, why);
                }
            }
        }

        if seeds.first() == Some(name) && answers.values().all(|why| *why == SeedError::Empty) {
            match check_founding(stopping)? {
                None => {
                    log::warn!("no seed has a cluster, so this broker founds one");
                    let identity = NodeIdentity { cluster: random_id()?, broker: 1, disk };
                    return Ok(Some(FoundPlace::Founder { identity, name: name.clone() }));
                }
                Some(why) if obstacle.as_ref() == Some(&why) => {}
                Some(why) => log::warn!("waiting to found a cluster: {}", obstacle.insert(why)),
            }
        }
        sleep_until(monotonic() + ASK_EVERY);
    }
    Ok(None)
}

pub(super) fn ask(
    seed: &str,
    name: &str,
    token: EnrolmentToken,
    disk: u64,
) -> Result<NodeIdentity, SeedError> {
    let mut failure = SeedError::Silence;
    for remote in addresses(seed).map_err(|why| SeedError::Other(why.to_string()))? {
        match request_to_join(remote, token, name.to_owned(), disk) {
            Ok(Some(joined)) => {
                return Ok(NodeIdentity { cluster: joined.cluster, broker: joined.broker, disk });
            }
            Ok(None) => {}
            Err(JoinError::Refused(why))
                if read_waiting(seed, &why) == Some(WaitingSeed::Empty) =>
            {
                return Err(SeedError::Empty);
            }
            Err(JoinError::Closed {
                why: CloseReason::Distrust(DistrustReason::BrokerForeign),
                ..
            }) => failure = SeedError::OtherSecret,
            Err(JoinError::Closed { remote, why }) => failure = SeedError::Closed { remote, why },
            Err(why) => failure = SeedError::Other(why.to_string()),
        }
    }
    Err(failure)
}

fn answer_joins(answer: &str, socket: &mut LinkSocket, link: &mut QuicLink) {
    let now = monotonic();
    link.set_wall_s(wall_s());
    drop(socket.receive(now, link));
    link.on_timeout(now);

    while let Some(event) = link.poll() {
        match event {
            LinkEvent::Connected { conn, alpn, .. } if alpn != Alpn::Enrol => {
                link.close(now, conn, STARTING);
            }
            LinkEvent::Readable { conn, stream } => {
                // A request to join fits into one datagram. An agent would take a refusal as final, so it gets none.
                let mut reader = MessageReader::default();
                _ = link.recv(conn, stream, &mut reader);
                match reader.pull() {
                    Ok(Some(IncomingMessage::Control(message)))
                        if matches!(
                            *message,
                            ControlMessage::Join { .. }
                                | ControlMessage::AskTerms { .. }
                                | ControlMessage::ReleasedJoin { .. }
                        ) =>
                    {
                        _ = link.send(
                            conn,
                            stream,
                            &mut [encode(&ControlMessage::Refused { why: answer.to_owned() })],
                        );
                    }
                    Ok(None) => {}
                    _ => link.close(now, conn, STARTING),
                }
            }
            _ => {}
        }
    }
    socket.transmit(now, link);
}

const STARTING: &str = "this broker has not joined its cluster yet";
const ANSWER_EVERY: Duration = Duration::from_millis(10);
const STOPPED: &str = "stopped while waiting for the other brokers or the archive";
pub(super) const ASK_EVERY: Duration = Duration::from_secs(1);
