//! Picks the known servers out of the processes, and finds the address at which each database may be asked.

use super::kind::{DatabaseKind, ServiceKind};
use super::listeners::{
    TcpListener, file_lines, socket_inodes, tcp_listeners, unix_listeners, user_of,
};
use super::naming::{ServiceOwner, plain_name};
use super::processes::{HostProcess, HostProcesses};
use super::target::{ServerAddress, listening_pid};
use crate::collectors::common::FileRoots;
use crate::kernel::sysfs::read_text;
use nix::unistd::{AccessFlags, access};
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The first process of a database or a web server.
#[derive(Clone, Debug)]
pub(super) struct FoundServer {
    pub(super) name: String,
    pub(super) kind: ServiceKind,
    pub(super) owner: Arc<ServiceOwner>,
    pub(super) pid: u64,
    /// In ticks since boot.
    pub(super) started: u64,
    pub(super) program: String,
    pub(super) uid: u32,
    /// `None` for a web server, and for a database that the agent cannot reach.
    pub(super) address: Option<ServerAddress>,
    /// The path of its Unix socket, as it sees that itself.
    pub(super) socket: Option<String>,
    pub(super) port: Option<u16>,
}

/// The process of a database that is watched.
pub(super) struct KnownServer<'a> {
    pub(super) name: &'a str,
    pub(super) pid: u64,
    pub(super) started: u64,
}

/// Returns the servers that run, without the databases that are watched already.
pub(super) fn find_servers(
    table: &HostProcesses,
    roots: &FileRoots,
    watched: &[KnownServer<'_>],
) -> Vec<FoundServer> {
    let is_watched = |server: &FoundServer| {
        watched.iter().any(|it| (it.pid, it.started) == (server.pid, server.started))
    };
    let is_running = |known: &KnownServer<'_>| {
        table.find(known.pid).is_some_and(|it| it.stat.started == known.started)
    };
    let mut servers: Vec<FoundServer> = Vec::new();

    for mut server in first_processes(table, roots).filter(|server| !is_watched(server)) {
        if let ServiceKind::Database(kind) = server.kind {
            // One that does not listen is still starting, or is what a killed server has left behind.
            server.locate(kind, roots);
            if server.socket.is_none() && server.port.is_none() {
                continue;
            }
            let is_taken = servers.iter().any(|other| other.name == server.name)
                || watched.iter().any(|other| other.name == server.name && is_running(other));
            server.qualify_name(kind, is_taken);
        }
        if servers.iter().all(|other| other.name != server.name) {
            servers.push(server);
        }
    }
    servers
}

pub(super) fn find_web_servers(table: &HostProcesses, roots: &FileRoots) -> Vec<FoundServer> {
    first_processes(table, roots)
        .filter(|server| matches!(server.kind, ServiceKind::Web(_)))
        .collect()
}

/// Returns each process of a known kind that no other of its kind has started.
fn first_processes(table: &HostProcesses, roots: &FileRoots) -> impl Iterator<Item = FoundServer> {
    let kind_of = |process: &HostProcess| ServiceKind::of_process(process.stat.name.bytes());
    let first = table.all.iter().filter_map(move |process| {
        let kind = kind_of(process)?;
        let is_child = table.find(process.stat.parent).and_then(kind_of) == Some(kind);
        (!is_child).then(|| FoundServer::of(process, kind, &roots.procfs))?
    });
    first.take(CANDIDATES_MAX)
}

impl FoundServer {
    pub(super) fn directory(&self, procfs: &Path) -> PathBuf {
        procfs.join(self.pid.to_string())
    }

    /// Returns the directory that is `/` to the server, if the agent may enter that.
    pub(super) fn root(&self, roots: &FileRoots) -> Option<PathBuf> {
        match self.owner.container {
            None => Some(roots.rootfs.clone()),
            Some(_) => Some(self.directory(&roots.procfs).join("root")).filter(|it| it.is_dir()),
        }
    }

    fn of(process: &HostProcess, kind: ServiceKind, procfs: &Path) -> Option<Self> {
        Some(Self {
            name: process.owner.name.clone(),
            kind,
            owner: Arc::clone(&process.owner),
            pid: process.pid,
            started: process.stat.started,
            program: String::from_utf8_lossy(process.stat.name.bytes()).into_owned(),
            uid: user_of(&procfs.join(process.pid.to_string()))?,
            address: None,
            socket: None,
            port: None,
        })
    }

    /// Servers that have only their process's name are told apart by their ports.
    fn qualify_name(&mut self, kind: DatabaseKind, is_taken: bool) {
        let socket = plain_name(self.socket.as_deref().unwrap_or_default());
        let is_unusual =
            self.port.map_or_else(|| !is_usual_socket(&socket), |port| port != kind.default_port());
        let suffix = format!(":{}", self.port.map_or(socket, |port| port.to_string()));
        if (is_taken || self.owner.cgroup.is_none() && is_unusual) && !self.name.ends_with(&suffix)
        {
            self.name += &suffix;
        }
    }

