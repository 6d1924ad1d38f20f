//! Chooses the broker to connect to: the cluster's members first, then the other configured addresses.
//!
//! The member list is fetched after each connection and every half minute, by the ordinary API route, and
//! saved for the next start. So a drained broker is tried last, and one that has joined becomes known.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, TryRecvError};
use std::time::{Duration, Instant};
use strobe_wire::message::{ApiRequest, ApiResponse, HttpAnswer};

/// The brokers' addresses, tried in turn.
#[derive(Debug)]
pub(crate) struct BrokerRotation {
    configured: Vec<String>,
    list: Vec<String>,
    /// Index into `list` of the one in use, or dialled next.
    current: usize,
    file: PathBuf,
}

/// Periodically asks the connected broker for its cluster's members.
///
/// Send what [`Self::poll_request`] returns, pass the response's channel to [`Self::await_response`], then
/// call [`Self::poll_members`] until the response is there.
#[derive(Debug)]
pub(crate) struct MembersPoll {
    due: Instant,
    pending: Option<Receiver<HttpAnswer>>,
}

/// What a broker says of its cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ClusterMembers {
    pub(crate) addresses: Vec<String>,
    /// The broker that answered is no longer a member.
    pub(crate) has_left: bool,
}

impl BrokerRotation {
    /// Starts from `setting`, a comma-separated list of addresses, and the members saved in `dir`.
    pub(crate) fn new(setting: &str, dir: &Path) -> Self {
        let configured: Vec<String> = setting.split(',').map(|one| one.trim().to_owned()).collect();
        let file = dir.join(FILE);
        let mut brokers = Self { list: configured.clone(), configured, current: 0, file };

        // A missing file is an empty list.
        let saved = fs::read_to_string(&brokers.file).unwrap_or_default();
        let mut lines = saved.lines();
        // The first line is the setting under which the list was saved. Another setting may mean another
        // cluster, whose members these are not.
        if lines.next() == Some(brokers.configured.join(",").as_str()) {
            brokers.list = brokers.ordered(lines.map(str::to_owned).collect());
        }
        brokers
    }

    /// The address in use, or to be dialled next.
    pub(crate) fn target(&self) -> &str {
        self.list.get(self.current % self.list.len().max(1)).map_or("", String::as_str)
    }

    /// Whether there is another broker to fall back on.
    pub(crate) fn has_choice(&self) -> bool {
        1 < self.list.len()
    }

    /// Moves on to the next broker after a connection has ended or failed. Returns the address given up.
    pub(crate) fn advance(&mut self) -> String {
        let failed = self.target().to_owned();
        self.current = self.current.wrapping_add(1);
        failed
    }

    /// Replaces the member list, and saves it if the rotation has changed.
    pub(crate) fn set_members(&mut self, members: Vec<String>) {
        let list = self.ordered(members.clone());
        if list == self.list {
            return;
        }

        // Keep pointing at the broker in use, wherever it is in the new order.
        self.current = list.iter().position(|broker| broker == self.target()).unwrap_or(0);
        self.list = list;

        let saved = std::iter::once(self.configured.join(",")).chain(members);
        if let Err(why) = fs::write(&self.file, saved.map(|line| line + "\n").collect::<String>()) {
            log::warn!("cannot save the list of brokers: {why}");
        }
    }

    /// Orders the rotation: configured members, other members, configured addresses that are not members.
    fn ordered(&self, members: Vec<String>) -> Vec<String> {
        let (mut list, gone): (Vec<String>, Vec<String>) =
            self.configured.iter().cloned().partition(|named| members.contains(named));

        // The list comes from a peer or a file, so its size is bounded here.
        let fits = |member: &String| !member.is_empty() && member.len() <= ADDRESS_BYTES_MAX;
        for member in members.into_iter().filter(fits).take(BROKERS_MAX) {
            if !list.contains(&member) {
                list.push(member);
            }
        }

        list.extend(gone);
        list
    }
}

impl MembersPoll {
    /// The first request is due shortly after connecting. Until then the broker admits only two calls at a
    /// time, and a user's call may be waiting.
    pub(crate) fn new(now: Instant) -> Self {
        Self { due: now + FIRST_POLL_DELAY, pending: None }
    }

