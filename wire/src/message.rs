//! Messages on a QUIC stream, and their framing.
//!
//! ```text
//! length of what follows, u32 LE | tag u8 | body
//!                                  1: frame, raw ([`crate::frame`]); 2: control, rkyv [`ControlMessage`];
//!                                  3: a row, as an item of `frame::delta`; 4: a schema, packed;
//!                                  5: rows, as a `frame::batch`
//! ```
//!
//! The conversations, each on one bidirectional stream:
//!
//! - An agent sends `Hello`, then schemas and frames; the broker `Welcome`, then cumulative `Ack`s.
//! - An agent sends `Replay` on a second stream, then what waited in its spool.
//! - A viz opens one stream per request: `Origin`, `ApiRequest` → `Headers`, `ApiResponse`.
//! - A viz subscribes on another: `Subscribe` → `Host` messages, schemas and frames.
//! - An enrolling client sends `Enrol` → `Enrolled`; a joining broker `AskTerms` → `Terms`, and `Join` → `Joined`.
//! - Between brokers, the frames belong to the control plane and are opaque here.
//!
//! When a client's certificate nears expiry, the broker sends `RenewDue` on the agent's stream or the viz's
//! subscription. The client replies with `Renew`, and the broker with `Enrolled`.
//!
//! An unknown message breaks a stream, so a new one needs a new version in `link/alpn.rs`.

mod frame_writer;
mod http;
pub mod packed_schema;
mod reader;

pub use http::{ClientCertificate, HttpAnswer, OriginDetails, RequestOrigin, ResponseHeader};
pub use reader::MessageReader;

