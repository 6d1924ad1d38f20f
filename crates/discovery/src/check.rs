//! Health checks: their text form, their schedule, and when a machine counts as down.
//!
//! ```text
//!   text    tcp:22 | http:9100/metrics | dns:53/example.com | quic:7801 | script:NAME
//!   state   up --3 failures in a row--> down --1 success--> up
//! ```

use crate::dns_check::ask_address;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// One way of testing whether a machine is healthy.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum HealthCheck {
    /// A TCP connection can be opened.
    Tcp {
        /// The TCP port.
        port: u16,
    },
    /// `GET` is answered with 200 to 399.
    Http {
        /// The TCP port.
        port: u16,
        /// The request path, with its leading `/`.
        path: String,
    },
    /// A QUIC endpoint answers an unknown version with Version Negotiation (RFC 9000, 6.1).
    Quic {
        /// The UDP port.
        port: u16,
    },
    /// A program in the scripts directory, called with the machine's name and address, exits with 0.
    Script {
        /// Its file name.
        name: String,
    },
    /// A name server answers a query for the IPv4 address of a name with at least one record.
    Dns {
        /// The UDP port.
        port: u16,
        /// The name to ask for.
        name: String,
    },
}

/// Why a text is not a valid health check.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "invalid check {text:?}: {why}; expected tcp:PORT, http:PORT/PATH, dns:PORT/NAME, quic:PORT or \
     script:NAME"
)]
pub struct CheckSyntaxError {
    text: String,
    why: &'static str,
}

impl FromStr for HealthCheck {
    type Err = CheckSyntaxError;

    fn from_str(text: &str) -> Result<Self, CheckSyntaxError> {
        let refuse = |why| CheckSyntaxError { text: text.to_owned(), why };
        let (kind, rest) = text.split_once(':').ok_or_else(|| refuse("the colon is missing"))?;
        let port = |text: &str| match text.parse::<u16>() {
            Ok(port) if 0 < port => Ok(port),
            _ => Err(refuse("the port must be 1 to 65535")),
        };

        match kind {
            "tcp" => Ok(Self::Tcp { port: port(rest)? }),
            "quic" => Ok(Self::Quic { port: port(rest)? }),
            "http" => {
                let (number, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
                let path = if path.is_empty() { "/" } else { path };

                // The path goes into the request line unescaped, so it must not hold spaces or line breaks.
                let is_printable = path.bytes().all(|byte| byte.is_ascii_graphic());
                if PATH_BYTES_MAX < path.len() || !is_printable {
                    return Err(refuse("the path must be at most 1,024 printable characters"));
                }
                Ok(Self::Http { port: port(number)?, path: path.to_owned() })
            }
            "dns" => {
                let (number, name) = rest.split_once('/').unwrap_or((rest, ""));
                let port = port(number)?;
                let is_plain =
                    name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
                if !is_plain || ask_address(0, name).is_err() {
                    return Err(refuse("a valid DNS name must follow the port"));
                }
                Ok(Self::Dns { port, name: name.to_owned() })
            }
            "script" => {
                // The name is joined to the scripts directory and must not lead out of it.
                let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
                let length_fits = !rest.is_empty() && rest.len() <= SCRIPT_BYTES_MAX;
                if !length_fits || rest.starts_with('.') || !rest.chars().all(is_allowed) {
                    return Err(refuse("the script must be a file name without a directory"));
                }
                Ok(Self::Script { name: rest.to_owned() })
            }
            _ => Err(refuse("unknown check type")),
        }
    }
}

impl fmt::Display for HealthCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp { port } => write!(f, "tcp:{port}"),
            Self::Http { port, path } => write!(f, "http:{port}{path}"),
            Self::Dns { port, name } => write!(f, "dns:{port}/{name}"),
            Self::Quic { port } => write!(f, "quic:{port}"),
            Self::Script { name } => write!(f, "script:{name}"),
        }
    }
}

/// One check of one machine.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct MachineCheck {
    /// The machine's name.
    pub name: String,
    /// What is checked.
    pub check: HealthCheck,
}

/// Decides when each check runs, spread over the interval, and tracks the results.
///
/// Call [`Self::set`] whenever the machines change and [`Self::take_due`] at [`Self::timeout_ms`], then
/// report each result to [`Self::done`].
///
/// Checks beyond [`JOBS_MAX`] are refused. A check that is still running when it is due again is skipped.
/// Both are counted.
#[derive(Debug)]
pub struct CheckSchedule {
    interval_ms: u64,
    strikes_max: u32,
    jobs: BTreeMap<MachineCheck, ScheduledCheck>,
    refused: u64,
    passed_over: u64,
}

/// The state of a check after its latest results.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CheckStatus {
    /// Nothing is known yet.
    Untried,
    /// Its last run succeeded.
    Up,
    /// It has failed this many times in a row, too few to count as down.
    Failing(u32),
    /// It has failed often enough in a row to be reported as down.
    Down,
}

