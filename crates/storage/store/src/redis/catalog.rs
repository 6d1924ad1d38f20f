//! Hosts and schemas in Redis. They are written with their blocks, and read back by brokers that may not
//! know them.

use super::batch::{CommandBatch, ShardWrites};
use super::cipher::{ENCRYPTED_FIELD, ValueCipher};
use super::config::RedisConfig;
use super::extent::block_life_max_ms;
use super::host_directory::HostDirectory;
use super::keys::{BlockAddress, RedisKeys, SHARDS, jittered_up, shard};
use super::link::RedisLink;
use crate::TimeRange;
use crate::compact::level::{HOURS, MINUTES};
use crate::label_history::StoredLabels;
use crate::segment::FooterEntry;
use crate::state::StoreState;
use redis::RedisResult;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_wire::ids::HostId;
use strobe_wire::limits::SECTION_COLUMNS_MAX;
use strobe_wire::message::{Hello, HostInfo};
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

/// Copies hosts and schemas between the store and Redis.
#[derive(Clone, Debug)]
pub(super) struct RedisCatalog {
    pub(super) shared: Arc<StoreState>,
    registry: Option<Arc<dyn HostDirectory>>,
    keys: RedisKeys,
    pub(super) cipher: ValueCipher,
    config: RedisConfig,
}

/// Whose hosts are read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum HostScope {
    /// Those of a lost directory. They are restored to this broker's host directory.
    Ours,
    /// Those of other brokers, which list them themselves. Here only queries find them.
    OfOthers,
}

/// A host as Redis has it.
struct CatalogHost {
    source: u128,
    fields: BTreeMap<String, String>,
    /// Each schema's id and the time of its last sample.
    sections: Vec<(u64, i64)>,
}

impl RedisCatalog {
    pub(super) fn new(
        shared: &Arc<StoreState>,
        registry: Option<Arc<dyn HostDirectory>>,
        config: &RedisConfig,
    ) -> Self {
        let store = shared.config();
        let keys = RedisKeys::new(&config.prefix);
        Self {
            shared: Arc::clone(shared),
            registry,
            cipher: ValueCipher::new(&store.dir, &keys),
            keys,
            config: config.clone(),
        }
    }

    /// Returns the time to live of the keys that describe blocks. It ends after that of the last block.
    pub(super) fn ttl_s(&self) -> u64 {
        let ttl_ms = self.block_life_ms().saturating_add(self.config.metadata_ms);
        u64::try_from(ttl_ms / 1000).unwrap_or(0).max(TTL_MIN_S)
    }

    /// Retention can change while the store is open, so this is not cached.
    fn block_life_ms(&self) -> i64 {
        block_life_max_ms(&self.config, &self.shared.config())
    }

    /// Writes the hosts and schemas of these blocks, which must be sorted by source.
    pub(super) fn write(
        &self,
        entries: &[FooterEntry],
        now_ms: i64,
        send: &mut dyn FnMut(ShardWrites) -> RedisResult<()>,
    ) -> RedisResult<()> {
        let mut written = BTreeSet::new();
        let mut writes = ShardWrites::default();

        for of_source in entries.chunk_by(|a, b| a.source == b.source) {
            let Some(first) = of_source.first() else { continue };
            let source = self.shared.source(first.source);

            // Many hosts share a schema, and it is sent only with the first of them.
            for entry in of_source.iter().filter(|entry| written.insert(entry.schema)) {
                if let Some(schema) = self.shared.schema_of(&source, entry.schema) {
                    self.add_schema(&mut writes, &schema);
                }
            }

            let labels = source.read().stored_labels();
            self.add_host(&mut writes, of_source, &labels, now_ms);
            if PIPELINE_COMMANDS < writes.len() {
                send(std::mem::take(&mut writes))?;
            }
        }
        send(writes)
    }

    /// Writes the schemas of all sections of the store.
    pub(super) fn write_schemas(
        &self,
        send: &mut dyn FnMut(ShardWrites) -> RedisResult<()>,
    ) -> RedisResult<()> {
        let mut written = BTreeSet::new();
        let mut writes = ShardWrites::default();
        for source in self.shared.sources() {
            // The ids are copied, so that the source is not locked while Redis is waited for.
            let fresh: Vec<u64> = {
                let state = source.read();
                let all = state.sections.keys().chain(state.idle.keys()).copied();
                all.filter(|id| written.insert(*id)).collect()
            };
            for id in fresh {
                if let Some(schema) = self.shared.schema_of(&source, id) {
                    self.add_schema(&mut writes, &schema);
                }
                if PIPELINE_COMMANDS < writes.len() {
                    send(std::mem::take(&mut writes))?;
                }
            }
        }
        send(writes)
    }