use crate::schema::Schema;
use bytes::Bytes;
use rkyv::rancor::Failure;
use rkyv::{Archive, Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

pub use frame_writer::FrameWriter;

/// Any message that is not a frame.
///
/// The layout is the wire format. A new variant goes last, and must not be larger than `Host`: rkyv pads
/// every message to the size of the largest variant.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq)]
pub enum ControlMessage {
    /// Agent → broker, first on its stream.
    Hello(Hello),
    /// Broker → agent: continue after `stored_seq`, up to which this boot is stored.
    Welcome {
        /// Last sequence number stored of this boot, 0 if none.
        stored_seq: u64,
        /// The broker's version.
        version: String,
    },
    /// Either way: the columns behind a schema id, before the first row that uses it.
    Schema(Schema),
    /// Broker → agent: every frame of `boot` up to `seq` is on disk (fdatasync returned).
    Ack {
        /// Boot id.
        boot: u128,
        /// The highest sequence number acknowledged; it covers all earlier ones.
        seq: u64,
    },
    /// Broker → agent: this host belongs to another broker.
    Redirect {
        /// `host:port` to connect to.
        broker: String,
    },
    /// Client without a certificate → broker.
    Enrol {
        /// The token's secret part.
        secret: Vec<u8>,
        /// The host id it asks for (agents) or 0 (viz).
        host: u128,
        /// `agent` or `viz`.
        role: String,
        /// Certificate signing request, DER.
        csr: Vec<u8>,
    },
    /// Broker → enrolling or renewing client.
    Enrolled {
        /// Its certificate, DER.
        certificate: Vec<u8>,
        /// The CA's certificate, DER.
        ca: Vec<u8>,
    },
    /// Viz → broker: an HTTP API request, answered on the same stream.
    ApiRequest(ApiRequest),
    /// Broker → viz.
    ApiResponse(ApiResponse),
    /// Viz → broker: send every new frame from now on, of all hosts.
    Subscribe,
    /// Broker → viz, before a host's first frame and whenever what is known of it changes.
    Host(HostInfo),
    /// Either way: the reason before a stream or connection is closed.
    Refused {
        /// A sentence: what, why, what to do.
        why: String,
    },
    /// Broker → client: the certificate expires soon or has expired, and should be renewed.
    RenewDue,
    /// Client → broker, after `RenewDue`: a certificate for a new key and the same subject.
    Renew {
        /// Certificate signing request, DER.
        csr: Vec<u8>,
    },
    /// Agent → broker, before its `Hello`, when it was with another broker before.
    Resume {
        /// Frames of its boot up to this one were acknowledged, by whichever broker.
        acknowledged_seq: u64,
        /// The `host:port` of the broker that it left because that fell silent, or empty.
        silent: String,
    },
    /// Broker → agent: where the brokers of its cluster are, `host:port` each.
    Brokers(Vec<String>),
    /// `Join` and `AskTerms`, as version 0.1.3 sends them.
    ReleasedJoin {
        /// The token's secret part.
        secret: Vec<u8>,
        /// `host:port` where peers and agents will reach it.
        address: String,
        /// The id of its disk.
        disk: u64,
    },
    /// Broker → joining broker: it is a learner now.
    Joined {
        /// The id of the cluster.
        cluster: u128,
        /// The id assigned to the new broker.
        broker: u64,
        /// The authority's private key (PKCS#8), which every broker needs to enrol hosts.
        key: Vec<u8>,
        /// The authority's certificate, DER.
        ca: Vec<u8>,
    },
    /// Never sent. It keeps the numbers of the later variants.
    Retired,
    /// Agent → broker, before its `Hello`: these frames of its boot are in its spool, and will come on a
    /// separate stream alongside newer ones. Both numbers are 0 if the spool holds only earlier boots.
    Spooled {
        /// The first of them.
        first_seq: u64,
        /// The last of them.
        last_seq: u64,
    },
    /// Agent → broker, first on a second stream, after the `Welcome` on the first. Schemas and spooled
    /// frames of this and earlier boots follow, in order within each boot. They are acknowledged on this
    /// stream, per boot.
    Replay,
    /// Broker → agent: run this version of the fleet's configuration.
    Configure {
        /// The version number; 0 means the host's own configuration.
        version: u64,
        /// The keys and values that apply to this host.
        values: Vec<(String, String)>,
    },
    /// Agent → broker: the state of its configuration, after each `Welcome` and on every change.
    Configured {
        /// The version that it runs.
        running: u64,
        /// Whether that version has run long enough without trouble.
        proven: bool,
        /// A version that it rejected or rolled back and does not want again, or 0.
        refused: u64,
        /// Why that version was refused.
        why: String,
        /// The version's keys that the agent's own file locks, comma-separated.
        locked: String,
        /// The [`digest`] of the values that it runs.
        digest: u32,
    },
    /// Broker → agent: an operator's question about the host, answered if the agent's own file allows it.
    Ask {
        /// Matches the answer to this question.
        id: u64,
        /// What is asked for.
        what: HostQuestionKind,
    },
    /// Agent → broker.
    Answer {
        /// The id of the question.
        id: u64,
        /// Whether `text` is the answer, rather than the reason why there is none.
        good: bool,
        /// At most [`ANSWER_BYTES_MAX`].
        text: String,
    },
    /// Agent → broker, before its `Hello`: what the host's clocks say as this is sent.
    Clock {
        /// Wall time in ns since the epoch.
        wall_ns: i64,
        /// CLOCK_BOOTTIME in ns.
        boottime_ns: u64,
    },
    /// Viz → broker, on a request's stream before its `ApiRequest`: who is asking.
    Origin(Box<RequestOrigin>),
    /// Broker → viz, before an `ApiResponse` that has further headers.
    Headers(Vec<ResponseHeader>),
    /// Joining broker → cluster member, on a connection without a certificate.
    Join {
        /// The token's secret part.
        secret: Vec<u8>,
        /// `host:port` where peers and agents will reach it.
        address: String,
        /// The id of its disk.
        disk: u64,
        /// The names of the cluster features that it supports.
        features: Vec<String>,
    },
    /// Broker → member of a cluster that it may join: what would happen to its data there. It uses up no token.
    AskTerms {
        /// The token's secret part.
        secret: Vec<u8>,
    },
    /// Member → broker, after `AskTerms`.
    Terms {
        /// The terms.
        json: String,
    },
    /// Viz → broker, after `Origin`.
    OriginDetails(Box<OriginDetails>),
}

// The secrets of tokens and the authority's key stay out of logs.
impl fmt::Debug for ControlMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hello(inner) => write!(f, "Hello({inner:?})"),
            Self::Welcome { stored_seq, version } => {
                write!(f, "Welcome {{ stored_seq: {stored_seq:?}, version: {version:?} }}")
            }
            Self::Schema(inner) => write!(f, "Schema({inner:?})"),
            Self::Ack { boot, seq } => write!(f, "Ack {{ boot: {boot:?}, seq: {seq:?} }}"),
            Self::Redirect { broker } => write!(f, "Redirect {{ broker: {broker:?} }}"),
            Self::Enrol { host, role, csr, .. } => {
                write!(f, "Enrol {{ host: {host:?}, role: {role:?}, csr: {csr:?}, .. }}")
            }
            Self::Enrolled { certificate, ca } => {
                write!(f, "Enrolled {{ certificate: {certificate:?}, ca: {ca:?} }}")
            }
            Self::ApiRequest(inner) => write!(f, "ApiRequest({inner:?})"),
            Self::ApiResponse(inner) => write!(f, "ApiResponse({inner:?})"),
            Self::Subscribe => f.write_str("Subscribe"),
            Self::Host(inner) => write!(f, "Host({inner:?})"),
            Self::Refused { why } => write!(f, "Refused {{ why: {why:?} }}"),
            Self::RenewDue => f.write_str("RenewDue"),
            Self::Renew { csr } => write!(f, "Renew {{ csr: {csr:?} }}"),
            Self::Resume { acknowledged_seq, silent } => {
                write!(f, "Resume {{ acknowledged_seq: {acknowledged_seq:?}, silent: {silent:?} }}")
            }
            Self::Brokers(inner) => write!(f, "Brokers({inner:?})"),
            Self::AskTerms { .. } => f.write_str("AskTerms { .. }"),
            Self::Terms { json } => write!(f, "Terms {{ json: {json:?} }}"),
            Self::Join { address, disk, .. } | Self::ReleasedJoin { address, disk, .. } => {
                write!(f, "Join {{ address: {address:?}, disk: {disk:?}, .. }}")
            }
            Self::Joined { cluster, broker, ca, .. } => {
                write!(f, "Joined {{ cluster: {cluster:?}, broker: {broker:?}, ca: {ca:?}, .. }}")
            }
            Self::Retired => f.write_str("Retired"),
            Self::Spooled { first_seq, last_seq } => {
                write!(f, "Spooled {{ first_seq: {first_seq:?}, last_seq: {last_seq:?} }}")
            }
            Self::Replay => f.write_str("Replay"),
            Self::Configure { version, values } => {
                write!(f, "Configure {{ version: {version:?}, values: {values:?} }}")
            }
            Self::Configured { running, proven, refused, why, locked, digest } => write!(
                f,
                "Configured {{ running: {running:?}, proven: {proven:?}, refused: {refused:?}, \
                 why: {why:?}, locked: {locked:?}, digest: {digest:?} }}"
            ),
            Self::Ask { id, what } => write!(f, "Ask {{ id: {id:?}, what: {what:?} }}"),
            Self::Answer { id, good, text } => {
                write!(f, "Answer {{ id: {id:?}, good: {good:?}, text: {text:?} }}")
            }
            Self::Clock { wall_ns, boottime_ns } => {
                write!(f, "Clock {{ wall_ns: {wall_ns:?}, boottime_ns: {boottime_ns:?} }}")
            }
            Self::Origin(inner) => write!(f, "Origin({inner:?})"),
            Self::Headers(_) => f.write_str("Headers(..)"),
            Self::OriginDetails(inner) => write!(f, "{inner:?}"),
        }
    }
}

