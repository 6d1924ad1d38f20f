//! What a query has to say of the data that it could not read. A note becomes text only where a person reads it.

use crate::TimeRange;
use std::fmt;
use strobe_wire::utc::rfc3339;

/// One remark on what an answer lacks, or may lack. In JSON it is its text.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
#[serde(into = "String", from = "String")]
pub enum Note {
    /// A cause that no code has to tell from others, such as a damaged block.
    Incomplete(String),
    /// A member has not answered, or only its copy has.
    BrokerMissing {
        /// The member.
        broker: NamedBroker,
        /// What follows its name in a sentence, such as "is not connected".
        why: String,
    },
    /// A member has answered, with this note.
    FromBroker {
        /// The member.
        broker: NamedBroker,
        /// Its note.
        note: Box<Self>,
    },
    /// `broker.size_max` has removed samples that the retention would keep.
    RetentionCut {
        /// Which levels, and up to when.
        removed: String,
        /// The metrics that take the most space, or nothing.
        largest: String,
    },
    /// The broker was restored from a state that lacks this time.
    RestoreGap(TimeRange),
    /// After an interruption, some agents still have the newest samples.
    LateSamples,
    /// The selected log streams have a gap marker.
    LinesLost,
}

/// A broker, as a note names it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NamedBroker {
    /// Its id.
    pub id: u64,
    /// Its `host:port`.
    pub address: String,
}

impl Note {
    /// Returns whether it is only a notice: the data is gone for good or still with its host, so rules do not wait for it.
    #[must_use]
    pub(crate) fn is_notice(&self) -> bool {
        matches!(self.cause(), Self::RetentionCut { .. } | Self::RestoreGap(_) | Self::LateSamples)
    }

    /// Returns the note without the broker that has passed it on.
    #[must_use]
    pub(crate) fn cause(&self) -> &Self {
        match self {
            Self::FromBroker { note, .. } => note.cause(),
            other => other,
        }
    }

    /// Returns the member whose data it is about.
    #[must_use]
    pub fn broker_id(&self) -> Option<u64> {
        match self {
            Self::BrokerMissing { broker, .. } | Self::FromBroker { broker, .. } => Some(broker.id),
            _ => None,
        }
    }

    /// Takes out the names of metrics, which may be outside a requester's scope.
    pub fn hide_names(&mut self) {
        match self {
            Self::FromBroker { note, .. } => note.hide_names(),
            Self::RetentionCut { largest, .. } => largest.clear(),
            _ => {}
        }
    }
}

impl From<String> for Note {
    fn from(text: String) -> Self {
        Self::Incomplete(text)
    }
}

impl From<Note> for String {
    fn from(note: Note) -> Self {
        note.to_string()
    }
}

impl fmt::Display for Note {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Incomplete(text) => out.write_str(text),
            Self::BrokerMissing { broker, why } => write!(out, "{broker} {why}"),
            Self::FromBroker { broker, note } => write!(out, "{broker}: {note}"),
            Self::RetentionCut { removed, largest } => {
                write!(out, "broker.size_max has cut into the retention, and removed {removed}")?;
                if !largest.is_empty() {
                    write!(out, "; the most space goes to {largest}")?;
                }
                Ok(())
            }
            Self::RestoreGap(span) => write!(
                out,
                "data from {} to {} may be missing: the broker was restored from an earlier state",
                rfc3339(span.start_ms),
                rfc3339(span.end_ms)
            ),
            Self::LateSamples => out.write_str(
                "recent samples may be missing: after an interruption, some agents have not delivered them yet",
            ),
            Self::LinesLost => out.write_str(
                "some lines of the selected streams were lost before they were stored; to see the gap markers, add \
                 | strobe_gap=\"true\" to the stream selector",
            ),
        }
    }
}

impl fmt::Display for NamedBroker {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "broker {} ({})", self.id, self.address)
    }
}