    pub(super) fn add_schema(&self, writes: &mut ShardWrites, schema: &Schema) {
        let key = self.keys.schema(schema.id().0);
        let ttl_s = jittered_up(self.ttl_s(), &key);
        let text = schema_text(schema);
        let value = self.cipher.encrypt(&key, text.as_bytes());
        writes.unfenced("SET", &key).arg(&*value).arg("EX").arg(ttl_s);
    }

    pub(super) fn add_labels(&self, writes: &mut ShardWrites, source: u128, labels: &Labels) {
        let host = self.keys.host(source);
        let known = self.registry.as_ref().and_then(|registry| registry.host(HostId(source)));
        let fields = host_fields(labels, known.as_ref());
        if !fields.is_empty() {
            let shard = shard(source);
            // `HSET` alone would leave behind labels that the host no longer has.
            writes.cmd(shard, "DEL", &host);
            if self.cipher.is_on() {
                let value = self.encrypt_host(source, &fields.into_iter().collect());
                writes.cmd(shard, "HSET", &host).arg(ENCRYPTED_FIELD).arg(value);
            } else {
                writes.cmd(shard, "HSET", &host).arg(&fields);
            }
            writes.cmd(shard, "EXPIRE", &host).arg(jittered_up(self.ttl_s(), &host));
        }
    }

    /// Encrypts a host's fields as one value, since the names of its labels are secret too.
    pub(super) fn encrypt_host(&self, source: u128, fields: &BTreeMap<String, String>) -> Vec<u8> {
        let text = json!(fields).to_string();
        self.cipher.encrypt(&self.keys.host(source), text.as_bytes()).into_owned()
    }

    /// Returns the fields of a host's hash, whether it is encrypted or not.
    pub(super) fn open_host(
        &self,
        source: u128,
        mut stored: BTreeMap<String, Vec<u8>>,
    ) -> RedisResult<BTreeMap<String, String>> {
        let Some(value) = stored.remove(ENCRYPTED_FIELD) else {
            let text = |value: Vec<u8>| String::from_utf8_lossy(&value).into_owned();
            return Ok(stored.into_iter().map(|(name, value)| (name, text(value))).collect());
        };
        let text = self.cipher.decrypt(&self.keys.host(source), value)?.unwrap_or_default();
        Ok(serde_json::from_slice(&text).unwrap_or_default())
    }

    /// Returns `None` if the schema has expired, is damaged, or does not match its id.
    fn open_schema(&self, id: u64, answer: ::redis::Value) -> RedisResult<Option<Schema>> {
        let Some(value) = ::redis::from_redis_value(answer)? else { return Ok(None) };
        let text = self.cipher.decrypt(&self.keys.schema(id), value)?;
        Ok(text.and_then(|text| parse_schema(&text)).filter(|schema| schema.id().0 == id))
    }

    fn add_host(
        &self,
        writes: &mut ShardWrites,
        entries: &[FooterEntry],
        labels: &Labels,
        now_ms: i64,
    ) {
        let Some(&FooterEntry { source, .. }) = entries.first() else { return };
        self.add_labels(writes, source, labels);

        // `GT` keeps an old segment that is written late from moving the last time back.
        let shard = shard(source);
        let sections = self.keys.sections(source);
        for of_schema in entries.chunk_by(|a, b| a.schema == b.schema) {
            let last_ms = of_schema.iter().map(|entry| entry.last_ms).max();
            let id = of_schema.first().map(|entry| format!("{:016x}", entry.schema));
            writes.cmd(shard, "ZADD", &sections).arg("GT").arg(last_ms).arg(id);
        }

        let hosts = self.keys.hosts(shard);
        let last_ms = entries.iter().map(|entry| entry.last_ms).max();
        let host = HostId(source).to_string();
        writes.cmd(shard, "ZADD", &hosts).arg("GT").arg(last_ms).arg(host);

        let gone = format!("({}", now_ms.saturating_sub(self.block_life_ms()));
        for key in [&sections, &hosts] {
            writes.cmd(shard, "ZREMRANGEBYSCORE", key).arg("-inf").arg(&gone);
        }
        for key in [&sections, &hosts] {
            writes.cmd(shard, "EXPIRE", key).arg(jittered_up(self.ttl_s(), key));
        }
    }