/// Hashes a host's configuration values, so that agent and broker can compare them.
#[must_use]
pub fn digest(values: &[(String, String)]) -> u32 {
    let text: String = values.iter().map(|(key, text)| format!("{key}={text}\n")).collect();
    crc32fast::hash(text.as_bytes())
}

/// The close reason that an agent gives when it is shut down.
pub const AGENT_STOPS: &str = "the agent stops";

/// The questions that a host can be asked. All of them are read-only.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
pub enum HostQuestionKind {
    /// The processes that use most of CPU and memory.
    Top,
    /// The sockets listed in /proc/net.
    Sockets,
    /// Mounts, with their space.
    Mounts,
    /// What `strobe-agent doctor` finds.
    Doctor,
    /// The flight recorder's samples, which arrive as frames.
    Burst,
}

impl HostQuestionKind {
    /// Every kind of question.
    pub const ALL: [Self; 5] = [Self::Top, Self::Sockets, Self::Mounts, Self::Doctor, Self::Burst];

    /// Returns the name used on the command line and in `agent.commands`.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Top => "top",
            Self::Sockets => "ss",
            Self::Mounts => "mounts",
            Self::Doctor => "doctor",
            Self::Burst => "burst",
        }
    }

    /// Parses a name returned by [`Self::word`].
    #[must_use]
    pub fn of(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|question| question.word() == word)
    }
}

