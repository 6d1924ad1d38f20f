//! Listening sockets, and the processes that own them.
//!
//! Only root and a process's own user may see its descriptors. Anybody else knows only the user who has made a socket.

use super::processes::HostProcesses;
use crate::kernel::sysfs::read_text;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct TcpListener {
    pub(super) address: SocketAddr,
    pub(super) uid: u32,
    pub(super) inode: u64,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct UnixListener {
    /// As its process sees it.
    pub(super) path: String,
    pub(super) inode: u64,
}

/// The services that listen in the agent's network namespace.
pub(super) struct PortOwners {
    procfs: PathBuf,
    ports: Vec<OwnedPort>,
    updates: u64,
}

struct OwnedPort {
    listener: TcpListener,
    /// `None` if it cannot be told.
    service: Option<String>,
}

/// What may be known of a process that could own a listener.
struct PossibleOwner<'a> {
    service: &'a str,
    uid: Option<u32>,
    inodes: Option<Vec<u64>>,
}

impl PortOwners {
    pub(super) fn new(procfs: &Path) -> Self {
        Self { procfs: procfs.to_owned(), ports: Vec::new(), updates: 0 }
    }

    /// Lists the listeners if that is due, and looks for the owners of new ones.
    pub(super) fn update(&mut self, table: &HostProcesses) {
        self.updates += 1;
        if self.updates % LIST_EVERY != 1 {
            return;
        }

        let listeners = tcp_listeners(&self.procfs.join("self"));
        self.ports.retain(|port| listeners.contains(&port.listener));
        let is_new = |listener: &TcpListener| self.ports.iter().all(|it| it.listener != *listener);
        let new: Vec<_> = listeners.into_iter().filter(is_new).collect();
        if new.is_empty() {
            return;
        }

        // systemd keeps a copy of the sockets that it passes to a service, so it comes last.
        let leaders = table.all.iter().rev().filter(|process| table.is_leader(process));
        let owners = Vec::from_iter(leaders.map(|process| {
            let directory = self.procfs.join(process.pid.to_string());
            let service = &process.owner.name;
            PossibleOwner { service, uid: user_of(&directory), inodes: socket_inodes(&directory) }
        }));
        for listener in new {
            let service = owner_of(listener, &owners).map(str::to_owned);
            self.ports.push(OwnedPort { listener, service });
        }
    }

    /// Returns a service's ports. One may come twice, for IPv4 and IPv6.
    pub(super) fn of_service(&self, name: &str) -> impl Iterator<Item = u16> {
        let own = self.ports.iter().filter(move |port| port.service.as_deref() == Some(name));
        own.map(|port| port.listener.address.port()).take(PORTS_MAX)
    }

    /// Returns the ports whose owner the agent may not see.
    pub(super) fn of_nobody(&self) -> impl Iterator<Item = u16> {
        let unowned = self.ports.iter().filter(|port| port.service.is_none());
        unowned.map(|port| port.listener.address.port())
    }
}

fn owner_of<'a>(listener: TcpListener, owners: &[PossibleOwner<'a>]) -> Option<&'a str> {
    let holds_it = |owner: &&PossibleOwner<'_>| {
        owner.inodes.as_ref().is_some_and(|inodes| inodes.contains(&listener.inode))
    };
    if let Some(owner) = owners.iter().find(holds_it) {
        return Some(owner.service);
    }

    let mut hidden = owners.iter().filter(|it| it.inodes.is_none() && it.uid == Some(listener.uid));
    let first = hidden.next()?;
    hidden.all(|other| other.service == first.service).then_some(first.service)
}

/// Returns the TCP listeners of a process's network namespace.
pub(super) fn tcp_listeners(process: &Path) -> Vec<TcpListener> {
    // The kernel lists listeners first, so the connections need not be read.
    let of_file = |name| {
        let lines = file_lines(&process.join(name)).skip(1);
        lines.map_while(|line| parse_tcp_listener(&line)).take(LISTENERS_MAX)
    };
    of_file("net/tcp").chain(of_file("net/tcp6")).collect()
}