    /// Registers all hosts and schemas that Redis has. Returns the number of hosts.
    pub(super) fn read(&self, link: &mut RedisLink, scope: HostScope) -> RedisResult<usize> {
        let sources = self.list_hosts(link)?;
        for chunk in sources.chunks(HOSTS_PER_BATCH) {
            // Schemas are read before the hosts are registered, as a section without its schema would be
            // skipped.
            let hosts = self.read_hosts(link, chunk)?;
            self.read_schemas(link, &hosts)?;
            for host in &hosts {
                self.register_host(host, scope);
            }
        }
        Ok(sources.len())
    }

    /// Returns a time before which no rollup in Redis has samples.
    pub(super) fn first_rollup_ms(&self, link: &mut RedisLink) -> RedisResult<i64> {
        let mut first_ms = i64::MAX;
        for chunk in self.list_hosts(link)?.chunks(PIPELINE_COMMANDS) {
            let mut batch = CommandBatch::default();
            for (&source, level) in chunk.iter().flat_map(|id| [(id, MINUTES), (id, HOURS)]) {
                let first = batch.cmd("ZRANGEBYSCORE", &self.keys.index(source, level.step_ms));
                first.arg("-inf").arg("+inf").arg("LIMIT").arg(0).arg(1);
            }
            for answer in link.query(&batch)? {
                let texts: Vec<String> = ::redis::from_redis_value(answer)?;
                let blocks = texts.iter().filter_map(|text| text.parse::<BlockAddress>().ok());
                let starts = blocks.map(|block| MINUTES.window_start(block.first_ms));
                first_ms = starts.fold(first_ms, i64::min);
            }
        }
        Ok(first_ms)
    }

    pub(super) fn list_hosts(&self, link: &mut RedisLink) -> RedisResult<Vec<u128>> {
        // Hosts are scored by their last sample, so in reverse order the bound drops those silent longest.
        let mut batch = CommandBatch::default();
        for shard in 0..SHARDS {
            batch.cmd("ZRANGE", &self.keys.hosts(shard)).arg(0).arg(HOSTS_MAX - 1).arg("REV");
        }
        let mut sources: Vec<u128> = Vec::new();
        for answer in link.query(&batch)? {
            let names: Vec<String> = ::redis::from_redis_value(answer)?;
            sources.extend(names.iter().filter_map(|n| n.parse::<HostId>().ok()).map(|id| id.0));
        }
        Ok(sources)
    }

    /// Reads a source's labels. They are empty if Redis does not have them.
    pub(super) fn labels(&self, link: &mut RedisLink, source: u128) -> RedisResult<Labels> {
        let mut batch = CommandBatch::default();
        batch.cmd("HGETALL", &self.keys.host(source));
        let answer = link.query(&batch)?.into_iter().next().unwrap_or(::redis::Value::Nil);
        Ok(labels_of(&self.open_host(source, ::redis::from_redis_value(answer)?)?))
    }

    pub(super) fn schema(&self, link: &mut RedisLink, id: u64) -> RedisResult<Option<Schema>> {
        let mut batch = CommandBatch::default();
        batch.cmd("GET", &self.keys.schema(id));
        let answer = link.query(&batch)?.into_iter().next().unwrap_or(::redis::Value::Nil);
        self.open_schema(id, answer)
    }

    fn read_hosts(&self, link: &mut RedisLink, sources: &[u128]) -> RedisResult<Vec<CatalogHost>> {
        let mut batch = CommandBatch::default();
        for &source in sources {
            batch.cmd("HGETALL", &self.keys.host(source));
            let sections = batch.cmd("ZRANGE", &self.keys.sections(source));
            sections.arg(0).arg(SECTIONS_MAX - 1).arg("REV").arg("WITHSCORES");
        }

        // There are two answers for each host, in the order of the commands.
        let mut answers = link.query(&batch)?.into_iter();
        let mut hosts = Vec::with_capacity(sources.len());
        for &source in sources {
            let (Some(fields), Some(sections)) = (answers.next(), answers.next()) else { break };
            let sections: Vec<(String, i64)> = ::redis::from_redis_value(sections)?;
            if let (Some((_, last_ms)), Some(redis_history)) =
                (sections.get(SECTIONS_MAX - 1), self.shared.redis_history.get())
            {
                redis_history.catalog_cut_ms.fetch_max(*last_ms, Ordering::Relaxed);
            }

            let id = |text: &str| u64::from_str_radix(text, 16).ok();
            let sections = sections.iter().filter_map(|(text, last)| Some((id(text)?, *last)));
            let fields = self.open_host(source, ::redis::from_redis_value(fields)?)?;
            hosts.push(CatalogHost { source, fields, sections: sections.collect() });
        }
        Ok(hosts)
    }

