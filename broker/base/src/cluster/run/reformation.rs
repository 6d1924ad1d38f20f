//! How the restored brokers of a cluster form it again. They do so before they start.
//!
//! Each asks the others what they are, and meanwhile answers that as [`WaitingSeed::Restored`].
//!
//! | what it hears | what it does |
//! |---|---|
//! | a restored cluster that waits for its data | joins |
//! | its old cluster, with a quorum | joins, unless it is still there itself, or a copy has its data |
//! | its old cluster, without a quorum | waits, since that cluster may come back |
//! | a majority that waits too | founds the cluster, if all brokers before it in the list are empty |
//!
//! Silence never passes the founder's place on, so that two parts of a network cannot both found a cluster.

use super::formation::{ASK_EVERY, FoundPlace, WaitingListener, ask};
use super::handle::random_disk_id;
use super::join::{TermsAnswer, ask_for_terms};
use crate::cluster::join_terms::{JoinTerms, WaitingSeed};
use crate::cluster::keys::FormationSettings;
use crate::cluster::released_join::write_waiting;
use crate::cluster::secret::join_token;
use crate::system::clock::{monotonic, sleep_until};
use crate::system::threads::StopFlag;
use std::collections::BTreeMap;
use std::io;
use strobe_wire::pki::{CertificateAuthority, EnrolmentToken};

/// What a restored broker was in its cluster.
#[derive(Debug)]
pub struct FormerMember {
    /// The cluster's id, in hexadecimal.
    pub cluster: String,
    pub id: u64,
    /// The address of each member that had data, by its id. This one is among them.
    pub addresses: BTreeMap<u64, String>,
    /// The agreed state from which it would found the cluster.
    pub image: Vec<u8>,
}

struct Reformation<'a> {
    former: &'a FormerMember,
    /// This broker's address from now on.
    name: &'a str,
    /// The addresses of all brokers from now on, in the order in which they may found.
    brokers: Vec<&'a str>,
}

#[derive(PartialEq, Eq, Debug)]
enum NextStep<'a> {
    Join(&'a str),
    Found,
    Wait(String),
}

/// Returns once there is a place, or at a signal to stop. Without `seeds`, all brokers keep their addresses.
pub fn find_former_place(
    former: &FormerMember,
    seeds: Option<&FormationSettings>,
    authority: &CertificateAuthority,
    listener: WaitingListener<'_>,
) -> io::Result<FoundPlace> {
    let reformation = match seeds {
        Some(FormationSettings { name, seeds, .. }) => {
            Reformation { former, name, brokers: seeds.iter().map(String::as_str).collect() }
        }
        None => {
            let brokers = former.addresses.values().map(String::as_str).collect();
            Reformation { former, name: &former.addresses[&former.id], brokers }
        }
    };
    let token = join_token(authority);
    let restored = WaitingSeed::Restored { cluster: former.cluster.clone(), id: former.id };
    let answer = write_waiting(reformation.name, &restored);
    listener.answer_during(&answer, |stopping| reformation.search(token, stopping))
}

impl<'a> Reformation<'a> {
    fn search(
        &self,
        token: EnrolmentToken,
        stopping: &StopFlag,
    ) -> Result<Option<FoundPlace>, String> {
        let disk = random_disk_id()?;
        let mut last_reason = String::new();
        while !stopping.is_set() {
            let reason = match self.decide(&self.ask_all(token))? {
                NextStep::Found => {
                    log::warn!("this broker founds the restored cluster");
                    return FoundPlace::restorer(
                        self.former.id,
                        self.name.to_owned(),
                        self.former.image.clone(),
                    )
                    .map(Some);
                }
                NextStep::Join(address) => match ask(address, self.name, token, disk) {
                    Ok(identity) => {
                        log::warn!("joined the cluster at {address} as broker {}", identity.broker);
                        return Ok(Some(FoundPlace::Member(identity)));
                    }
                    Err(why) => format!("{address}: {why}"),
                },
                NextStep::Wait(reason) => reason,
            };

            if reason != last_reason {
                log::warn!("restored, and waiting for the cluster: {reason}");
                last_reason = reason;
            }
            sleep_until(monotonic() + ASK_EVERY);
        }
        Ok(None)
    }

    /// Asks at the new addresses and the old ones. Its own is among them, where the original may still be running.
    fn ask_all(&self, token: EnrolmentToken) -> BTreeMap<&'a str, TermsAnswer> {
        let mut addresses = self.brokers.clone();
        addresses.extend(
            self.former
                .addresses
                .values()
                .map(String::as_str)
                .filter(|old| !self.brokers.contains(old)),
        );

