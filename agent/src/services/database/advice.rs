//! The one command that lets the agent read a database.
//!
//! People run it as root, and a local user chooses the paths of a server. So only plain text goes into it.

use super::connection::LoginDenial;
use crate::services::finding::FoundServer;
use crate::services::kind::DatabaseKind;
use crate::services::naming::is_name_character;
use crate::services::readings::AccessProblem;
use crate::services::target::{DatabaseTarget, ServerAddress, user_name};

/// For a login that has failed.
pub(super) fn login(
    name: &str,
    target: &DatabaseTarget,
    server: Option<&FoundServer>,
    denial: &LoginDenial,
) -> AccessProblem {
    let user = plain(&target.user_name());
    let is_local = matches!(target.address, ServerAddress::Unix(_)) && target.password.is_none();
    let statement = match (target.kind, server) {
        _ if !is_local || !matches!(denial, LoginDenial::Refused(_)) => None,
        (DatabaseKind::Postgres, Some(_)) => {
            Some(format!("create role \"{user}\" login in role pg_monitor"))
        }
        // Its root account exists, and has a password. That of a container does not know the host's users.
        (DatabaseKind::Mysql, Some(server))
            if user != "root" && server.owner.container.is_none() =>
        {
            Some(mysql_account(&user, is_mariadb(server)))
        }
        _ => None,
    };

    if let Some((statement, server)) = statement.zip(server) {
        let command = client_command(target.kind, server, &statement);
        let reason = "needs a grant, which a replica gets from its primary".to_owned();
        return AccessProblem { reason, command };
    }
    let reason = match denial {
        LoginDenial::Impossible(why) => why.clone(),
        LoginDenial::Refused(why) if target.password.is_some() => {
            format!("refuses the login: {why}")
        }
        _ => format!("needs a password. {WHERE_TO_SET}"),
    };
    AccessProblem { reason, command: setting(name, target.kind, Some(target)) }
}

/// For a login that may not see all.
pub(super) fn grant(
    target: &DatabaseTarget,
    server: Option<&FoundServer>,
    is_mariadb: bool,
) -> AccessProblem {
    let user = plain(&target.user_name());
    let statement = match (target.kind, &target.address) {
        (DatabaseKind::Mysql, ServerAddress::Unix(_)) => mysql_account(&user, is_mariadb),
        (DatabaseKind::Mysql, _) => mysql_grant(&format!("`{user}`"), is_mariadb),
        _ => format!("grant pg_monitor to \"{user}\""),
    };
    let command = match server {
        Some(server) => client_command(target.kind, server, &statement),
        None => statement,
    };
    AccessProblem { reason: "needs a grant for its locks and replication".to_owned(), command }
}

/// For a found server without an address that the agent can reach.
pub(super) fn unreachable(name: &str, kind: DatabaseKind) -> AccessProblem {
    let reason = format!("has no address that the agent can reach. {WHERE_TO_SET}");
    AccessProblem { reason, command: setting(name, kind, None) }
}

fn setting(name: &str, kind: DatabaseKind, target: Option<&DatabaseTarget>) -> String {
    let user = match (target.and_then(|target| target.user.as_deref()), kind) {
        (Some(user), _) => format!("{}@", plain(user)),
        (None, DatabaseKind::Redis) => String::new(),
        (None, _) => "USER@".to_owned(),
    };

    // A path through /proc ends with its process.
    let place = match target.map(|target| &target.address) {
        Some(ServerAddress::Unix(path)) if !path.starts_with("/proc") => {
            format!("localhost socket={}", plain(&path.to_string_lossy()))
        }
        Some(ServerAddress::Unix(_)) | None => "HOST:PORT".to_owned(),
        Some(address) => address.to_string(),
    };
    let scheme = kind.label();
    format!("\"{name}\" = \"{scheme}://{user}{place} password_file=PATH\"")
}

fn client_command(kind: DatabaseKind, server: &FoundServer, statement: &str) -> String {
    let socket = plain(server.socket.as_deref().unwrap_or_default());
    let client = match kind {
        DatabaseKind::Postgres => {
            let (directory, port) = socket.rsplit_once("/.s.PGSQL.").unwrap_or_default();
            let is_usual = matches!(directory, "" | "/run/postgresql" | "/var/run/postgresql");
            let host = if is_usual { String::new() } else { format!(" -h {directory}") };
            let port =
                if matches!(port, "" | "5432") { String::new() } else { format!(" -p {port}") };
            format!("psql{host}{port} -d postgres -c")
        }
        _ => {
            // Some packages load the plugin, so its installation may fail, and the rest has to run all the same.
            let program = if is_mariadb(server) { "mariadb" } else { "mysql --force" };
            let is_usual = socket.is_empty() || socket.ends_with("/run/mysqld/mysqld.sock");
            let option = if is_usual { String::new() } else { format!(" -S {socket}") };
            format!("{program}{option} -e")
        }
    };

    let runner = match (&server.owner.container, kind) {
        (Some(container), _) => {
            let path = server.owner.cgroup.as_deref().unwrap_or_default();
            let runtime = if path.contains("libpod") { "podman" } else { "docker" };
            format!("sudo {runtime} exec -u {} {container}", server.uid)
        }
        (None, DatabaseKind::Postgres) => format!("sudo -u {}", plain(&user_name(server.uid))),
        (None, _) => "sudo".to_owned(),
    };
    format!("{runner} {client} '{statement}'")
}

/// The statement is replicated, and must not stop a replica that has the account already.
fn mysql_account(user: &str, is_mariadb: bool) -> String {
    let account = format!("`{user}`@localhost");
    let install = if is_mariadb { "" } else { INSTALL_PLUGIN };
    let plugin = if is_mariadb { "via unix_socket" } else { "with auth_socket" };
    let grant = mysql_grant(&account, is_mariadb);
    format!("{install}create user if not exists {account} identified {plugin}; {grant}")
}

fn mysql_grant(account: &str, is_mariadb: bool) -> String {
    let replication = if is_mariadb { "slave monitor" } else { "replication client" };
    format!("grant process, {replication} on *.* to {account}")
}

fn is_mariadb(server: &FoundServer) -> bool {
    server.program == "mariadbd"
}

fn plain(text: &str) -> String {
    text.chars()
        .map(|character| if is_name_character(character) { character } else { '_' })
        .collect()
}

const INSTALL_PLUGIN: &str = "install plugin auth_socket soname \"auth_socket.so\"; ";
const WHERE_TO_SET: &str = "Put a password into a file that the agent may read, add this line under [agent.service] in its \
     configuration, and restart it";
