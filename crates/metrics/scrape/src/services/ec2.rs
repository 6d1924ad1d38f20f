//! EC2's instances, in any state.

use super::xml::XmlElement;
use super::{HiddenText, MetaLabels, NamedFilter, encode_pairs, with_port};
use crate::groups::TargetGroup;
use crate::kubernetes::labels::label_name;
use std::collections::HashMap;

/// An empty text is a key that is not set.
#[derive(Clone, Debug)]
pub struct Ec2Discovery {
    pub region: String,
    pub endpoint: HiddenText,
    pub access_key: String,
    pub secret_key: HiddenText,
    pub profile: String,
    pub role_arn: String,
    pub external_id: String,
    pub(crate) port: i64,
    pub(crate) filters: Vec<NamedFilter>,
}

/// The ids of a region's availability zones, by their names.
pub type ZoneIds = HashMap<String, String>;

impl Ec2Discovery {
    /// Returns the targets of all pages. `post` sends a form.
    pub fn targets(
        &self,
        region: &str,
        zones: &ZoneIds,
        mut post: impl FnMut(&str) -> Result<XmlElement, String>,
    ) -> Result<Vec<TargetGroup>, String> {
        let mut targets = Vec::new();
        let mut token = String::new();
        for _ in 0..PAGES_MAX {
            let page = post(&self.instances_form(&token))?;
            if page.name() != "DescribeInstancesResponse" {
                return Err("the response is not a list of instances".to_owned());
            }
            for reservation in page.items("reservationSet") {
                let mut labels = MetaLabels::new("__meta_ec2_");
                labels.set("region", region);
                labels.set("owner_id", reservation.text("ownerId"));
                let instances = reservation.items("instancesSet").iter();
                targets.extend(instances.filter_map(|it| self.target(it, zones, labels.clone())));
            }
            if targets.len() > INSTANCES_MAX {
                return Err(format!("there are more than {INSTANCES_MAX} instances"));
            }
            page.text("nextToken").clone_into(&mut token);
            if token.is_empty() {
                return Ok(targets);
            }
        }
        Err(format!("the list has more than {PAGES_MAX} pages"))
    }

    fn instances_form(&self, token: &str) -> String {
        let mut pairs =
            vec![("Action".to_owned(), "DescribeInstances"), ("Version".into(), VERSION)];
        for (number, filter) in (1_usize..).zip(&self.filters) {
            pairs.push((format!("Filter.{number}.Name"), &filter.name));
            for (place, value) in (1_usize..).zip(&filter.values) {
                pairs.push((format!("Filter.{number}.Value.{place}"), value));
            }
        }
        pairs.push(("MaxResults".into(), PAGE_INSTANCES));
        pairs.extend((!token.is_empty()).then(|| ("NextToken".into(), token)));
        encode_pairs(&pairs)
    }

    fn target(
        &self,
        instance: &XmlElement,
        zones: &ZoneIds,
        mut labels: MetaLabels,
    ) -> Option<TargetGroup> {
        let ip = Some(instance.text("privateIpAddress")).filter(|ip| !ip.is_empty())?;
        for [label, path] in COPIED {
            labels.set(label, instance.text(path));
        }
        if !instance.text("ipAddress").is_empty() {
            labels.set("public_ip", instance.text("ipAddress"));
            labels.set("public_dns_name", instance.text("dnsName"));
        }
        let zone_id = zones.get(instance.text("placement/availabilityZone"));
        labels.set("availability_zone_id", zone_id.map_or("", |id| id));
        for tag in instance.items("tagSet") {
            labels.set(&format!("tag_{}", label_name(tag.text("key"))), tag.text("value"));
        }
        if !instance.text("vpcId").is_empty() {
            set_interfaces(&mut labels, instance);
        }
        Some(labels.at(with_port(ip, self.port)))
    }
}

/// `post` sends a form.
pub fn zone_ids(post: impl FnOnce(&str) -> Result<XmlElement, String>) -> Result<ZoneIds, String> {
    let response =
        post(&encode_pairs(&[("Action", "DescribeAvailabilityZones"), ("Version", VERSION)]))?;
    let zones = response.items("availabilityZoneInfo").iter();
    Ok(zones.map(|zone| (zone.text("zoneName").into(), zone.text("zoneId").into())).collect())
}

fn set_interfaces(labels: &mut MetaLabels, instance: &XmlElement) {
    let (mut subnets, mut addresses, mut primaries) = (Vec::new(), Vec::new(), Vec::new());
    for interface in instance.items("networkInterfaceSet").iter().take(INTERFACES_MAX) {
        let subnet = interface.text("subnetId");
        if subnet.is_empty() {
            continue;
        }
        if !subnets.contains(&subnet) {
            subnets.push(subnet);
        }
        let device = interface.text("attachment/deviceIndex").parse::<usize>().ok();
        for address in interface.items("ipv6AddressesSet") {
            addresses.push(address.text("ipv6Address"));

            // A primary address stands at the place of its device.
            if address.text("isPrimaryIpv6") == "true"
                && let Some(device) = device.filter(|device| *device < INTERFACES_MAX)
            {
                primaries.resize(primaries.len().max(device + 1), "");
                primaries[device] = address.text("ipv6Address");
            }
        }
    }

    labels.set("vpc_id", instance.text("vpcId"));
    labels.set("primary_subnet_id", instance.text("subnetId"));
    labels.set("subnet_id", &format!(",{},", subnets.join(",")));
    for (label, list) in [("ipv6_addresses", addresses), ("primary_ipv6_addresses", primaries)] {
        if !list.is_empty() {
            labels.set(label, &format!(",{},", list.join(",")));
        }
    }
}

/// Each label, and the element that it is copied from.
const COPIED: [[&str; 2]; 10] = [
    ["instance_id", "instanceId"],
    ["ami", "imageId"],
    ["instance_type", "instanceType"],
    ["instance_state", "instanceState/name"],
    ["architecture", "architecture"],
    ["platform", "platform"],
    ["instance_lifecycle", "instanceLifecycle"],
    ["private_ip", "privateIpAddress"],
    ["private_dns_name", "privateDnsName"],
    ["availability_zone", "placement/availabilityZone"],
];
const VERSION: &str = "2016-11-15";
/// EC2's largest page. It keeps a response within the limit on its size.
const PAGE_INSTANCES: &str = "1000";
const PAGES_MAX: usize = 1000;
const INSTANCES_MAX: usize = 100_000;
const INTERFACES_MAX: usize = 256;
