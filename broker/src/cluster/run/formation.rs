//! How an empty broker finds or founds its cluster. It does so before it starts, so it never serves anybody by itself.
//!
//! It asks each other seed to let it join, and meanwhile answers the same request with [`empty_answer`]. Only the first seed
//! founds, and only if all others have given that answer in one round. Silence never counts, so a lost disk cannot
//! found a second cluster.

use super::handle::{RAFT_FILE, random_disk_id, random_id};
use super::join::request_to_join;
use crate::cluster::keys::FormationSettings;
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
use strobe_wire::link::DistrustReason;
use strobe_wire::link::{Alpn, LinkEvent, LinkSocket, QuicLink};
use strobe_wire::lookup::addresses;
use strobe_wire::message::{ControlMessage, IncomingMessage, MessageReader, encode};
use strobe_wire::pki::{CertificateAuthority, EnrolmentToken};

/// This broker's place in a cluster, not saved yet.
pub(crate) enum FoundPlace {
    Founder { identity: NodeIdentity, name: String },
    Member(NodeIdentity),
}

/// Returns once there is a place, or at a signal to stop.
pub(crate) fn find_place(
    settings: &FormationSettings,
    authority: &CertificateAuthority,
    socket: &mut LinkSocket,
    link: &mut QuicLink,
) -> io::Result<FoundPlace> {
    // The programs block these signals before they start a broker.
    let signals = SignalFd::with_flags(
        &SigSet::from_iter([Signal::SIGINT, Signal::SIGTERM]),
        SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC,
    )?;
    let stopping = StopFlag::default();
    let token = join_token(authority);

    std::thread::scope(|scope| {
        let search = scope.spawn(|| search(settings, token, &stopping));
        while !search.is_finished() {
            if matches!(signals.read_signal(), Ok(Some(_))) {
                stopping.set();
            }
            answer_as_empty(&settings.name, socket, link);
            sleep_until(monotonic() + ANSWER_EVERY);
        }
        link.close_all(monotonic(), STARTING);
        socket.transmit(monotonic(), link);

        let place = search.join().expect("the search does not panic").map_err(Error::other)?;
        place
            .filter(|_| !stopping.is_set())
            .ok_or_else(|| Error::other("stopped while waiting for the seeds"))
    })
}

impl FoundPlace {
    /// Writes the Raft store, whole or not at all.
    pub(crate) fn save(&self, dir: &Path) -> io::Result<()> {
        let draft = dir.join(RAFT_FILE).with_added_extension("anew");
        drop(std::fs::remove_file(&draft));
        let database = database::create(&draft).map_err(Error::other)?;
        match self {
            Self::Founder { identity, name } => {
                RaftStore::init(&database, *identity, name, &AgreedState::default())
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
    stopping: &StopFlag,
) -> Result<Option<FoundPlace>, String> {
    let FormationSettings { name, seeds, .. } = settings;
    let disk = random_disk_id()?;
    let mut answers = BTreeMap::new();
    loop {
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

        if seeds.first() == Some(name)
            && answers.iter().all(|(seed, why)| *why == empty_answer(seed))
        {
            log::warn!("no seed has a cluster, so this broker founds one");
            let identity = NodeIdentity { cluster: random_id()?, broker: 1, disk };
            return Ok(Some(FoundPlace::Founder { identity, name: name.clone() }));
        }
        sleep_until(monotonic() + ASK_EVERY);
    }
}

fn ask(seed: &str, name: &str, token: EnrolmentToken, disk: u64) -> Result<NodeIdentity, String> {
    let mut failure = "no reply (UDP)".to_owned();
    for remote in addresses(seed).map_err(|why| why.to_string())? {
        match request_to_join(remote, token, name.to_owned(), disk) {
            Ok(Some(joined)) => {
                return Ok(NodeIdentity { cluster: joined.cluster, broker: joined.broker, disk });
            }
            Ok(None) => {}
            Err(why) if why == empty_answer(seed) => return Err(why),
            Err(why) if why.contains(&DistrustReason::BrokerForeign.to_string()) => {
                "it has another cluster secret, or none".clone_into(&mut failure);
            }
            Err(why) => {
                failure =
                    why.replace("the token is from its cluster", "it has the same cluster secret");
            }
        }
    }
    Err(failure)
}

fn answer_as_empty(name: &str, socket: &mut LinkSocket, link: &mut QuicLink) {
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
                        if matches!(*message, ControlMessage::Join { .. }) =>
                    {
                        _ = link.send(
                            conn,
                            stream,
                            &mut [encode(&ControlMessage::Refused { why: empty_answer(name) })],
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

/// It names the broker, because an outdated DNS record may lead to another. Other versions compare this text.
fn empty_answer(name: &str) -> String {
    format!("{name} is empty, and waits for a cluster too")
}

const STARTING: &str = "this broker has not joined its cluster yet";
const ANSWER_EVERY: Duration = Duration::from_millis(10);
const ASK_EVERY: Duration = Duration::from_secs(1);