/// How an agent introduces itself to a broker.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Debug, Default)]
pub struct Hello {
    /// Host id; must match the client certificate.
    pub host: u128,
    /// The id of this run of the agent.
    pub boot: u128,
    /// What the series' `instance` label will be.
    pub instance: String,
    /// The series' `job` label.
    pub job: String,
    /// Agent version.
    pub version: String,
    /// Kernel release.
    pub kernel: String,
    /// User-defined host labels, sorted.
    pub labels: Vec<(String, String)>,
    /// Sampling interval.
    pub interval_ms: u64,
}

/// A host as the registry knows it.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Debug, Default)]
pub struct HostInfo {
    /// The host's most recent `Hello`.
    pub hello: Hello,
    /// Wall time, ms, of its first frame ever.
    pub first_seen_ms: i64,
    /// Wall time, ms (broker's clock), of its last frame.
    pub last_seen_ms: i64,
    /// Whether a session is open now.
    pub connected: bool,
}

/// An HTTP API request, as a viz forwards it to a broker.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Debug, Default)]
pub struct ApiRequest {
    /// `GET` or `POST`.
    pub method: String,
    /// Path without the query string, e.g. `/api/v1/query`.
    pub path: String,
    /// The query string, raw, without `?`.
    pub query: String,
    /// `Content-Type`, or empty.
    pub content_type: String,
    /// `Content-Encoding`, or empty.
    pub content_encoding: String,
    /// The body.
    pub body: Vec<u8>,
}

/// What a broker answers to an [`ApiRequest`].
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct ApiResponse {
    /// HTTP status.
    pub status: u16,
    /// `Content-Type`.
    pub content_type: String,
    /// The body.
    pub body: Vec<u8>,
}

/// A complete message read from a stream.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum IncomingMessage {
    /// A frame's bytes, not opened yet.
    Frame(Bytes),
    /// A control message.
    Control(Box<ControlMessage>),
}

/// Why a stream cannot go on.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum MessageError {
    /// A length of 0 or over the bound.
    #[error("a message of {0} bytes is empty or too large")]
    Length(usize),
    /// A tag that this version does not know.
    #[error("message tag {0} is not supported by this version")]
    Tag(u8),
    /// The body is not a valid [`ControlMessage`], or not a valid delta.
    #[error("malformed control message")]
    Body,
}

/// A message of a stream, without its length and tag.
#[derive(Clone, PartialEq, Eq)]
pub enum UndecodedMessage {
    /// The bytes of a frame.
    Frame(Bytes),
    /// The body of a control message, for [`decode`].
    Control(Bytes),
}

// A control message may hold a key or the secret of a token.
impl fmt::Debug for UndecodedMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UndecodedMessage").finish_non_exhaustive()
    }
}

/// The five bytes that go before a frame of `length` bytes.
#[must_use]
pub fn frame_prefix(length: usize) -> [u8; PREFIX_BYTES] {
    prefix(length, TAG_FRAME)
}

/// Encodes a control message, with its length and tag.
#[must_use]
pub fn encode(message: &ControlMessage) -> Bytes {
    // This is the exact size of an acknowledgement. rkyv's offsets are relative, so the prefix does not change them.
    let mut out = Vec::with_capacity(PREFIX_BYTES + size_of::<rkyv::Archived<ControlMessage>>());
    out.resize(PREFIX_BYTES, 0);
    let mut out = rkyv::api::high::to_bytes_in::<_, Failure>(message, out)
        .expect("rkyv into memory does not fail");

    let (head, body) = out.split_at_mut(PREFIX_BYTES);
    head.copy_from_slice(&prefix(body.len(), TAG_CONTROL));
    out.into_boxed_slice().into()
}

/// Decodes the body of an [`UndecodedMessage::Control`].
///
/// # Errors
/// It is no control message.
pub fn decode(body: &[u8]) -> Result<ControlMessage, MessageError> {
    rkyv::from_bytes::<ControlMessage, Failure>(body).map_err(|_| MessageError::Body)
}

impl Hello {
    /// Returns how long this agent may delay its QUIC acknowledgements, or `None` if it does not.
    #[must_use]
    pub fn ack_delay_max(&self) -> Option<Duration> {
        // An agent with a short interval acknowledges with the tick after next, which may itself be half an
        // interval late.
        let ticks_often = (1..=DELAYED_ACK_INTERVAL_MAX_MS).contains(&self.interval_ms);
        ticks_often.then(|| Duration::from_millis(self.interval_ms * 5 / 2))
    }
}

