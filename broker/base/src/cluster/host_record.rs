//! What the agreed state says of a host: enough for any broker to report its loss under the labels of its series.
//!
//! All but the name is JSON in the record's `tags`, since a new field would make the state differ between versions.
//! Earlier versions wrote only the custom labels there, as `name=value,…`.

use super::PlaneCommand;
use serde::{Deserialize, Serialize};
use strobe_cluster::kinds::hosts::HostRecord;
use strobe_wire::ids::HostId;
use strobe_wire::message::{Hello, HostInfo};

#[derive(Serialize, Deserialize)]
struct HostTags {
    job: String,
    labels: Vec<(String, String)>,
    interval_ms: u64,
}

/// Returns the command that records a host.
pub fn registration(hello: &Hello, now_ms: i64) -> PlaneCommand {
    let Hello { host, instance, job, labels, interval_ms, .. } = hello.clone();
    let mut tags = HostTags { job, labels, interval_ms };
    let encode = |tags: &HostTags| serde_json::to_string(tags).expect("it has no map");

    // An alert with fewer labels is better than none.
    while encode(&tags).len() > TAGS_BYTES_MAX && tags.labels.pop().is_some() {}
    PlaneCommand::Host { host, instance, tags: encode(&tags), now_ms }
}

/// Returns what a broker that has never seen the host can know of it.
pub fn host_info(id: HostId, record: HostRecord) -> HostInfo {
    let HostRecord { instance, tags, first_ms } = record;
    let HostTags { job, labels, interval_ms } = serde_json::from_str(&tags).unwrap_or_else(|_| {
        let pairs = tags.split(',').filter_map(|pair| pair.split_once('='));
        let labels = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        HostTags { job: DEFAULT_JOB.to_owned(), labels, interval_ms: DEFAULT_INTERVAL_MS }
    });
    let hello = Hello { host: id.0, instance, job, labels, interval_ms, ..Hello::default() };
    HostInfo { hello, first_seen_ms: first_ms, last_seen_ms: first_ms, connected: false }
}

/// The agreed state refuses more.
const TAGS_BYTES_MAX: usize = 1024;
const DEFAULT_JOB: &str = "node";
const DEFAULT_INTERVAL_MS: u64 = 1000;

#[cfg(test)]
mod tests {
    use super::*;

    fn read(tags: String) -> Hello {
        host_info(HostId(7), HostRecord { instance: "web-1".into(), tags, first_ms: 1 }).hello
    }

    #[test]
    fn a_host_comes_back_with_its_labels_whatever_they_contain() {
        let labels = vec![("rack".to_owned(), "a,b=\"c\"".to_owned())];
        let (instance, job) = ("web-1".to_owned(), "db".to_owned());
        let hello = Hello { host: 7, instance, job, labels, interval_ms: 5, ..Hello::default() };
        let PlaneCommand::Host { tags, .. } = registration(&hello, 1) else { panic!() };
        assert_eq!(read(tags), hello);
    }

    #[test]
    fn the_record_of_an_earlier_version_is_read() {
        let hello = read("rack=a,site=b".to_owned());
        assert_eq!((&*hello.job, hello.labels.len()), ("node", 2));
        assert_eq!(read(String::new()).labels, []);
    }
}
