//! Encodes and decodes DNS (RFC 1035, RFC 2782) and multicast DNS (RFC 6762, RFC 6763) messages.
//!
//! Responses are untrusted: names must pass [`crate::is_name`], lists are bounded, and a response to
//! another query is rejected.

use crate::{FoundMachine, is_name};
use simple_dns::rdata::{A, PTR, RData, SRV};
use simple_dns::{
    CLASS, Name, Packet, PacketFlag, QCLASS, QTYPE, Question, RCODE, ResourceRecord, TYPE,
};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Why there is no answer.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DnsError {
    /// The name is not a valid DNS name.
    #[error("{0:?} is not a valid DNS name")]
    Name(String),
    /// The response cannot be parsed, or belongs to another query.
    #[error("cannot parse the response: {0}")]
    Malformed(String),
    /// The server gave a definite negative answer.
    #[error("{name}: {why}")]
    Refused {
        /// What was asked for.
        name: String,
        /// What the server says.
        why: &'static str,
    },
    /// This server cannot answer, but another one might.
    #[error("{0}")]
    Unable(&'static str),
    /// The response was truncated; the query must be repeated over TCP.
    #[error("the response does not fit in a datagram")]
    Truncated,
}

/// Where a service is (RFC 2782).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SrvRecord {
    /// Records with the lowest priority are preferred.
    pub priority: u16,
    /// The relative share of traffic among records of the same priority.
    pub weight: u16,
    /// The port.
    pub port: u16,
    /// The host name of the machine.
    pub target: String,
}

/// Encodes a query for the SRV records of `name`.
///
/// # Errors
/// `name` is not a valid DNS name.
#[cfg(test)]
pub(crate) fn ask_srv(id: u16, name: &str) -> Result<Vec<u8>, DnsError> {
    encode_question(id, name, TYPE::SRV)
}

pub(crate) fn encode_question(id: u16, name: &str, kind: TYPE) -> Result<Vec<u8>, DnsError> {
    let mut packet = Packet::new_query(id);
    packet.set_flags(PacketFlag::RECURSION_DESIRED);
    packet.questions.push(question(name, kind)?);
    encode(&packet, name)
}

/// Decodes the response to a query for SRV records. Records are sorted by priority.
///
/// # Errors
/// The response is malformed, negative, truncated, or belongs to another query.
pub(crate) fn read_srv(message: &[u8], id: u16, name: &str) -> Result<Vec<SrvRecord>, DnsError> {
    let packet = checked_response(message, id, name)?;
    let mut services: Vec<SrvRecord> = packet
        .answers
        .iter()
        .filter_map(|record| match &record.rdata {
            RData::SRV(srv) => Some(SrvRecord {
                priority: srv.priority,
                weight: srv.weight,
                port: srv.port,
                target: name_text(&srv.target),
            }),
            _ => None,
        })
        // RFC 2782: a single dot says that there is no such service.
        .filter(|service| is_name(&service.target))
        .take(RECORDS_MAX)
        .collect();
    services.sort();
    Ok(services)
}

pub(crate) fn checked_response<'m>(
    message: &'m [u8],
    id: u16,
    name: &str,
) -> Result<Packet<'m>, DnsError> {
    let malformed = |why: &str| DnsError::Malformed(why.to_owned());

    // A truncated response may hold some of the records, but using them would hide the other machines. It may also end
    // within one, so only its header is read.
    if is_truncated(message, id) {
        return Err(DnsError::Truncated);
    }
    let packet = Packet::parse(message).map_err(|why| malformed(&why.to_string()))?;
    if packet.id() != id || !packet.has_flags(PacketFlag::RESPONSE) {
        return Err(malformed("the response is for a different query"));
    }

    // SERVFAIL and REFUSED describe the server, not the name, so another server may still answer.
    let refused = |why| Err(DnsError::Refused { name: name.to_owned(), why });
    match packet.rcode() {
        RCODE::NoError => {}
        RCODE::NameError => return refused(NO_SUCH_NAME),
        RCODE::ServerFailure => return Err(DnsError::Unable("server failure (SERVFAIL)")),
        RCODE::Refused => return Err(DnsError::Unable("query refused (REFUSED)")),
        _ => return refused("the server returned an error"),
    }

    Ok(packet)
}

/// Returns whether `message` is a truncated response to the query `id`.
pub(crate) fn is_truncated(message: &[u8], id: u16) -> bool {
    matches!(*message, [high, low, flags, ..] if u16::from_be_bytes([high, low]) == id && flags & TRUNCATED_RESPONSE == TRUNCATED_RESPONSE)
}