/// Returns the Unix listeners of a process's network namespace that have a path.
pub(super) fn unix_listeners(process: &Path) -> Vec<UnixListener> {
    let lines = file_lines(&process.join("net/unix"));
    lines.filter_map(|line| parse_unix_listener(&line)).take(LISTENERS_MAX).collect()
}

/// Returns the targets of a process's first descriptors, unless they may not be seen. Listeners and logs are opened early.
pub(super) fn open_files(process: &Path) -> Option<Vec<PathBuf>> {
    let entries = fs::read_dir(process.join("fd")).ok()?.flatten().take(DESCRIPTORS_MAX);
    let targets: Vec<_> = entries.flat_map(|entry| fs::read_link(entry.path())).collect();

    // Root without CAP_SYS_PTRACE may list them, but not read the links.
    (!targets.is_empty()).then_some(targets)
}

pub(super) fn socket_inodes(process: &Path) -> Option<Vec<u64>> {
    let inode = |target: &PathBuf| {
        target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse::<u64>().ok()
    };
    Some(open_files(process)?.iter().filter_map(inode).collect())
}

/// Returns a process's effective user.
pub(super) fn user_of(process: &Path) -> Option<u32> {
    let status = read_text(&process.join("status"))?;
    let ids = status.lines().find_map(|line| line.strip_prefix("Uid:"))?;
    ids.split_ascii_whitespace().nth(1)?.parse().ok()
}

pub(super) fn file_lines(path: &Path) -> impl Iterator<Item = String> + use<> {
    let reader = File::open(path).ok().map(BufReader::new);
    let lines = reader.into_iter().flat_map(|reader| reader.split(b'\n').map_while(Result::ok));
    lines.map(|line| String::from_utf8_lossy(&line).into_owned())
}

/// Parses `0: 0100007F:1538 00000000:0000 0A 00000000:00000000 00:00000000 00000000 102 0 23456 …`.
pub(super) fn parse_tcp_listener(line: &str) -> Option<TcpListener> {
    let fields: Vec<_> = line.split_ascii_whitespace().take(10).collect();
    let [_, local, _, "0A", _, _, _, uid, _, inode] = *fields else { return None };
    let (digits, port) = local.split_once(':')?;

    // Each group of four bytes is printed as a number of this machine.
    let mut bytes = Vec::new();
    for word in digits.as_bytes().chunks(8) {
        #[expect(clippy::host_endian_bytes, reason = "the kernel has printed it so")]
        bytes.extend(u32::from_str_radix(str::from_utf8(word).ok()?, 16).ok()?.to_ne_bytes());
    }
    let ip = <[u8; 4]>::try_from(bytes.as_slice())
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(bytes.as_slice()).map(IpAddr::from))
        .ok()?;

    let address = SocketAddr::new(ip.to_canonical(), u16::from_str_radix(port, 16).ok()?);
    Some(TcpListener { address, uid: uid.parse().ok()?, inode: inode.parse().ok()? })
}

/// Parses `0000000000000000: 00000002 00000000 00010000 0001 01 23457 /run/redis.sock`.
pub(super) fn parse_unix_listener(line: &str) -> Option<UnixListener> {
    let (numbers, path) = line.split_at(line.find(" /")? + 1);
    let fields: Vec<_> = numbers.split_ascii_whitespace().collect();
    let [_, _, _, "00010000", "0001", _, inode] = *fields else { return None };
    Some(UnixListener { path: path.to_owned(), inode: inode.parse().ok()? })
}

/// Reading the list walks the kernel's table of all connections, which takes a millisecond even if it is empty.
const LIST_EVERY: u64 = 4;
const LISTENERS_MAX: usize = 512;
const DESCRIPTORS_MAX: usize = 256;
const PORTS_MAX: usize = 16;
