//! Lists of hosts as brokers send them to each other, and how several lists become one.

use std::collections::BTreeMap;
use strobe_wire::message::{ControlMessage, HostInfo, IncomingMessage, MessageReader, encode};

/// Encodes hosts as one control message after another.
pub fn encode_hosts(hosts: Vec<HostInfo>) -> Vec<u8> {
    hosts.into_iter().flat_map(|info| encode(&ControlMessage::Host(info))).collect()
}

/// Decodes another broker's list of hosts.
pub fn decode_hosts(body: &[u8]) -> Result<Vec<HostInfo>, String> {
    let mut reader = MessageReader::default();
    reader.push(body);

    let mut hosts = Vec::new();
    while let Some(incoming) = reader.pull().map_err(|why| why.to_string())? {
        match incoming {
            IncomingMessage::Control(message) => match *message {
                ControlMessage::Host(info) => hosts.push(info),
                _ => return Err("its host list contains an unexpected message".to_owned()),
            },
            IncomingMessage::Frame(_) => {
                return Err("its host list contains a frame".to_owned());
            }
        }
    }
    Ok(hosts)
}

/// Keeps one record of each host: that of the broker to which it is connected, or which saw it last.
pub fn newest(all: impl IntoIterator<Item = HostInfo>) -> Vec<HostInfo> {
    let mut hosts: BTreeMap<u128, HostInfo> = BTreeMap::new();
    for info in all {
        let known = hosts.entry(info.hello.host).or_insert_with(|| info.clone());
        let first_seen_ms = known.first_seen_ms.min(info.first_seen_ms);
        let rank = |info: &HostInfo| (info.connected, info.last_seen_ms);
        if rank(known) < rank(&info) {
            *known = info;
        }

        // A host does not become new by moving to another broker.
        known.first_seen_ms = first_seen_ms;
    }
    hosts.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::message::Hello;

    #[test]
    fn of_a_host_that_moved_the_last_account_counts() {
        let info = |host, first_seen_ms, last_seen_ms, connected| HostInfo {
            hello: Hello { host, ..Hello::default() },
            first_seen_ms,
            last_seen_ms,
            connected,
        };
        let all = [info(1, 5, 70, false), info(1, 60, 65, true), info(2, 1, 9, false)];
        let told = decode_hosts(&encode_hosts(all.to_vec())).unwrap();
        assert_eq!(told, all);
        assert_eq!(newest(told), [info(1, 5, 65, true), info(2, 1, 9, false)]);
        assert!(decode_hosts(b"nonsense").is_err());
    }
}