/// Collects what machines on the link announce, over any number of mDNS responses.
///
/// PTR records name the instances of a service, SRV records their machine and port, A or AAAA records its
/// address. A machine may send them all at once or wait to be asked for each.
///
/// Send [`Self::first`] and pass the responses to [`Self::take`]. Repeat with [`Self::next`] while it
/// returns a query, then read [`Self::found`].
#[derive(Debug)]
pub(crate) struct MdnsAnswers {
    services: BTreeSet<String>,
    /// Host name and port by instance name; `None` until the SRV record has arrived.
    instances: BTreeMap<String, Option<(String, u16)>>,
    addresses: BTreeMap<String, IpAddr>,
}

impl MdnsAnswers {
    /// Starts a search for services named like `_ssh._tcp.local`.
    pub(crate) fn new(services: &[String]) -> Self {
        let services = services.iter().map(|service| normalize(service)).collect();
        Self { services, instances: BTreeMap::new(), addresses: BTreeMap::new() }
    }

    /// Encodes the first query, which asks for the instances of every service.
    ///
    /// # Errors
    /// A service name is not a valid DNS name.
    pub(crate) fn first(&self) -> Result<Vec<u8>, DnsError> {
        let services = self.services.iter();
        encode_query(&services.map(|service| (service.as_str(), TYPE::PTR)).collect::<Vec<_>>())
    }

    /// Takes in a received message. Malformed messages and instances of other services are ignored.
    pub(crate) fn take(&mut self, message: &[u8]) {
        let Ok(packet) = Packet::parse(message) else { return };
        if !packet.has_flags(PacketFlag::RESPONSE) {
            return;
        }

        // PTR records go first: an SRV record is kept only for a known instance, and a message may list
        // them in any order.
        let records = || packet.answers.iter().chain(&packet.additional_records);
        for record in records() {
            let owner = name_text(&record.name);
            if let RData::PTR(PTR(instance)) = &record.rdata
                && self.services.contains(&owner)
                && self.instances.len() < RECORDS_MAX
            {
                self.instances.entry(name_text(instance)).or_default();
            }
        }

        for record in records() {
            let owner = name_text(&record.name);
            match &record.rdata {
                RData::SRV(srv) => {
                    if let Some(endpoint) = self.instances.get_mut(&owner) {
                        *endpoint = Some((name_text(&srv.target), srv.port));
                    }
                }
                RData::A(a) => self.add_address(owner, Ipv4Addr::from(a.address).into()),
                RData::AAAA(aaaa) => self.add_address(owner, Ipv6Addr::from(aaaa.address).into()),
                _ => {}
            }
        }
    }

    /// Encodes a query for the records that are still missing. Returns `None` if there are none.
    pub(crate) fn next(&self) -> Option<Vec<u8>> {
        // A set, because several instances may be on the same machine.
        let mut wanted: BTreeSet<(&String, u16)> = BTreeSet::new();
        for (instance, endpoint) in &self.instances {
            match endpoint {
                None => drop(wanted.insert((instance, TYPE::SRV.into()))),
                Some((target, _)) if !self.addresses.contains_key(target) => {
                    wanted.insert((target, TYPE::A.into()));
                }
                Some(_) => {}
            }
        }
        if wanted.is_empty() {
            return None;
        }

        let questions = wanted.into_iter().take(QUESTIONS_MAX);
        encode_query(
            &questions.map(|(name, kind)| (name.as_str(), TYPE::from(kind))).collect::<Vec<_>>(),
        )
        .ok()
    }

    /// Returns the machines found so far, sorted by name.
    pub(crate) fn found(&self) -> Vec<FoundMachine> {
        let machine = |(target, port): &(String, u16)| {
            let name = target.strip_suffix(".local").unwrap_or(target);
            let address = self.addresses.get(target).copied();
            is_name(name).then(|| FoundMachine { name: name.to_owned(), address, port: *port })
        };

        let found: BTreeSet<FoundMachine> =
            self.instances.values().flatten().filter_map(machine).collect();
        found.into_iter().collect()
    }

    fn add_address(&mut self, owner: String, address: IpAddr) {
        if self.addresses.len() < RECORDS_MAX || self.addresses.contains_key(&owner) {
            let known = self.addresses.entry(owner).or_insert(address);
            // Prefer IPv4: a link-local IPv6 address is useless without its interface.
            if address.is_ipv4() {
                *known = address;
            }
        }
    }
}

/// The records with which a machine answers mDNS queries.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MdnsAnnouncement {
    /// The service name, such as `_strobe-agent._tcp.local`.
    pub service: String,
    /// What the machine is called, without `.local`.
    pub name: String,
    /// Its address.
    pub address: Ipv4Addr,
    /// The port of the service.
    pub port: u16,
}