fn prefix(body: usize, tag: u8) -> [u8; PREFIX_BYTES] {
    let [a, b, c, d] =
        u32::try_from(body + 1).expect("bodies are bounded by MESSAGE_BYTES_MAX").to_le_bytes();
    [a, b, c, d, tag]
}

/// With delayed acknowledgements a lost row is noticed only at the next tick, which must come soon.
const DELAYED_ACK_INTERVAL_MAX_MS: u64 = 2000;
const PREFIX_BYTES: usize = 5;
/// The maximum size of the text of an `Answer`.
pub const ANSWER_BYTES_MAX: usize = 64 << 10;
const TAG_FRAME: u8 = 1;
const TAG_CONTROL: u8 = 2;
const TAG_DELTA: u8 = 3;
const TAG_PACKED_SCHEMA: u8 = 4;
const TAG_BATCH: u8 = 5;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secret_url::HIDDEN;

    #[test]
    fn messages_survive_any_cut() {
        let message = ControlMessage::Ack { boot: 5, seq: 77 };
        let mut bytes = encode(&message).to_vec();
        bytes.extend_from_slice(&frame_prefix(3));
        bytes.extend_from_slice(b"abc");
        for cut in 0..bytes.len() {
            let mut reader = MessageReader::default();
            let mut seen = Vec::new();
            for part in [&bytes[..cut], &bytes[cut..]] {
                reader.push(part);
                while let Some(incoming) = reader.pull().unwrap() {
                    seen.push(incoming);
                }
            }
            let wanted = [
                IncomingMessage::Control(Box::new(message.clone())),
                IncomingMessage::Frame(Bytes::from_static(b"abc")),
            ];
            assert_eq!(seen, wanted, "cut at {cut}");
        }
    }

    /// A variant that is not the last would shift the tags, and one that is too large the padding.
    #[test]
    fn released_messages_keep_their_bytes() {
        let check = |message: ControlMessage, variant: u8, fields: &[u8]| {
            let mut wanted = [&[99, 0, 0, 0, TAG_CONTROL, variant], fields].concat();
            wanted.resize(4 + 99, 0);
            assert_eq!(encode(&message), wanted, "{message:?}");
        };
        check(ControlMessage::Subscribe, 9, &[]);
        check(
            ControlMessage::Clock { wall_ns: 1, boottime_ns: 2 },
            25,
            &[1, 0, 0, 0, 0, 0, 0, 0, 2],
        );
    }

    #[test]
    fn an_origin_travels_whole_and_is_printed_without_its_secrets() {
        let message = ControlMessage::Origin(Box::new(RequestOrigin {
            address: "192.0.2.7:4711".to_owned(),
            authorization: "Bearer hunter2".to_owned(),
            cookie: "session=hunter3".to_owned(),
            ..RequestOrigin::default()
        }));
        let printed = r#"Origin(RequestOrigin { address: "192.0.2.7:4711", authorization: "***", cookie: "***", .. })"#;
        assert_eq!(format!("{message:?}"), printed);
        assert!(!format!("{:?}", RequestOrigin::default()).contains(HIDDEN));

        let mut reader = MessageReader::default();
        reader.push(&encode(&message));
        assert_eq!(reader.pull(), Ok(Some(IncomingMessage::Control(Box::new(message)))));
    }

    #[test]
    fn broken_streams_are_named() {
        let check = |bytes: &[u8], wanted: MessageError| {
            let mut reader = MessageReader::default();
            reader.push(bytes);
            assert_eq!(reader.pull(), Err(wanted));
        };
        check(&[0, 0, 0, 0, 1], MessageError::Length(0));
        check(&[255, 255, 255, 255, 1], MessageError::Length(u32::MAX as usize));
        check(&[2, 0, 0, 0, 9, 0], MessageError::Tag(9));
        check(&[2, 0, 0, 0, 2, 0], MessageError::Body);
    }

    #[test]
    fn a_reader_is_printed_without_its_bytes() {
        let mut reader = MessageReader::up_to(9);
        reader.push(b"hunter2");
        assert!(!format!("{reader:?}").contains("hunter2"), "{reader:?}");
    }
}
