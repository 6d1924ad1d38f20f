//! The names under which browsers may reach a listener, for its certificate.

use std::net::IpAddr;
use strobe_wire::pki::is_dashboard_name;

use crate::config::VizConfig;

/// Returns this machine's host name, if a certificate can carry it.
pub(crate) fn machine_name() -> Option<String> {
    let name = nix::unistd::gethostname().ok()?.into_string().ok()?;
    is_dashboard_name(&name).then(|| name.to_ascii_lowercase())
}

/// Returns the configured names, and the addresses that lead to the listener.
pub(super) fn certificate_names(config: &VizConfig) -> Vec<String> {
    // Loopback is always there, for commands on this machine and for tunnels.
    let mut names = ["localhost", "127.0.0.1", "::1"].map(str::to_owned).to_vec();
    names.extend_from_slice(&config.names);

    let listen = config.listen.ip().to_canonical();
    let addresses = if listen.is_unspecified() { interface_addresses() } else { vec![listen] };

    // A listener on `[::]` takes IPv4 too, but not the other way round.
    let reachable = addresses.iter().filter(|address| address.is_ipv4() || listen.is_ipv6());
    names.extend(reachable.take(ADDRESSES_MAX).map(IpAddr::to_string));
    names.sort_unstable();
    names.dedup();
    names
}

fn interface_addresses() -> Vec<IpAddr> {
    let interfaces = nix::ifaddrs::getifaddrs().into_iter().flatten();
    let addresses = interfaces.filter_map(|interface| {
        // Every container brings a link-local address, which no browser can use.
        let address = interface.address?;
        let v6 =
            address.as_sockaddr_in6().map(|v6| v6.ip()).filter(|ip| !ip.is_unicast_link_local());
        v6.map(IpAddr::V6).or_else(|| address.as_sockaddr_in().map(|v4| v4.ip().into()))
    });
    addresses.collect()
}

/// A node of Kubernetes may have thousands. Further ones can be listed in `viz.names`.
const ADDRESSES_MAX: usize = 64;