impl MdnsAnnouncement {
    /// Encodes the response to `message`, if it asks for any of these records.
    ///
    /// `legacy` means that the query did not come from the mDNS port, and is answered as plain DNS (RFC
    /// 6762, 6.7).
    #[must_use]
    pub fn answer(&self, message: &[u8], legacy: bool) -> Option<Vec<u8>> {
        let asked = Packet::parse(message).ok()?;

        // Responses arrive on the same group, including our own. Answering them could start a loop.
        if asked.has_flags(PacketFlag::RESPONSE) {
            return None;
        }

        let (machine, service) = (format!("{}.local", self.name), normalize(&self.service));
        let instance = format!("{}.{service}", self.name);
        let matches = |question: &&Question<'_>, name: &str, kind| {
            name_text(&question.qname) == normalize(name) && is_kind(question.qtype, kind)
        };
        let is_asked =
            |name: &str, kind| asked.questions.iter().any(|asked| matches(&asked, name, kind));
        let wants = [
            is_asked(&service, TYPE::PTR),
            is_asked(&instance, TYPE::SRV),
            is_asked(&machine, TYPE::A),
        ];

        // A plain DNS client matches a response by its id and its repeated questions.
        let mut reply = Packet::new_reply(if legacy { asked.id() } else { 0 });
        reply.set_flags(PacketFlag::AUTHORITATIVE_ANSWER);
        if legacy {
            reply.questions.clone_from(&asked.questions);
        }

        // Records that were not asked for go along as additional ones, which saves the asker a round.
        let target = Name::new(&machine).ok()?;
        let srv = SRV { priority: 0, weight: 0, port: self.port, target };
        let data = [
            (&service, RData::PTR(PTR(Name::new(&instance).ok()?))),
            (&instance, RData::SRV(srv)),
            (&machine, RData::A(A { address: self.address.into() })),
        ];
        for ((name, data), wanted) in data.into_iter().zip(wants) {
            let name = Name::new(name).ok()?;
            let record = ResourceRecord::new(name, CLASS::IN, TTL_S, data);
            let section = if wanted { &mut reply.answers } else { &mut reply.additional_records };
            section.push(record);
        }

        wants.contains(&true).then(|| reply.build_bytes_vec_compressed().ok())?
    }
}

fn encode_query(wanted: &[(&str, TYPE)]) -> Result<Vec<u8>, DnsError> {
    // Responses to a port other than 5353 echo the id (RFC 6762, 6.7), but nothing here relies on it.
    let mut packet = Packet::new_query(0);
    for (name, kind) in wanted {
        packet.questions.push(question(name, *kind)?);
    }
    encode(&packet, "")
}

pub(crate) fn question(name: &str, kind: TYPE) -> Result<Question<'_>, DnsError> {
    let bad = || DnsError::Name(name.to_owned());
    let labels = name.trim_end_matches('.');
    let name = Name::new(labels).map_err(|_| bad())?;
    if name.get_labels().is_empty() {
        return Err(bad());
    }
    Ok(Question::new(name, QTYPE::TYPE(kind), QCLASS::CLASS(CLASS::IN), false))
}

pub(crate) fn encode(packet: &Packet<'_>, name: &str) -> Result<Vec<u8>, DnsError> {
    packet.build_bytes_vec().map_err(|_| DnsError::Name(name.to_owned()))
}

fn is_kind(asked: QTYPE, kind: TYPE) -> bool {
    matches!(asked, QTYPE::ANY) || asked == QTYPE::TYPE(kind)
}

fn name_text(name: &Name<'_>) -> String {
    normalize(&name.to_string())
}

/// Normalizes a name for comparison: case and a trailing dot do not matter.
fn normalize(name: &str) -> String {
    name.trim_end_matches('.').to_ascii_lowercase()
}

pub(crate) const NO_SUCH_NAME: &str = "no such name";
/// The maximum number of records kept for one query.
const RECORDS_MAX: usize = 1024;
/// The maximum number of questions in one message: about 1,200 bytes of names.
const QUESTIONS_MAX: usize = 30;
/// The TTL of records that name a machine (RFC 6762, 10).
const TTL_S: u32 = 120;

