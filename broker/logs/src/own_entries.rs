//! Stores log entries on behalf of the broker's other features, like pushed ones.

use super::ingest::admit::fill_levels;
use super::pipelines::LogPipelines;
use super::stream_owners::StreamOwners;
use super::{LogReply, LogServices};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::clock::wall_ns;
use strobe_formats::log_push::{PushCollector, PushPolicy, loki};

/// Stores log entries that the broker writes itself.
#[derive(Debug)]
pub struct OwnEntryWriter {
    pipelines: Arc<LogPipelines>,
    stream_owners: Arc<StreamOwners>,
}

impl OwnEntryWriter {
    /// Takes what it needs from the log services.
    pub fn new(logs: &LogServices) -> Self {
        Self {
            pipelines: Arc::clone(&logs.pipelines),
            stream_owners: Arc::clone(&logs.stream_owners),
        }
    }

    /// Stores one entry with the present time, and waits until it is durable.
    pub fn store(
        &self,
        labels: &BTreeMap<String, String>,
        metadata: &BTreeMap<&str, &str>,
        text: &str,
    ) -> Result<(), ServiceError> {
        // Loki's decoder checks the labels and the size, and the pipelines may redact the text.
        let now_ns = wall_ns();
        let body = json!({ "streams": [{ "stream": labels, "values": [[now_ns.to_string(), text, metadata]] }] });
        let policy = PushPolicy { now_ns, accepted_ns: &|_| now_ns..=now_ns, forbid: &|_| None };
        let mut collector = PushCollector::new(policy);
        let parse_labels =
            |text: &str| strobe_logql::syntax::parse_labels(text).map_err(|why| why.to_string());
        loki::decode_json(body.to_string().as_bytes(), parse_labels, &mut collector)
            .map_err(ServiceError::invalid)?;
        let pushed = collector.finish();
        if let Some(why) = pushed.first_rejection {
            return Err(ServiceError::invalid(why));
        }

        let reply = match self.pipelines.process_pushed(pushed.streams, now_ns) {
            Ok(streams) if streams.iter().all(|stream| stream.entries.is_empty()) => {
                LogReply::Stored
            }
            Ok(mut streams) => {
                streams
                    .iter_mut()
                    .for_each(|stream| fill_levels(&stream.labels, &mut stream.entries));
                // Nobody repeats this request, so its time identifies it.
                self.stream_owners.store(streams, None, &|| now_ns.cast_unsigned())
            }
            Err(reply) => reply,
        };
        match reply {
            LogReply::Stored => Ok(()),
            LogReply::Retry(why) | LogReply::Uncopied(why) => Err(ServiceError::unavailable(why)),
            LogReply::Refused(why) => Err(ServiceError::invalid(why)),
        }
    }
}