        // Each silent address takes seconds.
        std::thread::scope(|scope| {
            let ask = |address| {
                scope.spawn(move || ask_for_terms(address, token).unwrap_or(TermsAnswer::Silence))
            };
            let asked: Vec<_> = addresses.iter().copied().map(ask).collect();
            let answers =
                asked.into_iter().map(|thread| thread.join().expect("asking does not panic"));
            addresses.iter().copied().zip(answers).collect()
        })
    }

    fn decide(&self, answers: &BTreeMap<&'a str, TermsAnswer>) -> Result<NextStep<'a>, String> {
        let own_address = self.former.addresses[&self.former.id].as_str();
        if matches!(answers.get(own_address), Some(TermsAnswer::Terms(terms)) if terms.cluster == self.former.cluster)
        {
            return Err(format!(
                "the broker that this one replaces still runs at {own_address}; {REHEARSE}"
            ));
        }

        // Where a broker of the old cluster is left without a quorum, a restored one with a leader wins.
        let members = answers.iter().filter_map(|(address, answer)| match answer {
            TermsAnswer::Terms(terms) => Some((*address, terms)),
            _ => None,
        });
        match members.max_by_key(|(_, terms)| terms.has_leader) {
            Some((address, terms)) => self.decide_on_cluster(address, terms),
            None => self.decide_on_founding(answers),
        }
    }

    fn decide_on_cluster(
        &self,
        address: &'a str,
        terms: &JoinTerms,
    ) -> Result<NextStep<'a>, String> {
        let FormerMember { cluster, id, .. } = self.former;
        match (terms.cluster == *cluster, terms.has_leader) {
            (true, false) => Ok(NextStep::Wait(format!(
                "{address} is still in the old cluster, which has no quorum. Back it up, stop it and restore it too"
            ))),
            (false, false) => {
                Ok(NextStep::Wait(format!("the cluster at {address} has no leader yet")))
            }
            (true, true) if terms.copied.contains(id) => Err(format!(
                "the cluster at {address} still runs, and has a copy of this broker's data that is newer. Empty the \
                 directory, and join without a restore"
            )),
            (false, true) if !terms.awaited.contains(id) => Err(format!(
                "the cluster at {address} does not wait for the data of broker {id}: it was not restored from the same \
                 cluster, or has that data already. To add it anyway, use `strobe restore --alone` and `strobe cluster join`"
            )),
            (_, true) => Ok(NextStep::Join(address)),
        }
    }

    fn decide_on_founding(
        &self,
        answers: &BTreeMap<&'a str, TermsAnswer>,
    ) -> Result<NextStep<'a>, String> {
        let FormerMember { cluster, id, addresses, .. } = self.former;
        let says = |address: &str, wanted: WaitingSeed| matches!(&answers[address], TermsAnswer::Waiting(seed) if *seed == wanted);
        let is_empty = |address: &str| says(address, WaitingSeed::Empty);
        let is_restored_as = |address: &str, id: u64| {
            says(address, WaitingSeed::Restored { cluster: cluster.clone(), id })
        };

        let others = || self.brokers.iter().copied().filter(|address| *address != self.name);
        if let Some(twin) = others().find(|address| is_restored_as(address, *id)) {
            return Err(format!(
                "{twin} was restored from the data of broker {id} too; empty one of the directories, and choose its \
                 folder with --restore-id"
            ));
        }

        let is_waiting = |address: &&str| {
            is_empty(address) || addresses.keys().any(|id| is_restored_as(address, *id))
        };
        let absent: Vec<&str> = others().filter(|address| !is_waiting(address)).collect();
        let founder =
            self.brokers.iter().copied().find(|address| !is_empty(address)).unwrap_or(self.name);
        Ok(if founder != self.name {
            NextStep::Wait(format!(
                "{founder} founds it. If that broker cannot be restored, use plain `strobe restore` for one of the others"
            ))
        } else if 2 * absent.len() < self.brokers.len() {
            NextStep::Found
        } else {
            NextStep::Wait(format!(
                "it takes a majority, and these are not restored yet: {}",
                absent.join(", ")
            ))
        })
    }
}

const REHEARSE: &str = "to rehearse, use plain `strobe restore` into an empty directory";

#[cfg(test)]
mod tests {
    use super::*;

    fn step(id: u64, answers: [TermsAnswer; 3]) -> String {
        let addresses =
            BTreeMap::from([(1, "a".to_owned()), (2, "b".to_owned()), (3, "c".to_owned())]);
        let former = FormerMember { cluster: "old".to_owned(), id, addresses, image: Vec::new() };
        let brokers = vec!["a", "b", "c"];
        let answers = brokers.iter().copied().zip(answers).collect();
        format!(
            "{:?}",
            Reformation { former: &former, name: &former.addresses[&id], brokers }.decide(&answers)
        )
    }

    #[test]
    fn one_broker_founds_and_only_beside_a_majority_and_no_living_cluster() {
        use TermsAnswer::{Silence, Terms, Waiting};
        let waits = |id| Waiting(WaitingSeed::Restored { cluster: "old".to_owned(), id });
        let member = |cluster: &str, has_leader, awaited: &[u64], copied: &[u64]| {
            let (awaited, copied) = (awaited.to_vec(), copied.to_vec());
            Terms(JoinTerms {
                cluster: cluster.to_owned(),
                has_leader,
                awaited,
                copied,
                ..JoinTerms::default()
            })
        };

        for (id, answers, expected) in [
            (1, [Silence, waits(2), Silence], "Ok(Found)"),
            (1, [waits(1), Silence, Silence], "not restored yet: b, c"),
            (
                1,
                [
                    Silence,
                    Waiting(WaitingSeed::Restored { cluster: "other".to_owned(), id: 2 }),
                    Silence,
                ],
                "not restored yet: b, c",
            ),
            (2, [Silence, Silence, waits(3)], "a founds it"),
            (2, [waits(1), Silence, waits(3)], "a founds it"),
            (2, [Waiting(WaitingSeed::Empty), Silence, Silence], "Ok(Found)"),
            (1, [Silence, waits(1), waits(3)], "broker 1 too"),
            (1, [Silence, waits(2), member("old", false, &[], &[])], "no quorum"),
            (1, [member("old", true, &[], &[]), Silence, Silence], "still runs at a"),
            (1, [Silence, member("old", true, &[], &[]), Silence], "Join(\"b\")"),
            (1, [Silence, member("old", true, &[], &[1]), Silence], "has a copy"),
            (
                3,
                [member("new", true, &[3], &[]), member("old", false, &[], &[]), Silence],
                "Join(\"a\")",
            ),
            (3, [member("new", true, &[2], &[]), Silence, Silence], "does not wait"),
        ] {
            let found = step(id, answers);
            assert!(found.contains(expected), "{found} lacks {expected}");
        }
    }
}
