//! Requests in Loki's push protocol, as Promtail sends them: protobuf in Snappy, about 1 MiB each.

use super::corpus::{CorpusEntry, LogCorpus};
use crate::http::{HttpClient, HttpRequest};
use serde_json::json;
use std::collections::HashMap;
use std::io;
use strobe_wire::logs::varint;

/// Request bodies. They are made before a measurement, so that sending has no pauses.
#[derive(Default)]
pub(super) struct PushRequests {
    bodies: Vec<Vec<u8>>,
    open: Vec<u8>,
}

impl PushRequests {
    /// Makes one stream of each file.
    pub(super) fn of_corpus(corpus: &LogCorpus) -> io::Result<Self> {
        let mut requests = Self::default();
        for file in &corpus.files {
            // As the agent does, it names a service after its file.
            let service = json!(file.name.file_prefix().map(|name| name.to_string_lossy()));
            let labels = format!(
                "{{filename={}, service_name={service}}}",
                json!(file.name.to_string_lossy())
            );
            for entries in batches(&file.entries) {
                requests.add(&labels, entries)?;
            }
        }
        requests.end_request()?;
        Ok(requests)
    }

    pub(super) fn add(&mut self, labels: &str, entries: &[CorpusEntry]) -> io::Result<()> {
        let mut stream = Vec::new();
        put_field(&mut stream, 1, labels.as_bytes());
        for CorpusEntry { time_ns, text } in entries {
            let mut time = vec![1 << 3];
            varint::put(&mut time, time_ns.cast_unsigned() / 1_000_000_000);
            time.push(2 << 3);
            varint::put(&mut time, time_ns.cast_unsigned() % 1_000_000_000);

            let mut entry = Vec::new();
            put_field(&mut entry, 1, &time);
            put_field(&mut entry, 2, text.as_bytes());
            put_field(&mut stream, 2, &entry);
        }
        put_field(&mut self.open, 1, &stream);
        if self.open.len() >= BODY_BYTES { self.end_request() } else { Ok(()) }
    }

    pub(super) fn end_request(&mut self) -> io::Result<()> {
        if !self.open.is_empty() {
            self.bodies.push(snap::raw::Encoder::new().compress_vec(&self.open)?);
            self.open.clear();
        }
        Ok(())
    }

    pub(super) fn send(&self, port: u16, path: &str) -> io::Result<()> {
        let mut http = HttpClient::connect(port)?;
        let head = "Content-Type: application/x-protobuf\r\n";
        self.bodies.iter().try_for_each(|body| {
            http.must(&HttpRequest { method: "POST", path, head, body }).map(drop)
        })
    }
}

/// Cuts a stream into small batches. Equal entries stay in one, since a later request's would count as a resend.
fn batches(entries: &[CorpusEntry]) -> Vec<&[CorpusEntry]> {
    let identities = || entries.iter().map(|entry| (entry.time_ns, entry.text.as_str()));
    let last_places: HashMap<_, usize> = identities().zip(0..).collect();

    let mut batches = Vec::new();
    let mut start = 0;
    let mut last_needed = 0;
    for (place, identity) in identities().enumerate() {
        last_needed = last_places[&identity].max(last_needed);
        if last_needed == place && place - start >= BATCH_ENTRIES || place + 1 == entries.len() {
            batches.push(&entries[start..=place]);
            start = place + 1;
        }
    }
    batches
}

fn put_field(message: &mut Vec<u8>, number: u8, bytes: &[u8]) {
    message.push(number << 3 | 2);
    varint::put_bytes(message, bytes);
}

const BODY_BYTES: usize = 1 << 20;
const BATCH_ENTRIES: usize = 200;
