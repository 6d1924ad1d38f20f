//! Posts a round of samples to a server, in parallel shards that each keep the order of their series.
//!
//! Only a response that blames the samples makes it give them up. Everything else is retried.

use super::status::{DropReason, OutputStatus};
use std::io::Read;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_aggregator::output_series::{OutputFormat, OutputRound, OutputSeries};
use strobe_broker_base::http::client::retry_after::retry_after_ms;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_broker_scraping::client::{
    BodyLimit, ConfiguredClient, KeptConnection, OutgoingRequest,
};
use strobe_scrape::config::ReceiverConfig;
use strobe_store::FollowedSample;
use strobe_wire::back_off::BackOff;

pub(super) struct HttpReceiver {
    pub(super) config: Arc<ReceiverConfig>,
    format: OutputFormat,
    client: ConfiguredClient,
    idle: Mutex<Vec<KeptConnection>>,
    /// How many rejected requests may still be halved. Relaxed: it guards no other data.
    splits_left: AtomicUsize,
}

/// What the requests of one round share.
#[derive(Clone, Copy)]
pub(super) struct RoundContext<'a> {
    pub(super) series: &'a OutputSeries,
    pub(super) status: &'a Mutex<OutputStatus>,
    pub(super) stopping: &'a StopFlag,
    pub(super) user_agent: &'a str,
    /// Whether the receiver may have these samples already.
    pub(super) is_repeat: bool,
    pub(super) is_late: bool,
}

struct ReceiverReply {
    status: u16,
    text: String,
    retry_after_ms: i64,
}

impl HttpReceiver {
    pub(super) fn new(config: Arc<ReceiverConfig>, format: OutputFormat) -> Self {
        Self {
            client: ConfiguredClient::new(&config.http),
            config,
            format,
            idle: Mutex::default(),
            splits_left: AtomicUsize::new(SPLITS_MAX),
        }
    }

    /// Returns when all is dealt with, or the output is stopping.
    pub(super) fn deliver(&self, round: &OutputRound, context: RoundContext<'_>) {
        let queue = self.config.queue;
        let send_all = |samples: &[FollowedSample], context: RoundContext<'_>| {
            samples.chunks(queue.batch_samples_max).for_each(|batch| self.send(batch, context));
        };