    /// Prefers a Unix socket, over which the server knows the agent's user without a password.
    fn locate(&mut self, kind: DatabaseKind, roots: &FileRoots) {
        let directory = self.directory(&roots.procfs);
        let inodes = socket_inodes(&directory);

        if let Some(root) = self.root(roots) {
            let mut listeners = unix_listeners(&directory);
            listeners.retain(|listener| is_client_socket(kind, &listener.path));
            for listener in listeners {
                let path = root.join(listener.path.trim_start_matches('/'));
                let is_own = match &inodes {
                    Some(inodes) => inodes.contains(&listener.inode),
                    None => self.listens_at(&path),
                };
                if is_own && access(&path, AccessFlags::W_OK).is_ok() {
                    self.port =
                        listener.path.rsplit_once(".s.PGSQL.").and_then(|it| it.1.parse().ok());
                    self.socket = Some(listener.path);
                    self.address = Some(ServerAddress::Unix(path));
                    break;
                }
            }
        }

        let mut listeners = tcp_listeners(&directory);
        listeners.retain(|listener| match &inodes {
            Some(inodes) => inodes.contains(&listener.inode),
            None => listener.uid == self.uid,
        });

        // The default port may be that of another server of the same user, if this one has a socket of its own choice.
        let is_usual = self.socket.as_deref().is_none_or(is_usual_socket);
        let default = (is_usual || inodes.is_some()).then(|| kind.default_port());
        let Some(wanted) = self.port.or_else(|| titled_port(&directory)).or(default) else {
            return;
        };
        let Some(listener) = choose_listener(&listeners, wanted, inodes.is_some()) else { return };
        self.port = Some(listener.address.port());
        if self.address.is_none() {
            self.address = self.reachable(listener.address, &roots.procfs).map(ServerAddress::Tcp);
        }
    }

    /// Asks the kernel who listens at a socket of the server's user. Nothing is sent.
    fn listens_at(&self, path: &Path) -> bool {
        fs::metadata(path).is_ok_and(|file| file.uid() == self.uid)
            && listening_pid(path) == Some(self.pid)
    }

    /// Returns the address of a listener as the agent has to dial it.
    fn reachable(&self, bound: SocketAddr, procfs: &Path) -> Option<SocketAddr> {
        // Each network namespace has files of its own, which tells them apart without privileges.
        let namespace = |process: &Path| Some(fs::metadata(process.join("net/dev")).ok()?.ino());
        let directory = self.directory(procfs);
        let is_here = namespace(&directory)? == namespace(&procfs.join("self"))?;

        let ip = match bound.ip() {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) if is_here => Ipv4Addr::LOCALHOST.into(),
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) if is_here => Ipv6Addr::LOCALHOST.into(),
            ip if is_here => ip,
            // A user's own namespace can have any address, which would lead the agent to another machine.
            ip if ip.is_unspecified() && self.owner.is_system_container() => {
                private_address(&directory)?.into()
            }
            _ => return None,
        };
        Some(SocketAddr::new(ip, bound.port()))
    }
}

/// MySQL has a second socket for its X protocol.
fn is_client_socket(kind: DatabaseKind, path: &str) -> bool {
    match kind {
        DatabaseKind::Postgres => path.contains("/.s.PGSQL."),
        DatabaseKind::Mysql => !path.contains("mysqlx") && !path.contains("/.s.PGSQL."),
        DatabaseKind::Redis => !path.contains("/.s.PGSQL."),
    }
}

/// Listeners that are known only by their user may be another program's, so a doubtful one is not chosen.
fn choose_listener(listeners: &[TcpListener], port: u16, are_own: bool) -> Option<TcpListener> {
    let lowest = listeners.iter().min_by_key(|listener| listener.address.port());
    let on_port = listeners.iter().find(|listener| listener.address.port() == port);
    on_port.or_else(|| lowest.filter(|_| are_own)).copied()
}

/// Returns whether it is where packages put the socket of their only server.
fn is_usual_socket(path: &str) -> bool {
    ["/run/", "/var/run/", "/var/lib/mysql/", "/tmp/mysql.sock"]
        .iter()
        .any(|start| path.starts_with(start))
        && !path.contains(|character: char| character.is_ascii_digit())
}

/// Redis shows its address in its title, as in `redis-server 127.0.0.1:6379`. MySQL may have been given `--port`.
fn titled_port(process: &Path) -> Option<u16> {
    let title = read_text(&process.join("cmdline"))?;
    let mut words = title.split([' ', '\0']).skip(1);
    let option = words.clone().find_map(|word| word.strip_prefix("--port="));
    option.or_else(|| Some(words.next()?.rsplit_once(':')?.1))?.parse().ok()
}

/// Returns an address of a container on its bridge. In `fib_trie`, each address precedes the line with its type.
fn private_address(process: &Path) -> Option<Ipv4Addr> {
    let mut address = None;
    for line in file_lines(&process.join("net/fib_trie")).take(ROUTE_LINES_MAX) {
        match line.trim().strip_prefix("|-- ") {
            Some(text) => address = text.parse().ok().filter(Ipv4Addr::is_private),
            None if line.ends_with("/32 host LOCAL") && address.is_some() => return address,
            None => {}
        }
    }
    None
}

const CANDIDATES_MAX: usize = 64;
const ROUTE_LINES_MAX: usize = 1000;
