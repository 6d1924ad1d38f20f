//! One round of looking for machines, by every configured method. It blocks, and so runs on a thread of its own.

use crate::check_service::{CheckMessage, CheckService};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use strobe_broker_base::settings::host_checks::HostChecksConfig;
use strobe_broker_base::system::clock::monotonic;
use strobe_discovery::mdns::{self, MdnsInterface};
use strobe_discovery::resolver::SrvResolver;
use strobe_discovery::scan::{self, ScanPlan};
use strobe_discovery::{FoundMachine, is_name};

/// Sends what each method finds to the check loop, and then [`CheckMessage::DiscoveryDone`].
pub(super) fn discover(config: &HostChecksConfig, checks: &CheckService, stopping: &AtomicBool) {
    // Each method reports as soon as it is done, so the quick ones do not wait for a scan.
    let report = |method, machines| {
        checks.send(CheckMessage::Found(method, machines));
    };

    let named = config.named.iter().cloned();
    report(
        "static",
        named.map(|(name, address)| FoundMachine { name, address, port: 0 }).collect(),
    );
    if !config.srv.is_empty() {
        report("srv", resolve_srv(&config.srv));
    }
    if !config.mdns.is_empty() {
        let interface = MdnsInterface { interface: config.mdns_interface, port: mdns::PORT };
        match mdns::browse(interface, &config.mdns, MDNS_WAIT) {
            Ok(found) => report("mdns", found),
            Err(why) => log::warn!("{why}"),
        }
    }
    if let Some(plan) = &config.scan {
        report("scan", scan_ranges(plan, stopping));
    }

    checks.send(CheckMessage::DiscoveryDone);
}

fn resolve_srv(names: &[String]) -> Vec<FoundMachine> {
    let resolver = SrvResolver::of_file(Path::new("/etc/resolv.conf"));
    let mut found = Vec::new();
    for name in names {
        match resolver.srv(name) {
            Ok(services) => found.extend(services.into_iter().map(|service| FoundMachine {
                name: service.target,
                address: None,
                port: service.port,
            })),
            Err(why) => log::warn!("{why}"),
        }
    }

    // A name server may answer anything, and a machine may offer several of the services.
    found.retain(|machine| is_name(&machine.name));
    found.sort();
    found.dedup_by(|a, b| a.name == b.name);
    found
}

fn scan_ranges(plan: &ScanPlan, stopping: &AtomicBool) -> Vec<FoundMachine> {
    log::info!("scanning {plan}");
    // A machine with several open ports counts once, with the first that was found.
    let mut found = BTreeMap::new();
    let scanned = scan::scan(plan, monotonic, stopping, |address, port| {
        found.entry(address).or_insert(port);
    });

    match scanned {
        Ok(done) => log::info!("{} of {} connections were open", done.open, done.tried),
        // What was found until then is still reported.
        Err(why) => log::warn!("the scan stopped early: {why}"),
    }
    found
        .into_iter()
        .map(|(address, port)| FoundMachine {
            name: address.to_string(),
            address: Some(address),
            port,
        })
        .collect()
}

const MDNS_WAIT: Duration = Duration::from_secs(2);
