//! Makes sure that hosts and schemas outlive their blocks, a few hosts at each pass.
//!
//! These keys get a long enough time to live when they are written. But older versions gave them 30 days,
//! and retention can be raised. So after a start and once a day every listed host is visited, also those of
//! stores that are gone. Keys that have expired already are written again if this store has the series.

use super::batch::CommandBatch;
use super::keys::shard;
use super::link::RedisLink;
use super::mirror::RedisMirror;
use super::mirror_tasks::RefreshedHost;
use crate::segment::FooterEntry;
use redis::RedisResult;
use std::collections::{BTreeMap, BTreeSet};

/// What Redis has of a host.
struct HostMetadata {
    host: RefreshedHost,
    has_labels: bool,
    /// The time of the last sample, by schema id.
    sections: BTreeMap<u64, i64>,
}

impl RedisMirror {
    /// Does a bounded part of a round. Nothing is written anew unless Redis `has_all_segments`.
    pub(super) fn refresh_metadata(
        &mut self,
        link: &mut RedisLink,
        has_all_segments: bool,
        now_ms: i64,
    ) -> RedisResult<()> {
        let is_recent = |ms: i64| (0..ROUND_EVERY_MS).contains(&now_ms.saturating_sub(ms));
        if self.refresh.hosts.is_empty() && !self.refresh.started_ms.is_some_and(is_recent) {
            let listed = BTreeSet::from_iter(self.catalog.list_hosts(link)?);
            let mut all = listed.clone();
            all.extend(self.shared.sources().iter().map(|source| source.id));
            let host = |source| RefreshedHost { source, is_listed: listed.contains(&source) };
            self.refresh.hosts = all.into_iter().map(host).collect();
            self.refresh.started_ms = Some(now_ms);
        }
        if self.refresh.hosts.is_empty() {
            return Ok(());
        }

        // Hosts leave the list only after a success, so a failed pass is repeated.
        let from = self.refresh.hosts.len().saturating_sub(HOSTS_PER_PASS);
        let hosts = self.read_metadata(link, &self.refresh.hosts[from..])?;
        let expired_schemas = self.extend_metadata(link, &hosts, now_ms)?;
        if has_all_segments {
            let lacking: Vec<FooterEntry> = hosts
                .iter()
                .flat_map(|host| self.lacking_sections(host, &expired_schemas))
                .collect();
            let fence = &mut self.fence;
            if !lacking.is_empty() {
                self.catalog.cipher.exchange_keys(link)?;
                self.catalog.write(
                    &lacking,
                    self.shared.expiry.expiry_ms(now_ms),
                    &mut |writes| fence.send(link, writes),
                )?;
            }
        }
        self.refresh.hosts.truncate(from);
        Ok(())
    }

    fn read_metadata(
        &self,
        link: &mut RedisLink,
        hosts: &[RefreshedHost],
    ) -> RedisResult<Vec<HostMetadata>> {
        let mut batch = CommandBatch::default();
        for host in hosts {
            batch.cmd("EXISTS", &self.keys.host(host.source));
            let sections = batch.cmd("ZRANGE", &self.keys.sections(host.source));
            sections.arg(0).arg(i32::MAX).arg("REV").arg("WITHSCORES");
        }

        let mut answers = link.query(&batch)?.into_iter();
        let mut found = Vec::with_capacity(hosts.len());
        for &host in hosts {
            let (Some(exists), Some(sections)) = (answers.next(), answers.next()) else { break };
            let sections: Vec<(String, i64)> = ::redis::from_redis_value(sections)?;
            let id = |text: &str| u64::from_str_radix(text, 16).ok();
            let sections = sections.iter().filter_map(|(text, last)| Some((id(text)?, *last)));
            let has_labels = ::redis::from_redis_value(exists)?;
            found.push(HostMetadata { host, has_labels, sections: sections.collect() });
        }
        Ok(found)
    }

    /// Extends the keys of these hosts. Returns the ids of their schemas that Redis lacks.
    fn extend_metadata(
        &self,
        link: &mut RedisLink,
        hosts: &[HostMetadata],
        now_ms: i64,
    ) -> RedisResult<BTreeSet<u64>> {
        let mut last_ms_by_key = BTreeMap::new();
        let mut schemas = BTreeSet::new();
        for HostMetadata { host, sections, .. } in hosts {
            let mut needs = |key: String, last_ms: i64| {
                let known = last_ms_by_key.entry(key).or_insert(last_ms);
                *known = last_ms.max(*known);
            };
            sections.iter().for_each(|(id, last_ms)| needs(self.keys.schema(*id), *last_ms));
            schemas.extend(sections.keys().copied());

            let Some(&last_ms) = sections.values().max() else { continue };
            needs(self.keys.host(host.source), last_ms);
            needs(self.keys.sections(host.source), last_ms);
            needs(self.keys.hosts(shard(host.source)), last_ms);
            needs(self.keys.stores(), last_ms);
        }

        let mut batch = CommandBatch::default();
        for id in &schemas {
            batch.cmd("EXISTS", &self.keys.schema(*id));
        }

        // `GT` can only extend a key's life, so these writes need no fence.
        let ttl_s = self.catalog.ttl_s();
        for (key, last_ms) in &last_ms_by_key {
            let age_s = u64::try_from(now_ms.saturating_sub(*last_ms) / 1000).unwrap_or(0);
            if age_s < ttl_s {
                batch.cmd("EXPIRE", key).arg(ttl_s - age_s).arg("GT");
            }
        }

        let answers = schemas.into_iter().zip(link.query(&batch)?);
        Ok(answers.filter(|(_, exists)| *exists == ::redis::Value::Int(0)).map(|it| it.0).collect())
    }

    /// Returns this store's sealed sections of a host that a reader of Redis would not find.
    fn lacking_sections(&self, found: &HostMetadata, expired: &BTreeSet<u64>) -> Vec<FooterEntry> {
        let Some(source) = self.shared.known_source(found.host.source) else { return Vec::new() };
        let state = source.read();
        let sealed = state.sections.iter().filter(|(_, section)| !section.has_unsealed());
        let sealed = sealed.map(|(id, section)| (*id, section.span));
        let idle = state.idle.iter().map(|(id, section)| (*id, section.span));

        let is_found = |id: &u64| {
            let has_labels = found.has_labels || state.labels.0.is_empty();
            let has_section = found.sections.contains_key(id) && !expired.contains(id);
            found.host.is_listed && has_labels && has_section
        };
        let lacking = sealed.chain(idle).filter(|(id, span)| !span.is_empty() && !is_found(id));
        let entries = lacking.map(|(schema, span)| FooterEntry {
            source: source.id,
            schema,
            last_ms: span.end_ms,
            ..FooterEntry::default()
        });
        entries.collect()
    }
}

const ROUND_EVERY_MS: i64 = 86_400_000;
/// At one pass a second, 100,000 hosts take a quarter of an hour.
const HOSTS_PER_PASS: usize = 128;
