//! Connections to the database, and statements with many rows. Data reaches it only as parameters.

use super::settings::MysqlSettings;
use mysql::prelude::Queryable;
use mysql::{Conn, OptsBuilder, SslOpts, Value};
use std::net::ToSocketAddrs;
use std::time::Duration;

/// Why the archive cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum MysqlError {
    #[error("cannot read broker.mysql.password_file: {0}")]
    Password(String),
    #[error("cannot connect to {place}: {why}")]
    Connect { place: String, why: String, is_refused_by_server: bool },
    #[error("{}", describe(.0))]
    Statement(#[from] mysql::Error),
    #[error("the table {0} has a row that Strobe did not write; remove it")]
    Malformed(&'static str),
    #[error("its tables have version {0}, which a newer Strobe wrote; upgrade this broker")]
    Version(i64),
    #[error("cannot read the local logs: {0}")]
    Store(#[from] strobe_log_store::LogStoreError),
    #[error("{0}")]
    Refused(String),
}

/// An `INSERT` for any number of rows.
#[derive(Clone, Copy, Debug)]
pub struct RowInsert {
    /// The table, with its columns in parentheses.
    pub into: &'static str,
    /// The assignments for a row whose key exists.
    pub on_duplicate: &'static str,
}

/// Opens a connection on which no reply is awaited for longer than `timeout`.
pub fn connect(settings: &MysqlSettings, timeout: Duration) -> Result<Conn, MysqlError> {
    let address = &settings.address;
    let password = settings.password.as_ref().map(|source| source.read()).transpose();
    let tls = SslOpts::default().with_root_cert_path(settings.ca.clone());
    let options = OptsBuilder::new()
        .user(Some(&address.user))
        .pass(password.map_err(|why| MysqlError::Password(why.to_string()))?)
        .db_name(Some(&address.database))
        .tcp_port(address.port)
        .socket(address.socket.as_ref())
        .prefer_socket(false)
        .ssl_opts(settings.requires_tls.then_some(tls))
        .tcp_connect_timeout(Some(timeout.min(CONNECT_TIMEOUT)))
        .read_timeout(Some(timeout))
        .write_timeout(Some(timeout))
        .stmt_cache_size(STATEMENTS_MAX)
        .init(SESSION.to_vec());

    let mut why = String::new();
    let mut is_refused_by_server = false;
    for host in candidate_hosts(settings) {
        let error = match Conn::new(options.clone().ip_or_hostname(Some(host))) {
            Ok(connection) => return Ok(connection),
            Err(error) => error,
        };
        why = describe(&error);
        is_refused_by_server = matches!(error, mysql::Error::MySqlError(_));

        // The server was found. If it hangs, its other addresses would each take the whole timeout again.
        if is_refused_by_server || matches!(error, mysql::Error::CodecError(_)) {
            break;
        }
    }
    let place = address.socket.clone();
    let place = place.unwrap_or_else(|| format!("{}:{}", address.host, address.port));
    Err(MysqlError::Connect { place, why, is_refused_by_server })
}

/// Makes the server end the connection's following queries after `timeout_ms`.
pub(super) fn limit_statements(connection: &mut Conn, timeout_ms: u64) -> Result<(), MysqlError> {
    // MariaDB's versions begin at 10, and MySQL's are below.
    let is_mariadb = connection.server_version().0 >= 10;
    let timeout_ms = timeout_ms.max(1);
    let statements = [
        format!("SET max_statement_time = {}.{:03}", timeout_ms / 1000, timeout_ms % 1000),
        format!("SET max_execution_time = {timeout_ms}"),
    ];
    let likely = usize::from(!is_mariadb);
    match connection.query_drop(&statements[likely]) {
        Err(mysql::Error::MySqlError(_)) => Ok(connection.query_drop(&statements[1 - likely])?),
        outcome => Ok(outcome?),
    }
}

/// Returns `(?,?,…)` for a list that is not empty, and appends its values to `parameters`.
///
/// The last value is repeated, so that lists of all lengths share a few prepared statements.
pub(super) fn value_list(values: &[Value], parameters: &mut Vec<Value>) -> String {
    let count = values.len().next_power_of_two();
    let padding = values.last().into_iter().cycle();
    parameters.extend(values.iter().chain(padding).take(count).cloned());
    placeholders(count)
}

impl RowInsert {
    /// Inserts the rows in their order.
    pub fn execute(
        self,
        connection: &mut impl Queryable,
        rows: Vec<Vec<Value>>,
    ) -> Result<(), MysqlError> {
        let row = placeholders(rows.first().map_or(0, Vec::len));
        let mut rows = rows.into_iter();
        for count in STATEMENT_ROWS {
            while rows.len() >= count {
                let values = vec![row.as_str(); count].join(",");
                let Self { into, on_duplicate } = self;
                let sql = format!(
                    "INSERT INTO {into} VALUES {values} ON DUPLICATE KEY UPDATE {on_duplicate}"
                );
                connection.exec_drop(sql, Vec::from_iter(rows.by_ref().take(count).flatten()))?;
            }
        }
        Ok(())
    }
}

impl MysqlError {
    /// Returns whether the server refused a statement. The connection is then still usable.
    pub(crate) fn is_refusal(&self) -> bool {
        matches!(self, Self::Statement(mysql::Error::MySqlError(_)))
    }

    /// Returns whether the server ended a statement for [`limit_statements`].
    pub(super) fn is_timeout(&self) -> bool {
        // `ER_STATEMENT_TIMEOUT` of MariaDB, and `ER_QUERY_TIMEOUT` of MySQL.
        matches!(self, Self::Statement(mysql::Error::MySqlError(error)) if [1969, 3024].contains(&error.code))
    }
}

/// The client tries only a name's first address, and `localhost` is often `::1` for a server on `127.0.0.1`.
fn candidate_hosts(settings: &MysqlSettings) -> Vec<String> {
    let address = &settings.address;
    // A certificate is checked against the name.
    if !settings.requires_tls
        && address.socket.is_none()
        && let Ok(resolved) = (address.host.as_str(), address.port).to_socket_addrs()
    {
        return resolved.map(|resolved| resolved.ip().to_string()).collect();
    }
    vec![address.host.clone()]
}

fn placeholders(count: usize) -> String {
    format!("({})", vec!["?"; count].join(","))
}

fn describe(error: &mysql::Error) -> String {
    match error {
        mysql::Error::MySqlError(error) => format!("{} (error {})", error.message, error.code),
        mysql::Error::IoError(error) => error.to_string(),
        mysql::Error::CodecError(error) => format!("the connection failed or timed out ({error})"),
        mysql::Error::DriverError(mysql::DriverError::TlsNotSupported) => {
            "the server has no TLS; give it a certificate, or set broker.mysql.tls to off".into()
        }
        mysql::Error::DriverError(error) => error.to_string(),
        // These would quote the row, and with it log text.
        mysql::Error::FromRowError(_) | mysql::Error::FromValueError(_) => {
            "a table has columns of unexpected types".to_owned()
        }
        other => other.to_string(),
    }
}

const SESSION: [&str; 3] = [
    // No byte of a line is converted.
    "SET NAMES binary",
    // The timeouts free the locks of a broker that hangs, and keep a schema change from blocking the table.
    "SET sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', autocommit = 1, wait_timeout = 90, \
     innodb_lock_wait_timeout = 20, lock_wait_timeout = 5",
    // Without gap locks, brokers that write different sources do not wait for each other.
    "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
];
/// The numbers of rows for which statements are prepared.
const STATEMENT_ROWS: [usize; 5] = [256, 64, 16, 4, 1];
const STATEMENTS_MAX: usize = 64;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