/// A change of status that should be reported.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CheckTransition {
    /// It is down from now on.
    Down,
    /// It is up again.
    Up,
}

#[derive(Debug)]
struct ScheduledCheck {
    due_ms: u64,
    is_running: bool,
    status: CheckStatus,
}

impl CheckSchedule {
    /// Creates an empty schedule. A check is down after `strikes_max` failures in a row.
    #[must_use]
    pub fn new(interval_ms: u64, strikes_max: u32) -> Self {
        let interval_ms = interval_ms.max(1);
        Self { interval_ms, strikes_max, jobs: BTreeMap::new(), refused: 0, passed_over: 0 }
    }

    /// Replaces the set of checks, given by machine name. Those that remain keep their status and timing.
    pub fn set(&mut self, wanted: impl IntoIterator<Item = (String, HealthCheck)>, now_ms: u64) {
        let mut before = std::mem::take(&mut self.jobs);

        self.refused = 0;
        for (name, check) in wanted {
            // A repeated entry would find its state already taken from `before`, and start afresh.
            let key = MachineCheck { name, check };
            if self.jobs.contains_key(&key) {
                continue;
            }
            if JOBS_MAX <= self.jobs.len() {
                self.refused += 1;
                continue;
            }

            // A new check starts at its own offset, so that a long list of machines is not probed all at once.
            let job = before.remove(&key).unwrap_or_else(|| ScheduledCheck {
                due_ms: now_ms + offset_hash(&key) % self.interval_ms,
                is_running: false,
                status: CheckStatus::Untried,
            });
            self.jobs.insert(key, job);
        }
    }

    /// Marks up to `most` due checks as running and returns them. Report each to [`Self::done`].
    pub fn take_due(&mut self, now_ms: u64, most: usize) -> Vec<MachineCheck> {
        let mut due = Vec::new();
        for (key, job) in &mut self.jobs {
            if now_ms < job.due_ms || due.len() == most {
                continue;
            }

            // Advance by whole intervals, so that a late call does not make the checks bunch up.
            let missed = (now_ms - job.due_ms) / self.interval_ms;
            job.due_ms += (missed + 1) * self.interval_ms;

            // A slow machine must not pile up probes, so this round is skipped.
            if job.is_running {
                self.passed_over += 1;
                continue;
            }

            job.is_running = true;
            due.push(key.clone());
        }
        due
    }

    /// Returns when the next check is due.
    #[must_use]
    pub fn timeout_ms(&self) -> Option<u64> {
        self.jobs.values().map(|job| job.due_ms).min()
    }

    /// Records a result. Returns `None` if the check has been removed, or went neither down nor up.
    pub fn done(
        &mut self,
        name: &str,
        check: &HealthCheck,
        succeeded: bool,
    ) -> Option<CheckTransition> {
        let job =
            self.jobs.get_mut(&MachineCheck { name: name.to_owned(), check: check.clone() })?;
        job.is_running = false;

        let before = job.status;
        job.status = match (succeeded, before) {
            (true, _) => CheckStatus::Up,
            (false, CheckStatus::Down) => CheckStatus::Down,
            (false, CheckStatus::Failing(n)) if self.strikes_max <= n + 1 => CheckStatus::Down,
            (false, CheckStatus::Failing(n)) => CheckStatus::Failing(n + 1),
            (false, _) if self.strikes_max <= 1 => CheckStatus::Down,
            (false, _) => CheckStatus::Failing(1),
        };

        // Failures short of `Down` were never reported, so the recovery from them is not either.
        match (before, job.status) {
            (CheckStatus::Down, CheckStatus::Up) => Some(CheckTransition::Up),
            (before, CheckStatus::Down) if before != CheckStatus::Down => {
                Some(CheckTransition::Down)
            }
            _ => None,
        }
    }

    /// Returns the status of a check, if it is scheduled.
    #[must_use]
    pub fn standing(&self, name: &str, check: &HealthCheck) -> Option<CheckStatus> {
        let job = self.jobs.get(&MachineCheck { name: name.to_owned(), check: check.clone() })?;
        Some(job.status)
    }

    /// Iterates over the machine name, check and status of everything scheduled.
    pub fn standings(&self) -> impl Iterator<Item = (&str, &HealthCheck, CheckStatus)> {
        self.jobs.iter().map(|(key, job)| (key.name.as_str(), &key.check, job.status))
    }

    /// Returns how many checks the last [`Self::set`] had no room for.
    #[must_use]
    pub fn refused(&self) -> u64 {
        self.refused
    }

    /// Returns how often a check was skipped because it was still running.
    #[must_use]
    pub fn skipped_count(&self) -> u64 {
        self.passed_over
    }
}

