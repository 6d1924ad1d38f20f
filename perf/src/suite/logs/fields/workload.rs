//! The generated logs of 60 services: half of them JSON, a quarter logfmt, and a quarter text.
//!
//! Each service has 3 pods, which are replaced every week. One message in 20 is free text that never repeats.

use crate::suite::logs::corpus::CorpusEntry;
use crate::suite::logs::loki_push::PushRequests;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use strobe_wire::random::SeededRandom;

/// The requests, and what their lines say.
pub(super) struct FieldWorkload {
    pub(super) requests: PushRequests,
    pub(super) events: Vec<RequestEvent>,
    pub(super) time_ns: Range<i64>,
}

/// The fields of a line that queries ask about.
pub(super) struct RequestEvent {
    pub(super) format: &'static str,
    pub(super) method: &'static str,
    /// `None` for free text.
    pub(super) message: Option<&'static str>,
    pub(super) route: &'static str,
    /// The number at the end of the path.
    pub(super) item: u32,
    pub(super) status: u32,
    pub(super) tenths_of_ms: u32,
    pub(super) user_id: Option<u32>,
}

impl FieldWorkload {
    pub(super) fn generate(lines: u32, time_ns: Range<i64>) -> io::Result<Self> {
        let random = &mut SeededRandom::new(lines.into());
        let mut requests = PushRequests::default();
        let mut events = Vec::new();
        let mut streams: BTreeMap<String, Vec<CorpusEntry>> = BTreeMap::new();
        let distance_ns = (time_ns.end - time_ns.start - 2 * MILLISECOND_NS) / i64::from(lines);
        for line in 0..lines {
            let since_ns = distance_ns * i64::from(line) + distance_ns / 1000 * random.below(1000);
            let at_ns = time_ns.start + (since_ns / MILLISECOND_NS + 1) * MILLISECOND_NS;
            let service = random.below(SERVICES);
            let event = RequestEvent::draw(service, random);

            let release = (since_ns / DAY_NS + i64::from(service)) / 7;
            let pod = format!("service-{service}-{release}-{}", random.below(3));
            let labels = format!(
                r#"{{env="prod", format="{}", pod="{pod}", service_name="service-{service}"}}"#,
                event.format
            );
            streams
                .entry(labels)
                .or_default()
                .push(CorpusEntry { time_ns: at_ns, text: event.to_line(at_ns, random)? });
            events.push(event);

            if (line + 1).is_multiple_of(REQUEST_LINES) || line + 1 == lines {
                std::mem::take(&mut streams)
                    .iter()
                    .try_for_each(|(labels, entries)| requests.add(labels, entries))?;
                requests.end_request()?;
            }
        }
        Ok(Self { requests, events, time_ns })
    }
}

impl RequestEvent {
    fn draw(service: u32, random: &mut SeededRandom) -> Self {
        Self {
            format: ["json", "logfmt", "json", "text"][service as usize % 4],
            method: match random.below(10) {
                0 => "PUT",
                1 => "DELETE",
                2..4 => "POST",
                _ => "GET",
            },
            message: match random.below(20) {
                0 => None,
                1..3 => Some("retrying upstream"),
                3..5 => Some("slow query"),
                5..8 => Some("cache miss"),
                _ => Some("request completed"),
            },
            route: ROUTES[random.index(8)],
            item: random.below(10_000),
            status: match random.below(100) {
                0 => 500,
                1 => 503,
                2..10 => 404,
                10..15 => 204,
                _ => 200,
            },
            // Most are short, and the longest take 2 s.
            tenths_of_ms: (random.below(20_000_u32).pow(2) / 20_000).pow(2) / 20_000,
            user_id: (random.below(5) > 0).then(|| random.below(100_000)),
        }
    }

    fn to_line(&self, time_ns: i64, random: &mut SeededRandom) -> io::Result<String> {
        let Self { method, status, .. } = self;
        let time = jiff::Timestamp::from_nanosecond(time_ns.into()).map_err(io::Error::other)?;
        let level = match status {
            500.. => "error",
            400.. => "warn",
            _ => "info",
        };
        let message = self.message.map_or_else(|| free_text(random), str::to_owned);
        let path = format!("/api/{}/{}", self.route, self.item);
        let ms = format!("{}.{}", self.tenths_of_ms / 10, self.tenths_of_ms % 10);
        let user = |key: &str| self.user_id.map_or_else(String::new, |id| format!("{key}{id}"));

        Ok(match self.format {
            "json" => {
                let trace = (0..8).fold(0, |id: u128, _| id << 16 | random.below(1_u128 << 16));
                let head = format!(r#""ts":"{time:.3}","level":"{level}","msg":"{message}""#);
                let http = format!(r#""http":{{"method":"{method}","path":"{path}"}}"#);
                let user = user(r#","user_id":"#);
                format!(
                    r#"{{{head},{http},"status":{status},"ms":{ms}{user},"trace_id":"{trace:032x}"}}"#
                )
            }
            "logfmt" => {
                let head = format!(r#"ts={time:.3} level={level} msg="{message}""#);
                format!(
                    "{head} method={method} path={path} status={status} ms={ms}{}",
                    user(" user_id=")
                )
            }
            _ => {
                // Orders are even, so that an odd one is absent.
                let order = 10_000_000 + 2 * random.below(40_000_000);
                let head = format!("{time:.3} {} {message}", level.to_uppercase());
                format!("{head}: {method} {path} answered {status} in {ms} ms, order {order}")
            }
        })
    }
}

fn free_text(random: &mut SeededRandom) -> String {
    let words = (0..3 + random.below(6))
        .map(|_| String::from_iter((0..3).map(|_| SYLLABLES[random.index(12)])));
    Vec::from_iter(words).join(" ")
}

pub(super) const DAY_NS: i64 = 86_400_000 * MILLISECOND_NS;
const MILLISECOND_NS: i64 = 1_000_000;
const SERVICES: u32 = 60;
/// They take about 1 MiB.
const REQUEST_LINES: u32 = 5000;
const ROUTES: [&str; 8] =
    ["orders", "users", "cart", "items", "search", "login", "payments", "health"];
const SYLLABLES: [&str; 12] =
    ["ba", "ko", "ri", "mu", "ten", "sal", "vor", "pin", "del", "gra", "shu", "lom"];