    /// Reads the schemas that these hosts have and that are not known yet.
    fn read_schemas(&self, link: &mut RedisLink, hosts: &[CatalogHost]) -> RedisResult<()> {
        let schemas = &self.shared.schemas;
        let ids = hosts.iter().flat_map(|host| host.sections.iter().map(|section| section.0));
        let wanted: BTreeSet<u64> = ids.filter(|id| !schemas.has(*id)).collect();
        let wanted: Vec<u64> = wanted.into_iter().collect();

        for chunk in wanted.chunks(SCHEMAS_PER_BATCH) {
            let mut batch = CommandBatch::default();
            for id in chunk {
                batch.cmd("GET", &self.keys.schema(*id));
            }
            for (id, answer) in chunk.iter().zip(link.query(&batch)?) {
                // If a schema has expired or does not match its id, its blocks stay unread.
                if let Some(schema) = self.open_schema(*id, answer)? {
                    schemas.add_idle(&schema);
                }
            }
        }
        Ok(())
    }

    fn register_host(&self, host: &CatalogHost, scope: HostScope) {
        let source = self.shared.source(host.source);

        // Labels that are known locally take precedence.
        if source.read().labels.0.is_empty() {
            self.shared.set_labels(&source, labels_of(&host.fields));
        }

        for &(id, last_ms) in &host.sections {
            // Redis does not record a section's start, so the longest retention is assumed.
            let first_ms = last_ms.saturating_sub(self.block_life_ms());
            if !source.write().widen(id, first_ms, last_ms) {
                self.shared.register_section(&source, id, TimeRange::new(first_ms, last_ms));
            }
        }

        if let (Some(registry), Some(info)) = (&self.registry, info_of(host))
            && scope == HostScope::Ours
        {
            registry.restore(info);
        }
    }
}

fn host_fields(labels: &Labels, known: Option<&HostInfo>) -> Vec<(String, String)> {
    let own = |name: &str| name == "job" || name == "instance";
    let mut fields: Vec<(String, String)> = labels
        .0
        .iter()
        .map(|(name, value)| {
            let name = if own(name) { name.clone() } else { format!("{LABEL}{name}") };
            (name, value.clone())
        })
        .collect();

    // The hello lets a broker that has lost its directory list the host before its agent reconnects.
    if let Some(HostInfo { hello, first_seen_ms, last_seen_ms, .. }) = known {
        let from_hello = [
            ("version", hello.version.clone()),
            ("kernel", hello.kernel.clone()),
            ("interval_ms", hello.interval_ms.to_string()),
            ("first_seen_ms", first_seen_ms.to_string()),
            ("last_seen_ms", last_seen_ms.to_string()),
        ];
        fields.extend(from_hello.map(|(name, value)| (name.to_owned(), value)));
    }
    fields
}

fn labels_of(fields: &BTreeMap<String, String>) -> Labels {
    let pairs = fields.iter().filter_map(|(name, value)| {
        let own = name == "job" || name == "instance";
        let name = if own { name.as_str() } else { name.strip_prefix(LABEL)? };
        Some((name.to_owned(), value.clone()))
    });
    Labels::new(pairs.collect())
}

/// Returns `None` if the source is no agent's host, or had not sent its hello to the broker that wrote it.
fn info_of(host: &CatalogHost) -> Option<HostInfo> {
    let text = |name: &str| host.fields.get(name).cloned();
    let number = |name: &str| host.fields.get(name).and_then(|text| text.parse::<i64>().ok());
    let labels = StoredLabels::read(labels_of(&host.fields)).present.0.into_iter();

    // The boot is not kept in Redis, and stays unknown until the agent says hello again.
    let hello = Hello {
        host: host.source,
        boot: 0,
        instance: text("instance")?,
        job: text("job")?,
        version: text("version")?,
        kernel: text("kernel")?,
        labels: labels.filter(|(name, _)| name != "job" && name != "instance").collect(),
        interval_ms: u64::try_from(number("interval_ms")?).ok()?,
    };
    let (first_seen_ms, last_seen_ms) = (number("first_seen_ms")?, number("last_seen_ms")?);
    Some(HostInfo { hello, first_seen_ms, last_seen_ms, connected: false })
}