/// Hashes a check (FNV-1a) to its offset in the interval, which is the same on every broker.
fn offset_hash(MachineCheck { name, check }: &MachineCheck) -> u64 {
    let check = check.to_string();
    name.bytes().chain(check.bytes()).fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

/// The maximum number of checks, over all machines.
pub const JOBS_MAX: usize = 10_000;
const PATH_BYTES_MAX: usize = 1024;
const SCRIPT_BYTES_MAX: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(text: &str) -> HealthCheck {
        text.parse().unwrap()
    }

    #[test]
    fn checks_as_text() {
        for text in ["tcp:22", "http:9100/metrics?a=b", "quic:7801", "script:disk.sh"] {
            assert_eq!(check(text).to_string(), text);
        }
        assert_eq!(check("http:80").to_string(), "http:80/");
        let said = |text: &str| text.parse::<HealthCheck>().unwrap_err().to_string();
        assert!(said("22").contains("the colon is missing"));
        assert!(said("tcp:0").contains("the port must be 1 to 65535"));
        assert!(said("icmp:1").contains("unknown check type"));
        for text in ["script:", "script:../x", "script:.x", "script:a/b", "http:80/a b"] {
            said(text);
        }
    }

    #[test]
    fn three_strikes_and_one_success() {
        let mut rounds = CheckSchedule::new(30_000, 3);
        rounds.set([("a".to_owned(), check("tcp:22"))], 0);
        let mut tell = |good: &[bool]| {
            good.iter().map(|good| rounds.done("a", &check("tcp:22"), *good)).collect::<Vec<_>>()
        };
        assert_eq!(tell(&[true, false, false, true]), [None; 4]);
        assert_eq!(
            tell(&[false, false, false, false]),
            [None, None, Some(CheckTransition::Down), None]
        );
        assert_eq!(tell(&[true, true]), [Some(CheckTransition::Up), None]);
        assert_eq!(rounds.done("b", &check("tcp:22"), false), None);
    }

    #[test]
    fn each_is_due_once_an_interval_at_a_moment_of_its_own() {
        let mut rounds = CheckSchedule::new(30_000, 3);
        let wanted = |n: u64| (0..n).map(|n| (format!("host{n}"), check("tcp:22")));
        rounds.set(wanted(300), 1_000);
        let mut times: BTreeMap<String, Vec<u64>> = BTreeMap::new();
        let mut most = 0;
        for now_ms in (1_000..=91_000).step_by(100) {
            let due = rounds.take_due(now_ms, 100);
            most = most.max(due.len());
            for MachineCheck { name, check } in due {
                rounds.done(&name, &check, true);
                times.entry(name).or_default().push(now_ms);
            }
        }
        assert_eq!(times.len(), 300);
        let odd = times.iter().find(|(_, at)| at.len() < 3 || at[1] - at[0] != 30_000);
        assert_eq!(odd, None);
        assert!(most <= 12, "{most} at once");
        // Who stays keeps what is known of it.
        rounds.done("host1", &check("tcp:22"), false);
        rounds.set(wanted(2), 91_000);
        let left: Vec<CheckStatus> = rounds.standings().map(|(.., standing)| standing).collect();
        assert_eq!(left, [CheckStatus::Up, CheckStatus::Failing(1)]);
    }

    /// A check may be set both for all machines and for one. Setting the list again must not reset its failures.
    #[test]
    fn a_check_that_is_listed_twice_keeps_its_status() {
        let mut schedule = CheckSchedule::new(1_000, 3);
        let twice = || vec![("a".to_owned(), check("tcp:22")); 2];
        schedule.set(twice(), 0);
        schedule.done("a", &check("tcp:22"), false);
        schedule.set(twice(), 0);
        assert_eq!(schedule.standing("a", &check("tcp:22")), Some(CheckStatus::Failing(1)));
    }

    #[test]
    fn what_is_under_way_is_not_begun_twice() {
        let mut rounds = CheckSchedule::new(1_000, 3);
        rounds.set([("a".to_owned(), check("tcp:22"))], 0);
        assert_eq!(rounds.take_due(5_000, 9).len(), 1);
        assert_eq!((rounds.take_due(7_000, 9).len(), rounds.skipped_count()), (0, 1));
        rounds.done("a", &check("tcp:22"), true);
        assert_eq!(rounds.take_due(8_500, 9).len(), 1);
        rounds.set((0..=JOBS_MAX).map(|n| (n.to_string(), check("tcp:1"))), 0);
        assert_eq!((rounds.standings().count(), rounds.refused()), (JOBS_MAX, 1));
    }

    proptest! {
        #[test]
        fn any_text_is_a_check_or_refused(text in ".{0,40}") {
            if let Ok(check) = text.parse::<HealthCheck>() {
                prop_assert_eq!(check.to_string().parse::<HealthCheck>(), Ok(check));
            }
        }
    }
}
