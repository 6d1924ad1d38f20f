//! What a broker asks another about its samples, at [`super::PATH`].
//!
//! Version 0.1.3 has one form for all questions: a request for a page, with an optional field for each other question.
//! Only [`ReleasedQuestion`] knows that form. It is sent while such brokers are supported; both forms are read.

use serde::{Deserialize, Serialize};
use strobe_promql::QueryLimits;
use strobe_store::{LabelQuestion, PageDepth, PageRequest, TimeRange};

/// A question about samples that one broker asks another.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum SampleQuestion {
    /// A page of a selection.
    Page(PageRequest),
    /// A page of just enough series to list label names or values.
    Labels(PageRequest, LabelQuestion),
    /// A question of the PromQL engine, such as the values of a rule's selector.
    Standing(String),
    /// The open sections of some hosts.
    EndSearch(String),
}

#[derive(Serialize, Deserialize)]
struct ReleasedQuestion {
    #[serde(flatten)]
    page: PageRequest,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    labels: Option<LabelQuestion>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    standing: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    end_search: Option<String>,
    /// Without it, version 0.1.3 would not say that samples are late.
    #[serde(default)]
    knows_late_notice: bool,
}

impl SampleQuestion {
    pub(super) fn encode(self) -> Vec<u8> {
        let mut released = ReleasedQuestion {
            page: ignored_page(),
            labels: None,
            standing: None,
            end_search: None,
            knows_late_notice: true,
        };
        match self {
            Self::Page(page) => released.page = page,
            Self::Labels(page, labels) => {
                released.page = page;
                released.labels = Some(labels);
            }
            Self::Standing(question) => released.standing = Some(question),
            Self::EndSearch(question) => released.end_search = Some(question),
        }
        serde_json::to_vec(&released).expect("its maps have texts as keys")
    }

    /// Decodes a question, also in the form of version 0.1.3.
    pub fn decode(body: &[u8]) -> serde_json::Result<Self> {
        if let Ok(question) = serde_json::from_slice(body) {
            return Ok(question);
        }
        Ok(match serde_json::from_slice(body)? {
            ReleasedQuestion { end_search: Some(question), .. } => Self::EndSearch(question),
            ReleasedQuestion { standing: Some(question), .. } => Self::Standing(question),
            ReleasedQuestion { page, labels: Some(labels), .. } => Self::Labels(page, labels),
            ReleasedQuestion { page, .. } => Self::Page(page),
        })
    }
}

/// Version 0.1.3 requires these fields beside a question that is not for a page.
fn ignored_page() -> PageRequest {
    PageRequest {
        matchers: Vec::new(),
        range: TimeRange { start_ms: 0, end_ms: 0 },
        depth: PageDepth::Names,
        limits: QueryLimits::usual().store(),
        next: None,
        version: strobe_store::PAGE_VERSION,
        shares: true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_question_is_read_in_both_forms() {
        for question in [
            SampleQuestion::Page(ignored_page()),
            SampleQuestion::Standing("a".to_owned()),
            SampleQuestion::EndSearch("b".to_owned()),
        ] {
            for body in [question.clone().encode(), serde_json::to_vec(&question).unwrap()] {
                assert_eq!(SampleQuestion::decode(&body).unwrap(), question);
            }
        }
    }
}
