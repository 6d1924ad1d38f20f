//! Feeds every parser of this module, for the fuzz target `services` and a seeded test.

use super::{database, listeners, naming, processes, web};

pub(crate) fn parse_all(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let _ = listeners::parse_tcp_listener(&text);
    let _ = listeners::parse_unix_listener(&text);
    let _ = naming::parse_cgroup(&text);
    let _ = processes::parse_limit(bytes);
    let _ = web::line::parse_request(bytes);
    database::parse_replies(bytes);
}
