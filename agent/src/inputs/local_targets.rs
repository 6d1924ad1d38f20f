//! The label `agent_host`. An `instance` such as `127.0.0.1:9113` is the same on every host, so without it the
//! series of all hosts would be one.

use std::net::IpAddr;
use strobe_wire::schema::Labels;

/// Adds the label, unless the series has it.
pub(super) fn with_host(labels: Labels, host: &str) -> Labels {
    if labels.value(AGENT_HOST).is_some() {
        return labels;
    }
    let Labels(mut pairs) = labels;
    pairs.push((AGENT_HOST.to_owned(), host.to_owned()));
    Labels::new(pairs)
}

/// Returns whether a `HOST`, a `HOST:PORT` or a URL means the machine on which it is used.
pub(super) fn is_local(target: &str) -> bool {
    let rest = target.split_once("://").map_or(target, |(_, rest)| rest);
    let authority = rest.split_once('/').map_or(rest, |(authority, _)| authority);
    is_local_host(authority)
        || authority
            .rsplit_once(':')
            .is_some_and(|(host, _)| host.is_empty() || is_local_host(host))
}

fn is_local_host(host: &str) -> bool {
    let host = host.trim_matches(['[', ']', '.']).to_ascii_lowercase();
    match host.parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
        Err(_) => LOCAL_NAMES.contains(&host.as_str()) || host.ends_with(".localhost"),
    }
}

const AGENT_HOST: &str = "agent_host";
/// The names in the `/etc/hosts` of Debian and Red Hat, and those by which a container reaches its host.
const LOCAL_NAMES: [&str; 8] = [
    "localhost",
    "localhost.localdomain",
    "localhost4",
    "localhost6",
    "ip6-localhost",
    "ip6-loopback",
    "host.docker.internal",
    "host.containers.internal",
];

#[cfg(test)]
mod tests {
    use super::is_local;

    #[test]
    fn every_spelling_of_this_machine_is_local() {
        let local = "127.0.0.1:9113 127.0.1.1 LOCALHOST:80 localhost. app.localhost:1 [::1]:80 ::1 [::]:80 0.0.0.0:1 \
                     [::ffff:127.0.0.1]:1 :9100 http://localhost:8080/health";
        for target in local.split(' ') {
            assert!(is_local(target), "{target}");
        }
        for target in
            ["", "web1:80", "192.0.2.1", "[2001:db8::1]:80", "localhost.example.org", "a/localhost"]
        {
            assert!(!is_local(target), "{target}");
        }
    }
}
