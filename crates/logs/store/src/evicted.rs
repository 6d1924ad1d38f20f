//! Remembers what the size limit has removed before its time, so that operators and queries are told.
//!
//! The file `evicted` has the time and the limit of the last eviction, and then a record for each service.

use crate::chunk::TimeBounds;
use crate::config::cutoff_ns;
use crate::directory::StoreDirectory;
use crate::error::LogStoreError;
use crate::stream::{LogStream, label_key};
use std::collections::{BTreeMap, BTreeSet};
use strobe_store::NamedBytes;
use strobe_wire::logs::varint;
use strobe_wire::utc::rfc3339;

/// What the size limit has done to a store.
#[derive(Clone, Debug, Default)]
pub(crate) struct EvictedLines {
    pub(crate) at_ns: i64,
    pub(crate) bytes_max: u64,
    /// By service. Those beyond [`SERVICES_MAX`] share the empty name.
    pub(crate) services: BTreeMap<String, ServiceLoss>,
    /// The services that took the most space then, each with its percentage.
    pub(crate) largest: Vec<(String, u64)>,
}

#[derive(Clone, Debug)]
pub(crate) struct ServiceLoss {
    pub(crate) times: TimeBounds,
    /// The longest of its streams that have lost lines.
    retention_ns: i64,
    /// The [`label_key`]s of those streams. Once there are [`KEYS_MAX`], any selector may match.
    pub(crate) keys: BTreeSet<u64>,
}

impl EvictedLines {
    pub(crate) fn load(dir: &StoreDirectory) -> Self {
        let file = dir.load(FILE_NAME).unwrap_or_else(|why| {
            log::warn!("{why}; queries no longer warn of lines that the size limit has removed");
            None
        });
        file.and_then(|file| Self::decode(&mut &file.bytes[..])).unwrap_or_default()
    }

    pub(crate) fn save(&self, dir: &StoreDirectory) -> Result<(), LogStoreError> {
        let mut out = Vec::new();
        varint::put_signed(&mut out, self.at_ns);
        varint::put(&mut out, self.bytes_max);
        varint::put(&mut out, self.largest.len() as u64);
        for (service, share) in &self.largest {
            varint::put_bytes(&mut out, service.as_bytes());
            varint::put(&mut out, *share);
        }
        for (service, loss) in &self.services {
            varint::put_bytes(&mut out, service.as_bytes());
            loss.times.encode(0, &mut out);
            varint::put_signed(&mut out, loss.retention_ns);
            varint::put(&mut out, loss.keys.len() as u64);
            loss.keys.iter().for_each(|key| varint::put(&mut out, *key));
        }
        dir.save(FILE_NAME, &out)
    }

    /// Begins to note an eviction. `usage` has the bytes of each service, largest first.
    pub(crate) fn begin(&mut self, now_ns: i64, bytes_max: u64, usage: &[NamedBytes]) {
        (self.at_ns, self.bytes_max) = (now_ns, bytes_max);
        self.services.retain(|_, loss| loss.promised(now_ns).is_some());

        let total_bytes = usage.iter().map(|service| service.bytes).sum::<u64>().max(1);
        let shares = usage.iter().map(|it| (it.name.clone(), it.bytes * 100 / total_bytes));
        self.largest = shares.take(NAMED_MAX).collect();
    }

    pub(crate) fn add_stream(&mut self, stream: &LogStream, times: TimeBounds, retention_ns: i64) {
        let loss = self.add(stream.service(), times, retention_ns);
        for label in &stream.labels {
            let room = KEYS_MAX.saturating_sub(loss.keys.len());
            let keys = [&*label.value, ""].map(|value| label_key(&label.name, value));
            loss.keys.extend(keys.into_iter().take(room));
        }
    }

    /// Adds lines of streams that are not known.
    pub(crate) fn add_unknown(&mut self, times: TimeBounds, retention_ns: i64) {
        self.add("", times, retention_ns).keys.extend(0..KEYS_MAX as u64);
    }

    fn add(&mut self, service: &str, times: TimeBounds, retention_ns: i64) -> &mut ServiceLoss {
        let has_room = self.services.len() < SERVICES_MAX || self.services.contains_key(service);
        let new = || ServiceLoss { times, retention_ns, keys: BTreeSet::new() };
        let loss =
            self.services.entry(if has_room { service } else { "" }.to_owned()).or_insert_with(new);
        loss.times = loss.times.union(times);
        loss.retention_ns = loss.retention_ns.max(retention_ns);
        loss
    }

    /// Describes the losses that `is_wanted` accepts, by their times that have not expired anyway.
    pub(crate) fn describe(
        &self,
        now_ns: i64,
        is_wanted: impl Fn(&ServiceLoss, TimeBounds) -> bool,
    ) -> Option<[String; 2]> {
        let promised =
            self.services.iter().filter_map(|(name, it)| Some((name, it, it.promised(now_ns)?)));
        let wanted = Vec::from_iter(promised.filter(|(_, loss, times)| is_wanted(loss, *times)));
        let until_ns = wanted.iter().map(|(.., times)| times.max_ns).max()?;
        let what = format!(
            "broker.logs.size_max has cut into the retention, and removed lines up to {}",
            rfc3339(until_ns.div_euclid(1_000_000))
        );

        let mut names = Vec::from_iter(wanted.iter().map(|(name, ..)| shown(name)).take(NAMED_MAX));
        names.extend((wanted.len() > NAMED_MAX).then_some("others"));
        let largest =
            self.largest.iter().map(|(name, share)| format!("{} ({share} %)", shown(name)));
        let largest = Vec::from_iter(largest).join(", ");
        Some([what, format!(" from {}; the most space goes to {largest}", names.join(", "))])
    }

    fn decode(input: &mut &[u8]) -> Option<Self> {
        let (at_ns, bytes_max) = (varint::take_signed(input)?, varint::take(input)?);
        let mut all = Self { at_ns, bytes_max, ..Self::default() };
        for _ in 0..varint::take(input)? {
            all.largest.push((varint::take_text(input)?.to_owned(), varint::take(input)?));
        }
        while !input.is_empty() {
            let service = varint::take_text(input)?.to_owned();
            let (times, retention_ns) = (TimeBounds::take(input, 0)?, varint::take_signed(input)?);
            let keys =
                (0..varint::take(input)?).map(|_| varint::take(input)).collect::<Option<_>>()?;
            all.services.insert(service, ServiceLoss { times, retention_ns, keys });
        }
        Some(all)
    }
}

impl ServiceLoss {
    /// Returns the lost times that the retention would still keep.
    fn promised(&self, now_ns: i64) -> Option<TimeBounds> {
        let min_ns = self.times.min_ns.max(cutoff_ns(now_ns, self.retention_ns));
        (min_ns <= self.times.max_ns).then_some(TimeBounds { min_ns, ..self.times })
    }
}

pub(crate) fn shown(service: &str) -> &str {
    if service.is_empty() { "other services" } else { service }
}

const FILE_NAME: &str = "evicted";
const SERVICES_MAX: usize = 64;
pub(crate) const KEYS_MAX: usize = 512;
const NAMED_MAX: usize = 3;
