//! The messages of the `dns` check, which asks a machine for the address of a name.

use crate::check_error::CheckError;
use crate::dns::{encode, question};
use simple_dns::{Packet, PacketFlag, RCODE, TYPE};

/// Encodes a query for the IPv4 address of `name`.
pub(crate) fn ask_address(id: u16, name: &str) -> Result<Vec<u8>, CheckError> {
    let mut packet = Packet::new_query(id);
    packet.set_flags(PacketFlag::RECURSION_DESIRED);
    packet.questions.push(question(name, TYPE::A)?);
    encode(&packet, name).map_err(CheckError::from)
}

/// Returns the result of the check, or `None` if `message` is no response to the query `id`.
pub(crate) fn judge_response(
    message: &[u8],
    id: u16,
    name: &str,
) -> Option<Result<(), CheckError>> {
    let packet = Packet::parse(message).ok()?;
    if packet.id() != id || !packet.has_flags(PacketFlag::RESPONSE) {
        return None;
    }

    // A response that is cut off had too many records for one datagram, so the server knows the name.
    let has_records = !packet.answers.is_empty() || packet.has_flags(PacketFlag::TRUNCATION);
    Some(match packet.rcode() {
        RCODE::NoError if has_records => Ok(()),
        RCODE::NoError => Err(CheckError::NoAddress(name.to_owned())),
        RCODE::NameError => Err(CheckError::NoSuchName(name.to_owned())),
        code => Err(CheckError::DnsFailure { code, name: name.to_owned() }),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::HealthCheck;
    use crate::probe::ProbeTarget;
    use simple_dns::rdata::{A, RData};
    use simple_dns::{CLASS, ResourceRecord};
    use std::net::UdpSocket;
    use std::time::{Duration, Instant};

    /// Runs the check against a server that first sends a stray datagram, then `code` and `records` addresses.
    #[expect(clippy::disallowed_methods, reason = "a real socket needs the real clock")]
    fn check(code: RCODE, records: usize) -> Result<(), CheckError> {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let server = socket.local_addr().unwrap();
        let serving = std::thread::spawn(move || {
            let mut query = [0; 512];
            let (length, from) = socket.recv_from(&mut query).unwrap();
            let query = Packet::parse(&query[..length]).unwrap();
            let name = query.questions[0].qname.clone();
            assert_eq!(name.to_string(), "db.example.com");

            let mut reply = Packet::new_reply(query.id());
            *reply.rcode_mut() = code;
            let record = ResourceRecord::new(name, CLASS::IN, 1, RData::A(A { address: 1 }));
            reply.answers = vec![record; records];
            for packet in [Packet::new_reply(query.id() ^ 1), reply] {
                socket.send_to(&packet.build_bytes_vec().unwrap(), from).unwrap();
            }
        });

        let (address, timeout) = (server.ip(), Duration::from_secs(60));
        let target = ProbeTarget {
            name: "ns",
            address,
            patience: timeout,
            scripts: None,
            clock: Instant::now,
        };
        let result =
            target.try_check(&format!("dns:{}/db.example.com", server.port()).parse().unwrap());
        serving.join().unwrap();
        result
    }

    #[test]
    fn only_an_answer_with_records_passes() {
        assert_eq!(check(RCODE::NoError, 12).map_err(|why| why.to_string()), Ok(()));
        assert!(check(RCODE::NoError, 0).unwrap_err().to_string().contains("no IPv4 address"));
        assert!(check(RCODE::NameError, 0).unwrap_err().to_string().contains("does not exist"));
        assert!(check(RCODE::ServerFailure, 0).unwrap_err().to_string().contains("ServerFailure"));
    }

    #[test]
    fn the_check_needs_a_port_and_a_name() {
        assert_eq!("dns:53/a.b".parse::<HealthCheck>().unwrap().to_string(), "dns:53/a.b");
        for text in ["dns:53", "dns:53/", "dns:a.b", "dns:0/a.b", "dns:53/a b"] {
            assert!(text.parse::<HealthCheck>().is_err(), "{text}");
        }
    }
}