    /// Returns the request to send, if one is due.
    pub(crate) fn poll_request(&mut self, now: Instant) -> Option<ApiRequest> {
        if now < self.due {
            return None;
        }

        self.due = now + POLL_INTERVAL;
        let path = "/api/strobe/v1/cluster".to_owned();
        Some(ApiRequest { method: "GET".to_owned(), path, ..ApiRequest::default() })
    }

    /// Records where the response to the request will arrive.
    pub(crate) fn await_response(&mut self, answer: Receiver<HttpAnswer>) {
        self.pending = Some(answer);
    }

    /// Returns the members once, when the response has arrived.
    pub(crate) fn poll_members(&mut self) -> Option<ClusterMembers> {
        match self.pending.as_ref()?.try_recv() {
            Err(TryRecvError::Empty) => None,
            Err(TryRecvError::Disconnected) => {
                self.pending = None;
                None
            }
            Ok(answer) => {
                self.pending = None;
                ClusterMembers::parse(&answer.response)
            }
        }
    }
}

impl ClusterMembers {
    /// Returns `None` if the broker is in no cluster or the response has no member list.
    fn parse(answer: &ApiResponse) -> Option<Self> {
        let status: serde_json::Value = serde_json::from_slice(&answer.body).ok()?;
        status.get("cluster").filter(|cluster| cluster.is_string())?;
        let members = status.get("members")?.as_array()?;

        let is_member = |member: &&serde_json::Value| {
            member.get("stage").and_then(serde_json::Value::as_str) != Some("left")
        };
        let address =
            |member: &serde_json::Value| Some(member.get("address")?.as_str()?.to_owned());
        Some(Self {
            addresses: members.iter().filter(is_member).filter_map(address).collect(),
            has_left: status.get("left").and_then(serde_json::Value::as_bool) == Some(true),
        })
    }
}

/// Prefixed, because an agent may keep its own list in the same directory.
const FILE: &str = "viz.brokers";
const FIRST_POLL_DELAY: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_secs(30);
/// The longest DNS name, a colon and a port.
const ADDRESS_BYTES_MAX: usize = 253 + 6;
/// The most members taken from one list.
const BROKERS_MAX: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_was_drained_is_tried_last_and_after_a_restart_too() {
        let dir = std::env::temp_dir().join(format!("strobe-viz-brokers-{}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        let order = |brokers: &mut BrokerRotation| -> Vec<String> {
            (0..brokers.list.len()).map(|_| brokers.advance()).collect()
        };
        let mut brokers = BrokerRotation::new("c:1, a:1,b:1", &dir);
        assert_eq!(order(&mut brokers), ["c:1", "a:1", "b:1"]);
        brokers.advance();
        assert_eq!(brokers.target(), "a:1");
        brokers.set_members(["a:1", "b:1", "d:1"].map(str::to_owned).to_vec());
        assert_eq!(brokers.target(), "a:1", "not away from where we are");
        assert_eq!(order(&mut brokers), ["a:1", "b:1", "d:1", "c:1"]);
        assert_eq!(
            order(&mut BrokerRotation::new("c:1,a:1,b:1", &dir)),
            ["a:1", "b:1", "d:1", "c:1"]
        );
        assert_eq!(order(&mut BrokerRotation::new("e:1", &dir)), ["e:1"], "another cluster's");
        fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn a_broker_says_who_is_there() {
        let said = |body: &str| {
            let body = body.as_bytes().to_vec();
            ClusterMembers::parse(&ApiResponse { status: 200, content_type: String::new(), body })
        };
        let members = said(
            r#"{"cluster":"01","left":false,"members":[{"address":"a:1","stage":"voter"},
               {"address":"b:1","stage":"left"},{"address":"c:1","stage":"learner"}]}"#,
        );
        let addresses = vec!["a:1".to_owned(), "c:1".to_owned()];
        assert_eq!(members, Some(ClusterMembers { addresses, has_left: false }));
        for nothing in ["", "{}", r#"{"cluster":null,"members":[{"address":"a:1"}]}"#] {
            assert_eq!(said(nothing), None, "{nothing}");
        }
    }
}
