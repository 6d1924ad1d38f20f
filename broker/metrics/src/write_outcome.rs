//! What became of pushed samples, and how that is said to a sender or to another broker.

use serde::{Deserialize, Serialize};
use std::fmt::Display;
use strobe_broker_base::http::response::{self, JSON, no_content, text_with_status, written};
use strobe_formats::remote_write::{RefusalReason, WriteTally};
use strobe_wire::message::ApiResponse;

/// The outcome of a message of samples, or of several.
#[derive(Debug)]
pub(super) enum WriteOutcome {
    Stored,
    /// The samples are not needed, since another replica of their HA pair is being accepted.
    Superseded,
    /// Some of it can never be stored. The rest is.
    Refused(WriteRefusal),
    /// The sender has to send it all again.
    Failed(String),
}

/// Why parts of a write were refused.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct WriteRefusal {
    /// A sentence for each part.
    pub(super) reasons: Vec<String>,
    /// The refused samples. Those of a malformed part are not counted.
    pub(super) samples: u64,
    /// Whether any sample was older than the retention.
    pub(super) has_old_samples: bool,
}

impl WriteOutcome {
    pub(super) fn malformed(why: impl Display) -> Self {
        Self::Refused(WriteRefusal { reasons: vec![why.to_string()], ..WriteRefusal::default() })
    }

    pub(super) fn failed(why: impl Display) -> Self {
        Self::Failed(why.to_string())
    }

    pub(super) fn of_tally(tally: &WriteTally) -> Self {
        if tally.is_whole() {
            return Self::Stored;
        }
        Self::Refused(WriteRefusal {
            reasons: vec![tally.to_string()],
            samples: tally.refused().map(|(_, count)| count).sum(),
            has_old_samples: tally.refused().any(|(reason, _)| reason == RefusalReason::TooOld),
        })
    }

    /// Returns one outcome for the parts of a request. It stops at a failure, after which all is sent again.
    pub(super) fn join(parts: impl IntoIterator<Item = Self>) -> Self {
        let mut joined: Option<Self> = None;
        for part in parts {
            joined = Some(match (joined, part) {
                (_, failed @ Self::Failed(_)) => return failed,
                (Some(Self::Refused(mut all)), Self::Refused(more)) => {
                    all.reasons.extend(more.reasons);
                    all.samples += more.samples;
                    all.has_old_samples |= more.has_old_samples;
                    Self::Refused(all)
                }
                (Some(earlier @ Self::Refused(_)), _)
                | (Some(earlier @ Self::Stored), Self::Superseded) => earlier,
                (_, part) => part,
            });
        }
        joined.unwrap_or(Self::Stored)
    }

    /// Returns the response of remote-write, whose specification wants a 400 for any refused sample.
    pub(super) fn response(&self) -> ApiResponse {
        match self {
            Self::Stored => no_content(),
            Self::Superseded => {
                text_with_status(202, "another replica of this pair is being accepted")
            }
            Self::Refused(refusal) => text_with_status(400, &refusal.remote_write_text()),
            Self::Failed(why) => written(Err(why)),
        }
    }

    /// Like [`Self::response`], but a refusal is JSON, for a broker or a command.
    pub(super) fn typed_response(self) -> ApiResponse {
        let Self::Refused(refusal) = self else { return self.response() };
        let body = serde_json::json!({ "error": refusal.remote_write_text(), "refusal": refusal });
        response::new(400, JSON, body.to_string())
    }

    /// Reads the response of the broker to which a part of a write was passed on.
    pub(super) fn of_peer(response: &ApiResponse) -> Self {
        #[derive(Deserialize)]
        struct RefusalBody {
            refusal: WriteRefusal,
        }

        let text = String::from_utf8_lossy(response.body.trim_ascii());
        match response.status {
            204 => Self::Stored,
            400 => Self::Refused(match serde_json::from_str(&text) {
                Ok(RefusalBody { refusal }) => refusal,
                Err(_) => WriteRefusal::from_released(&text),
            }),
            _ => Self::failed(text),
        }
    }
}

impl WriteRefusal {
    /// Returns all reasons as one text.
    pub(super) fn text(&self) -> String {
        self.reasons.join("; ")
    }

    /// Version 0.1.3 finds the count of each part behind its prefix.
    fn remote_write_text(&self) -> String {
        Vec::from_iter(self.reasons.iter().map(|reason| format!("{PREFIX}{reason}"))).join("; ")
    }

    /// Version 0.1.3 sends only the text.
    fn from_released(text: &str) -> Self {
        let count = |reason: &str| {
            let rest = reason.strip_prefix("rejected ")?.trim_start_matches("all ");
            rest.split(' ').next()?.parse::<u64>().ok()
        };
        Self {
            reasons: vec![text.replace(PREFIX, "")],
            samples: text.split(PREFIX).filter_map(count).fold(0, u64::saturating_add),
            has_old_samples: text.contains("older than"),
        }
    }
}

const PREFIX: &str = "remote-write: ";

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_formats::remote_write::TimeBounds;

    fn refused(reason: RefusalReason, samples: u64, series: &str) -> WriteOutcome {
        let mut tally =
            WriteTally::new(TimeBounds { now_ms: 0, behind_max_ms: 1, ahead_max_ms: 1 });
        tally.refuse(reason, samples, || series.to_owned());
        WriteOutcome::of_tally(&tally)
    }

    fn as_read_by_peer(response: &ApiResponse) -> WriteRefusal {
        let WriteOutcome::Refused(refusal) = WriteOutcome::of_peer(response) else { panic!() };
        refusal
    }

    #[test]
    fn a_label_that_reads_like_a_refusal_changes_no_count() {
        let series = r#"a{b="remote-write: rejected 900 of 1, older than"}"#;
        let refusal =
            as_read_by_peer(&refused(RefusalReason::LongLabel, 3, series).typed_response());
        assert_eq!(refusal.samples, 3);
        assert!(!refusal.has_old_samples);
    }

    #[test]
    fn the_parts_of_a_write_are_added_up_in_both_forms() {
        let joined = || {
            let parts = [
                refused(RefusalReason::TooOld, 3, "a"),
                WriteOutcome::Stored,
                refused(RefusalReason::NotUtf8, 4, "b"),
            ];
            WriteOutcome::join(parts)
        };
        for response in [joined().response(), joined().typed_response()] {
            let refusal = as_read_by_peer(&response);
            assert_eq!(refusal.samples, 7);
            assert!(refusal.has_old_samples);
        }
    }

    #[test]
    fn a_failure_wins_and_any_stored_part_makes_a_write_stored() {
        use WriteOutcome::{Stored, Superseded};
        let status = |parts: Vec<WriteOutcome>| WriteOutcome::join(parts).response().status;
        assert_eq!(
            status(vec![WriteOutcome::malformed("a"), WriteOutcome::failed("b"), Stored]),
            503
        );
        assert_eq!(status(vec![Superseded, Superseded]), 202);
        assert_eq!(status(vec![Superseded, Stored, Superseded]), 204);
        assert_eq!(status(vec![]), 204);
    }
}