fn schema_text(schema: &Schema) -> String {
    let columns = schema.columns.iter().map(|column| {
        let labels: serde_json::Map<_, _> =
            column.labels.0.iter().map(|(name, value)| (name.clone(), json!(value))).collect();
        let (kind, scale) = match column.kind {
            ColumnKind::Counter { scale } => ("counter", scale),
            ColumnKind::Gauge { scale } => ("gauge", scale),
            ColumnKind::Float => ("float", 0),
        };
        json!({ "name": column.name, "labels": labels, "kind": kind, "scale": scale })
    });
    json!({ "section": schema.section, "columns": columns.collect::<Vec<_>>() }).to_string()
}

fn parse_schema(text: &[u8]) -> Option<Schema> {
    let value: Value = serde_json::from_slice(text).ok()?;
    let columns = value.get("columns")?.as_array()?;
    if SECTION_COLUMNS_MAX < columns.len() {
        return None;
    }
    let columns = columns.iter().map(parse_column).collect::<Option<Vec<_>>>()?;
    Some(Schema { section: value.get("section")?.as_str()?.to_owned(), columns })
}

fn parse_column(value: &Value) -> Option<Column> {
    let scale = u8::try_from(value.get("scale")?.as_u64()?).ok()?;
    let kind = match value.get("kind")?.as_str()? {
        "counter" => ColumnKind::Counter { scale },
        "gauge" => ColumnKind::Gauge { scale },
        "float" => ColumnKind::Float,
        _ => return None,
    };

    let labels = value.get("labels")?.as_object()?.iter();
    let labels = labels.map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())));
    let labels = Labels::new(labels.collect::<Option<Vec<_>>>()?);
    Some(Column { name: value.get("name")?.as_str()?.to_owned(), labels, kind })
}

/// The prefix of an operator's label, which could otherwise collide with another field.
const LABEL: &str = "label:";
/// The shortest time to live, whatever the settings say.
pub(super) const TTL_MIN_S: u64 = 60;
const PIPELINE_COMMANDS: usize = 1000;
/// Only this many of a shard's newest hosts are read back.
const HOSTS_MAX: usize = 4096;
/// Only this many of a host's newest schemas are read back.
const SECTIONS_MAX: usize = 4096;
const HOSTS_PER_BATCH: usize = 64;
const SCHEMAS_PER_BATCH: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schema_is_read_as_it_was_written() {
        let column = |name: &str, kind| Column {
            name: name.to_owned(),
            labels: Labels::of(&[("device", "sd\"a"), ("x", "é")]),
            kind,
        };
        let columns = vec![
            column("a", ColumnKind::Counter { scale: 2 }),
            column("b", ColumnKind::Gauge { scale: 9 }),
            column("c", ColumnKind::Float),
        ];
        let schema = Schema { section: "disk".to_owned(), columns };
        assert_eq!(parse_schema(schema_text(&schema).as_bytes()), Some(schema));
        for wrong in ["", "{}", r#"{"section":"a","columns":[{"name":"x"}]}"#] {
            assert_eq!(parse_schema(wrong.as_bytes()), None, "{wrong}");
        }
    }

    #[test]
    fn a_host_is_read_as_it_was_written() {
        let hello = Hello {
            host: 7,
            instance: "a".into(),
            job: "node".into(),
            version: "1".into(),
            kernel: "6".into(),
            labels: vec![("version".into(), "mine".into())],
            interval_ms: 1000,
            ..Hello::default()
        };
        let info = HostInfo { hello, first_seen_ms: 5, last_seen_ms: 9, connected: false };
        let labels = Labels::of(&[("job", "node"), ("instance", "a"), ("version", "mine")]);
        let fields: BTreeMap<_, _> = host_fields(&labels, Some(&info)).into_iter().collect();
        assert_eq!(labels_of(&fields), labels);
        assert_eq!(info_of(&CatalogHost { source: 7, fields, sections: Vec::new() }), Some(info));
    }
}