/// The bits QR and TC in the third byte of a message.
const TRUNCATED_RESPONSE: u8 = 0b1000_0010;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn reply(id: u16, records: &[(&str, SRV<'_>)]) -> Vec<u8> {
        let mut packet = Packet::new_reply(id);
        for (name, srv) in records {
            let (name, data) = (Name::new_unchecked(name), RData::SRV(srv.clone()));
            packet.answers.push(ResourceRecord::new(name, CLASS::IN, 60, data));
        }
        packet.build_bytes_vec().unwrap()
    }

    fn srv(priority: u16, port: u16, target: &str) -> SRV<'_> {
        SRV { priority, weight: 5, port, target: Name::new_unchecked(target) }
    }

    #[test]
    fn services_come_by_priority_and_only_as_names() {
        let name = "_strobe._udp.example.com";
        let records = [(name, srv(20, 1, "B.example.com")), (name, srv(10, 2, "a.example.com"))];
        let read = read_srv(&reply(7, &records), 7, name).unwrap();
        let found: Vec<_> = read.iter().map(|s| (s.target.as_str(), s.port)).collect();
        assert_eq!(found, [("a.example.com", 2), ("b.example.com", 1)]);
        assert_eq!(read_srv(&reply(7, &[(name, srv(1, 1, "a b"))]), 7, name), Ok(vec![]));
        assert!(matches!(read_srv(&reply(8, &records), 7, name), Err(DnsError::Malformed(_))));
        let question = ask_srv(7, "_strobe._udp.example.com.").unwrap();
        assert!(matches!(read_srv(&question, 7, name), Err(DnsError::Malformed(_))));
        assert!(ask_srv(7, &"a".repeat(64)).is_err() && ask_srv(7, "").is_err());
        let mut none = Packet::new_reply(7);
        *none.rcode_mut() = RCODE::NameError;
        let said = read_srv(&none.build_bytes_vec().unwrap(), 7, name).unwrap_err();
        assert_eq!(said.to_string(), "_strobe._udp.example.com: no such name");
    }

    #[test]
    fn a_machine_is_gathered_from_what_it_announces() {
        let service = "_strobe-agent._tcp.local".to_owned();
        let announced = |name: &str, last| MdnsAnnouncement {
            service: service.clone(),
            name: name.to_owned(),
            address: Ipv4Addr::new(10, 0, 0, last),
            port: 7802,
        };
        let mut gathered = MdnsAnswers::new(std::slice::from_ref(&service));
        let first = gathered.first().unwrap();
        for (name, last) in [("Web1", 1), ("web2", 2), ("bad name", 3)] {
            gathered.take(&announced(name, last).answer(&first, true).unwrap());
        }
        assert_eq!(gathered.next(), None);
        let found = |name: &str, last| FoundMachine {
            name: name.to_owned(),
            address: Some(Ipv4Addr::new(10, 0, 0, last).into()),
            port: 7802,
        };
        assert_eq!(gathered.found(), [found("web1", 1), found("web2", 2)]);
        // Another service's machines keep silent, and nobody answers answers.
        let other = MdnsAnswers::new(&["_ssh._tcp.local".to_owned()]).first().unwrap();
        assert_eq!(announced("web1", 1).answer(&other, true), None);
        let answer = announced("web1", 1).answer(&first, false).unwrap();
        assert_eq!(announced("web1", 1).answer(&answer, true), None);
    }

    #[test]
    fn what_a_machine_left_out_is_asked_for() {
        let service = "_ssh._tcp.local".to_owned();
        let machine = MdnsAnnouncement {
            service: service.clone(),
            name: "nas".to_owned(),
            address: Ipv4Addr::new(10, 0, 0, 9),
            port: 22,
        };
        let bare = |answer: &[u8]| {
            let mut packet = Packet::parse(answer).unwrap();
            packet.additional_records.clear();
            packet.build_bytes_vec().unwrap()
        };
        let mut gathered = MdnsAnswers::new(std::slice::from_ref(&service));
        let mut question = gathered.first().unwrap();
        for round in 0..3 {
            gathered.take(&bare(&machine.answer(&question, true).unwrap()));
            match gathered.next() {
                Some(next) => question = next,
                None => assert_eq!(round, 2),
            }
        }
        assert_eq!(gathered.found()[0].address, Some(machine.address.into()));
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_without_panic(message: Vec<u8>, id: u16) {
            let mut gathered = MdnsAnswers::new(&["_ssh._tcp.local".to_owned()]);
            gathered.take(&message);
            drop(read_srv(&message, id, "a"));
            let address = Ipv4Addr::LOCALHOST;
            let (service, name) = ("_ssh._tcp.local".to_owned(), "a".to_owned());
            drop(MdnsAnnouncement { service, name, address, port: 1 }.answer(&message, true));
        }
    }

    #[test]
    fn a_response_that_is_cut_within_a_record_is_truncated_and_not_malformed() {
        let cut = [0, 7, 0x83, 0x80, 0, 1, 0, 40, 0, 0, 0, 0, 3, b'w', b'e'];
        assert!(matches!(read_srv(&cut, 7, "web"), Err(DnsError::Truncated)));
        assert!(matches!(read_srv(&cut, 8, "web"), Err(DnsError::Malformed(_))));
    }
}
