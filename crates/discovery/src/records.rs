//! Looks up the records that `dns_sd_configs` asks for, with the search list of resolv.conf(5).

use crate::dns::{DnsError, NO_SUCH_NAME, checked_response};
use crate::resolver::{ResolveError, SrvResolver};
use simple_dns::TYPE;
use simple_dns::rdata::RData;
use std::net::{Ipv4Addr, Ipv6Addr};

/// What one record points at.
#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RecordTarget {
    /// A name or an address, as in a URL.
    pub host: String,
    /// Only an SRV record has one.
    pub port: Option<u16>,
}

/// Returns sorted records of type `SRV`, `A`, `AAAA`, `MX` or `NS`. A name that does not exist has none.
///
/// # Errors
/// No form of the name exists, and for one of them no server could answer.
pub fn look_up(
    resolv_conf: &str,
    name: &str,
    record_type: &str,
) -> Result<Vec<RecordTarget>, ResolveError> {
    let kind = match record_type {
        "A" => TYPE::A,
        "AAAA" => TYPE::AAAA,
        "MX" => TYPE::MX,
        "NS" => TYPE::NS,
        _ => TYPE::SRV,
    };
    let resolver = SrvResolver::of_text(resolv_conf);
    let mut outcome = Ok(Vec::new());
    for candidate in candidates(resolv_conf, name) {
        match resolver.query(&candidate, kind, read_targets) {
            Ok(Some(found)) => return Ok(found),
            Ok(None) => {}
            Err(why) => outcome = Err(why),
        }
    }
    outcome
}

fn candidates(resolv_conf: &str, name: &str) -> Vec<String> {
    let lines = || resolv_conf.lines().rev().filter_map(|line| line.trim().split_once([' ', '\t']));
    let domains = lines()
        .find(|(key, _)| matches!(*key, "search" | "domain"))
        .filter(|_| !name.ends_with('.'));
    let mut options =
        lines().filter(|(key, _)| *key == "options").flat_map(|(_, rest)| rest.split_whitespace());
    let dots_min =
        options.find_map(|option| option.strip_prefix("ndots:")?.parse().ok()).unwrap_or(1);

    let mut all: Vec<String> = domains
        .iter()
        .flat_map(|(_, rest)| rest.split_whitespace())
        .map(|domain| format!("{name}.{domain}"))
        .collect();
    all.insert(if name.matches('.').count() >= dots_min { 0 } else { all.len() }, name.to_owned());
    all
}

fn read_targets(
    message: &[u8],
    id: u16,
    name: &str,
) -> Result<Option<Vec<RecordTarget>>, DnsError> {
    let packet = match checked_response(message, id, name) {
        Err(DnsError::Refused { why: NO_SUCH_NAME, .. }) => return Ok(None),
        other => other?,
    };
    let targets = packet.answers.iter().filter_map(|record| {
        let (host, port) = match &record.rdata {
            RData::SRV(it) => (it.target.to_string(), Some(it.port)),
            RData::A(it) => (Ipv4Addr::from(it.address).to_string(), None),
            RData::AAAA(it) => (format!("[{}]", Ipv6Addr::from(it.address)), None),
            RData::MX(it) => (it.exchange.to_string(), None),
            RData::NS(it) => (it.0.to_string(), None),
            _ => return None,
        };
        (!host.is_empty()).then_some(RecordTarget { host, port })
    });
    let mut targets: Vec<_> = targets.collect();
    targets.sort();
    Ok(Some(targets))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_names_try_the_search_list_first() {
        let file = "search old\nsearch a b\noptions edns0 ndots:2\n";
        assert_eq!(candidates(file, "x.y"), ["x.y.a", "x.y.b", "x.y"]);
        assert_eq!(candidates(file, "x.y.z"), ["x.y.z", "x.y.z.a", "x.y.z.b"]);
        assert_eq!(candidates(file, "x."), ["x."]);
    }
}