        // Neighbours stay together, since they compress well.
        let count = (round.timely.len() / queue.batch_samples_max / 2)
            .clamp(1, queue.shards_max.min(SHARDS_MAX));
        let mut shards = vec![Vec::new(); count];
        round.timely.iter().for_each(|it| shards[it.series / 256 % count].push(*it));
        std::thread::scope(|scope| {
            for shard in shards[1..].iter().filter(|it| !it.is_empty()) {
                if std::thread::Builder::new()
                    .spawn_scoped(scope, || send_all(shard, context))
                    .is_err()
                {
                    send_all(shard, context);
                }
            }
            send_all(&shards[0], context);
        });
        send_all(&round.late, RoundContext { is_late: true, ..context });
    }

    fn send(&self, batch: &[FollowedSample], mut context: RoundContext<'_>) {
        let queue = self.config.queue;
        let mut batch = batch.to_vec();
        let duration = |ms: i64| Duration::from_millis(ms.unsigned_abs());
        let mut back_off =
            BackOff::even(duration(queue.backoff_ms_min), duration(queue.backoff_ms_max));
        while !context.stopping.is_set() {
            let oldest_ms = queue.age_ms_max.map_or(i64::MIN, |age_ms| wall_ms() - age_ms);
            let too_old = batch.extract_if(.., |it| it.at_ms < oldest_ms).count();
            lock(context.status).dropped_samples[DropReason::TooOld as usize] += too_old as u64;
            if batch.is_empty() {
                return;
            }

            let reply = self.post(&context.series.encode(&batch), context.user_agent);
            let retry_after_ms = reply.as_ref().map_or(0, |reply| reply.retry_after_ms.max(0));
            match reply {
                Ok(ReceiverReply { status: 200..300, .. }) => {
                    self.splits_left.fetch_add(1, Ordering::Relaxed);
                    self.splits_left.fetch_min(SPLITS_MAX, Ordering::Relaxed);
                    return lock(context.status).note_sent(batch.len());
                }
                Ok(reply @ ReceiverReply { status: 400 | 409 | 413 | 422, .. }) => {
                    return self.split_or_drop(&batch, &reply, context);
                }
                Ok(reply) => lock(context.status).note_failure(reply.describe()),
                Err(why) => lock(context.status).note_failure(why),
            }
            context.is_repeat = true;
            context.stopping.sleep(duration(retry_after_ms).max(back_off.failed_evenly()));
        }
    }

    /// Prometheus stores nothing of a request that has one sample out of order, so the others are sent again without it.
    fn split_or_drop(
        &self,
        batch: &[FollowedSample],
        reply: &ReceiverReply,
        context: RoundContext<'_>,
    ) {
        let is_disorder = DISORDERS.iter().any(|it| reply.text.starts_with(it));
        let may_split = || {
            self.splits_left
                .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |it| it.checked_sub(1))
                .is_ok()
        };
        if batch.len() > 1
            && (reply.status == 413 || is_disorder && !context.is_late)
            && may_split()
        {
            return batch.chunks(batch.len().div_ceil(2)).for_each(|half| self.send(half, context));
        }

        let is_known =
            context.is_repeat && !context.is_late && reply.text.starts_with(DISORDERS[0]);
        let reason = if is_known { DropReason::Repeated } else { DropReason::Rejected };
        let mut status = lock(context.status);
        status.failure = None;
        status.dropped_samples[reason as usize] += batch.len() as u64;
        if !is_known {
            let advice =
                if is_disorder { "; see out_of_order_time_window in Prometheus" } else { "" };
            status.note_loss(&format!("had samples rejected: {}{advice}", reply.describe()));
        }
    }

    fn post(&self, body: &[u8], user_agent: &str) -> Result<ReceiverReply, String> {
        let mut headers = match self.format {
            OutputFormat::RemoteWrite => REMOTE_WRITE_HEADERS.to_vec(),
            OutputFormat::LineProtocol => vec![["content-type", "text/plain; charset=utf-8"]],
        };
        headers.push(["user-agent", user_agent]);
        headers.extend(self.config.headers.iter().map(|it| it.each_ref().map(String::as_str)));
        let deadline = monotonic() + Duration::from_millis(self.config.timeout_ms.unsigned_abs());
        let request = OutgoingRequest {
            url: &self.config.url,
            headers: &headers,
            body: Some(body),
            deadline,
            limit: BodyLimit::of(0),
        };

        let mut connection = lock(&self.idle).pop();
        let mut response =
            self.client.open(&request, &mut connection).map_err(|why| why.to_string())?;
        let mut text = Vec::new();
        // The status decides, even if the body is cut short.
        drop(response.body_mut().as_reader().take(REPLY_BYTES_MAX).read_to_end(&mut text));
        lock(&self.idle).extend(connection);
        let asked_ms = response
            .headers()
            .get("retry-after")
            .and_then(|it| retry_after_ms(it.to_str().ok()?, wall_ms()));
        Ok(ReceiverReply {
            status: response.status().as_u16(),
            text: String::from_utf8_lossy(text.trim_ascii()).replace(char::is_control, " "),
            retry_after_ms: asked_ms.unwrap_or(0).clamp(0, RETRY_AFTER_MS_MAX),
        })
    }
}

impl ReceiverReply {
    fn describe(&self) -> String {
        match self.status {
            // Such a page may quote the credentials.
            401 | 403 | 407 => format!("HTTP status {}; check the credentials", self.status),
            301..=303 => format!("HTTP status {}; give the URL to which it redirects", self.status),
            status => format!("HTTP status {status}: {}", self.text),
        }
    }
}

const REMOTE_WRITE_HEADERS: [[&str; 2]; 3] = [
    ["content-type", "application/x-protobuf"],
    ["content-encoding", "snappy"],
    ["x-prometheus-remote-write-version", "0.1.0"],
];
/// How the responses of Prometheus begin.
const DISORDERS: [&str; 4] =
    ["out of order sample", "out of bounds", "too old sample", "duplicate sample"];
const SHARDS_MAX: usize = 16;
/// Enough to take two default batches apart. Each accepted request earns one back.
const SPLITS_MAX: usize = 4096;
const REPLY_BYTES_MAX: u64 = 300;
const RETRY_AFTER_MS_MAX: i64 = 300_000;
