//! Why a session is closed.

use strobe_wire::frame::FrameError;
use strobe_wire::ids::{BootId, HostId, SchemaId};
use strobe_wire::limits::{LABEL_VALUE_BYTES_MAX, LABELS_MAX};
use strobe_wire::message::Hello;
use strobe_wire::schema::{SchemaError, is_label_name};

/// Why a session is closed. `Display` is what the peer is told.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum SessionRefusal {
    /// Another host's frame or hello.
    #[error("the certificate belongs to {certified}, but the message claims {claimed}")]
    Identity {
        /// The host that the certificate names.
        certified: HostId,
        /// The host that the message names.
        claimed: HostId,
    },
    /// A frame of another boot than the hello's.
    #[error("received a frame of boot {claimed} on the session of boot {wanted}")]
    Boot {
        /// The boot that the hello named.
        wanted: BootId,
        /// The boot that the frame names.
        claimed: BootId,
    },
    /// The same host id is live with another boot.
    #[error(
        "host {host} is already connected as another agent process; if its state directory was \
         copied, delete the copy's identity; if it was restarted, try again in a few seconds"
    )]
    Forked {
        /// The host that is connected twice.
        host: HostId,
    },
    /// A hello that breaks the data model.
    #[error("invalid hello: {0}")]
    Hello(&'static str),
    /// Something before the hello, or a second hello.
    #[error("messages arrived out of order: {0}")]
    Order(&'static str),
    /// A schema that breaks the data model.
    #[error("invalid schema: {0}")]
    Schema(#[from] SchemaError),
    /// Bytes that are not a valid frame.
    #[error("invalid frame: {0}")]
    Frame(#[from] FrameError),
    /// A row before its schema.
    #[error("a row of schema {0} arrived before the schema itself")]
    UnknownSchema(SchemaId),
    /// A row that is wider or narrower than its schema.
    #[error("a row of schema {schema} has {found} values; the schema has {wanted} columns")]
    Width {
        /// The schema that the row names.
        schema: SchemaId,
        /// The schema's number of columns.
        wanted: usize,
        /// The row's number of values.
        found: usize,
    },
    /// Sequence number 0, or too many holes.
    #[error("frame {0} is out of sequence: too many frames before it are missing")]
    Sequence(u64),
}

impl SessionRefusal {
    /// Returns the one-word label under which the refusal is counted.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Identity { .. } => "identity",
            Self::Boot { .. } => "boot",
            Self::Forked { .. } => "forked",
            Self::Hello(_) => "hello",
            Self::Order(_) => "order",
            Self::Schema(_) => "schema",
            Self::Frame(FrameError::Crc { .. }) => "crc",
            Self::Frame(_) => "frame",
            Self::UnknownSchema(_) => "unknown_schema",
            Self::Width { .. } => "width",
            Self::Sequence(_) => "sequence",
        }
    }
}

/// Returns the first way in which a hello breaks the data model, if any.
pub(super) fn hello_defect(hello: &Hello) -> Option<&'static str> {
    let has_valid_length = |text: &str| !text.is_empty() && text.len() <= LABEL_VALUE_BYTES_MAX;
    if !has_valid_length(&hello.instance) || !has_valid_length(&hello.job) {
        return Some("its instance or its job is empty or longer than 4096 bytes");
    }
    if 256 < hello.version.len() || 256 < hello.kernel.len() {
        return Some("version or kernel is longer than 256 bytes");
    }

    // Two labels of every series are taken by `job` and `instance`.
    if LABELS_MAX - 2 < hello.labels.len() {
        return Some("more than 62 labels");
    }
    let reserved = |name: &str| name == "job" || name == "instance" || name.starts_with("__");
    if hello.labels.iter().any(|(name, _)| !is_label_name(name) || reserved(name)) {
        return Some("a label name is reserved or does not match [a-zA-Z_][a-zA-Z0-9_]*");
    }
    if hello.labels.iter().any(|(_, value)| !has_valid_length(value)) {
        return Some("a label value is empty or longer than 4096 bytes");
    }

    // Strict order also rules out duplicate names.
    if !hello.labels.is_sorted_by(|a, b| a.0 < b.0) {
        return Some("the labels are unsorted or contain a duplicate");
    }

    if !(INTERVAL_MIN_MS..=INTERVAL_MAX_MS).contains(&hello.interval_ms) {
        return Some("the interval is not between 10 ms and 1 h");
    }
    None
}

const INTERVAL_MIN_MS: u64 = 10;
const INTERVAL_MAX_MS: u64 = 3_600_000;
