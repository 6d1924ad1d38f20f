//! Joining as version 0.1.3 does it, which has only [`ControlMessage::ReleasedJoin`]. Nothing else knows these forms.
//!
//! | what | its form in 0.1.3 |
//! |---|---|
//! | the joining broker's features | a mark in the high bits of its disk id, which earlier versions lack |
//! | the question for the terms | a request to join, with a mark in front of the secret |
//! | that a seed waits for a cluster too | a refusal with a certain sentence. It is still the only form |
//! | the terms | a refusal, with their JSON as its reason |

use super::join_terms::{JoinTerms, WaitingSeed};
use strobe_cluster::kinds::RELEASED_FEATURES;
use strobe_wire::message::ControlMessage;

/// Turns a random number into a disk id by which a member of 0.1.3 admits this broker.
pub(super) fn marked_disk_id(random: u64) -> u64 {
    DISK_MARK << RANDOM_BITS | random >> (u64::BITS - RANDOM_BITS)
}

/// Returns a request in the form of 0.1.3.
pub(super) fn write_request(request: &ControlMessage) -> ControlMessage {
    match request.clone() {
        ControlMessage::Join { secret, address, disk, .. } => {
            ControlMessage::ReleasedJoin { secret, address, disk }
        }
        ControlMessage::AskTerms { secret } => ControlMessage::ReleasedJoin {
            secret: [QUESTION_MARK, &secret].concat(),
            address: String::new(),
            disk: 0,
        },
        other => other,
    }
}

/// Returns what a request of 0.1.3 means.
pub fn read_request(request: ControlMessage) -> ControlMessage {
    let ControlMessage::ReleasedJoin { secret, address, disk } = request else { return request };
    if let Some(secret) = secret.strip_prefix(QUESTION_MARK) {
        return ControlMessage::AskTerms { secret: secret.to_vec() };
    }

    let features = match disk >> RANDOM_BITS {
        DISK_MARK => RELEASED_FEATURES.map(str::to_owned).to_vec(),
        _ => Vec::new(),
    };
    ControlMessage::Join { secret, address, disk, features }
}

/// Returns an answer in the form of 0.1.3.
pub fn write_answer(answer: ControlMessage) -> ControlMessage {
    match answer {
        ControlMessage::Terms { json } => ControlMessage::Refused { why: json },
        other => other,
    }
}

/// Returns what an answer of 0.1.3 means.
pub(super) fn read_answer(answer: ControlMessage) -> ControlMessage {
    match answer {
        ControlMessage::Refused { why } if serde_json::from_str::<JoinTerms>(&why).is_ok() => {
            ControlMessage::Terms { json: why }
        }
        other => other,
    }
}

/// Returns the reason with which the seed `name` refuses requests while it waits.
pub(super) fn write_waiting(name: &str, seed: &WaitingSeed) -> String {
    match seed {
        WaitingSeed::Empty => format!("{name}{EMPTY}"),
        WaitingSeed::Restored { cluster, id } => {
            format!("{name}{RESTORED}{id} of {cluster}{RESTORED_ENDING}")
        }
    }
}

/// Returns `None` for any other refusal, and for that of a broker with another name than `name`.
pub(super) fn read_waiting(name: &str, why: &str) -> Option<WaitingSeed> {
    let said = why.strip_prefix(name)?;
    if said == EMPTY {
        return Some(WaitingSeed::Empty);
    }
    let (id, cluster) =
        said.strip_prefix(RESTORED)?.strip_suffix(RESTORED_ENDING)?.split_once(" of ")?;
    Some(WaitingSeed::Restored { cluster: cluster.to_owned(), id: id.parse().ok()? })
}

const EMPTY: &str = " is empty, and waits for a cluster too";
const RESTORED: &str = " was restored as broker ";
const RESTORED_ENDING: &str = ", and waits for that cluster";
const DISK_MARK: u64 = 0x5_3740_2513;
const RANDOM_BITS: u32 = 28;
const QUESTION_MARK: &[u8] = b"reusable terms ";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_marked_disk_has_the_features_of_the_release() {
        let feature_count = |disk| {
            let sent =
                ControlMessage::ReleasedJoin { secret: vec![1], address: "b:1".into(), disk };
            let ControlMessage::Join { features, .. } = read_request(sent) else { panic!() };
            features.len()
        };

        assert_eq!(marked_disk_id(u64::MAX), 0x5374_0251_3fff_ffff);
        assert_eq!(feature_count(marked_disk_id(7)), RELEASED_FEATURES.len());
        assert_eq!(feature_count(0x5374_0200_0000_0007), 0, "version 0.1.2");
    }

    #[test]
    fn a_waiting_seed_is_believed_only_under_its_own_name() {
        for seed in [WaitingSeed::Empty, WaitingSeed::Restored { cluster: "ab".to_owned(), id: 2 }]
        {
            let why = write_waiting("a:1", &seed);
            assert_eq!(read_waiting("b:1", &why), None);
            assert_eq!(read_waiting("a:1", &why), Some(seed));
        }
    }

    #[test]
    fn terms_are_asked_for_and_answered_in_the_released_form() {
        let question = ControlMessage::AskTerms { secret: vec![7; 32] };
        let terms = ControlMessage::Terms { json: r#"{"has_leader":true}"#.to_owned() };
        let refusal = ControlMessage::Refused { why: "the token is unknown".to_owned() };

        assert_eq!(read_request(write_request(&question)), question);
        assert_eq!(read_answer(write_answer(terms.clone())), terms);
        assert_eq!(read_answer(refusal.clone()), refusal);
    }
}
