//! Reads Redis and Valkey by `INFO`, under the names of redis_exporter.

use super::connection::{AskError, LoginDenial, ReadOutcome, ServerConnection, ServerStream};
use crate::services::readings::ServiceReadings;
use crate::services::target::DatabaseTarget;
use std::collections::HashMap;
use std::io::{BufRead, Read};

pub(super) struct RedisReader {
    stream: ServerStream,
}

impl RedisReader {
    pub(super) fn open(target: &DatabaseTarget) -> Result<Self, AskError> {
        let password = target.read_password()?;
        let mut reader =
            Self { stream: ServerStream::new(ServerConnection::open(&target.address)?) };
        match (&target.user, &password) {
            (Some(user), Some(password)) => drop(reader.call(&["AUTH", user, password])?),
            (None, Some(password)) => drop(reader.call(&["AUTH", password])?),
            (_, None) => {}
        }
        Ok(reader)
    }

    pub(super) fn read(&mut self, out: &mut ServiceReadings<'_>) -> Result<ReadOutcome, AskError> {
        self.stream.begin_exchange();
        let is_full = put_info(&self.call(&["INFO"])?, out);
        Ok(ReadOutcome { is_full, ..ReadOutcome::default() })
    }

    /// Returns the text of a simple or a bulk reply.
    fn call(&mut self, words: &[&str]) -> Result<String, AskError> {
        let arguments = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len()));
        let request = format!("*{}\r\n{}", words.len(), arguments.collect::<String>());
        self.stream.send(request.as_bytes())?;

        let mut line = String::new();
        (&mut self.stream.0).take(LINE_BYTES_MAX).read_line(&mut line)?;
        match line.trim_end().split_at_checked(1) {
            None => Err(AskError::Closed),
            Some(("+", text)) => Ok(text.to_owned()),
            Some(("$", length)) => {
                let length: usize = length.parse().map_err(|_| AskError::Malformed)?;
                let bytes = self.stream.receive(length.saturating_add(2))?;
                Ok(String::from_utf8_lossy(&bytes).into_owned())
            }
            Some(("-", message)) => Err(classify(message)),
            Some(_) => Err(AskError::Malformed),
        }
    }
}

/// The first word of an error is its code. The limit on clients has none.
fn classify(message: &str) -> AskError {
    match message.split(' ').next().unwrap_or_default() {
        "NOAUTH" | "DENIED" => AskError::Denied(LoginDenial::NeedsPassword),
        "BUSY" => AskError::TimedOut,
        "LOADING" => AskError::Unavailable,
        _ if message.starts_with("ERR max number of clients") => AskError::Full,
        _ => AskError::Denied(LoginDenial::Refused(message.to_owned())),
    }
}

/// Returns whether the server takes no more clients.
pub(super) fn put_info(info: &str, out: &mut ServiceReadings<'_>) -> bool {
    let lines = info.lines().filter_map(|line| line.split_once(':'));
    let fields: HashMap<&str, &str> = lines.clone().collect();
    let text = |field: &str| fields.get(field).copied().unwrap_or_default();
    let value = |field: &str| match text(field) {
        "ok" | "up" => Some(1.0),
        "err" | "down" => Some(0.0),
        digits => digits.parse::<f64>().ok(),
    };

    for (field, name) in FIELDS {
        value(field).inspect(|value| out.put(name, *value));
    }
    let primary = [("master_host", text("master_host")), ("master_port", text("master_port"))];
    value("master_link_status").inspect(|up| out.put_with("redis_master_link_up", &primary, *up));

    // An error is listed only once it has occurred, and a rate would miss the first ones.
    if info.contains("# Errorstats") && !fields.contains_key("errorstat_OOM") {
        out.put_with("redis_errors_total", &[("err", "OOM")], 0.0);
    }
    let lists =
        lines.filter(|(field, _)| field.starts_with("db") || field.starts_with("errorstat_"));
    for (field, list) in lists.take(LISTS_MAX) {
        let error = field.strip_prefix("errorstat_");
        for (key, count) in list.split(',').filter_map(|pair| pair.split_once('=')) {
            let (name, label) = match (error, key) {
                (Some(error), "count") => ("redis_errors_total", ("err", error)),
                (None, "keys") => ("redis_db_keys", ("db", field)),
                (None, "expires") => ("redis_db_keys_expiring", ("db", field)),
                _ => continue,
            };
            count.parse().into_iter().for_each(|count| out.put_with(name, &[label], count));
        }
    }

    value("maxclients").is_some_and(|limit| value("connected_clients") >= Some(limit))
}

const FIELDS: [(&str, &str); 21] = [
    ("uptime_in_seconds", "redis_uptime_in_seconds"),
    ("connected_clients", "redis_connected_clients"),
    ("blocked_clients", "redis_blocked_clients"),
    ("maxclients", "redis_config_maxclients"),
    ("used_memory", "redis_memory_used_bytes"),
    ("used_memory_rss", "redis_memory_used_rss_bytes"),
    ("maxmemory", "redis_memory_max_bytes"),
    ("total_commands_processed", "redis_commands_processed_total"),
    ("total_connections_received", "redis_connections_received_total"),
    ("rejected_connections", "redis_rejected_connections_total"),
    ("keyspace_hits", "redis_keyspace_hits_total"),
    ("keyspace_misses", "redis_keyspace_misses_total"),
    ("evicted_keys", "redis_evicted_keys_total"),
    ("expired_keys", "redis_expired_keys_total"),
    ("total_net_input_bytes", "redis_net_input_bytes_total"),
    ("total_net_output_bytes", "redis_net_output_bytes_total"),
    ("rdb_changes_since_last_save", "redis_rdb_changes_since_last_save"),
    ("rdb_last_save_time", "redis_rdb_last_save_timestamp_seconds"),
    ("rdb_last_bgsave_status", "redis_rdb_last_bgsave_status"),
    ("aof_last_write_status", "redis_aof_last_write_status"),
    ("connected_slaves", "redis_connected_slaves"),
];
/// For the databases and the kinds of errors together.
const LISTS_MAX: usize = 48;
const LINE_BYTES_MAX: u64 = 300;
