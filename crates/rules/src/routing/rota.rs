//! A weekly rota: receivers take turns, and exceptions put another one in for a time.

use super::local_time::{from_local, read_location, to_local};
use super::route_tree::DefinedNames;
use crate::duration::DAY_MS;
use crate::yaml::{FileProblem, YamlNode};
use jiff::{SignedDuration, civil::DateTime, tz::TimeZone};
use std::ops::Range;

/// Who is on call in a rota.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OnCallShift {
    /// The name of the rota.
    pub name: String,
    pub receiver: String,
    /// When `next` takes over. `None` if nobody else ever does.
    pub until_ms: Option<i64>,
    pub next: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) struct WeeklyRota {
    zone: TimeZone,
    /// The beginning of one of the first receiver's weeks. Turns are counted from it in both directions.
    starts: DateTime,
    receivers: Vec<String>,
    exceptions: Vec<RotaException>,
}

#[derive(Clone, Debug)]
struct RotaException {
    span_ms: Range<i64>,
    receiver: String,
}

impl WeeklyRota {
    pub(super) fn read(node: &YamlNode, names: &DefinedNames<'_>) -> Result<Self, FileProblem> {
        node.check_keys("a rota", &["name", "starts", "location", "receivers", "exceptions"])?;
        let zone = read_location(node)?;
        let receivers = node.list("receivers")?.iter().map(|name| names.receiver(name));
        let receivers: Vec<String> = receivers.collect::<Result<_, _>>()?;
        if receivers.is_empty() {
            return Err(node.problem("a rota needs `receivers` to rotate through"));
        }
        if ENTRIES_MAX < receivers.len() + node.list("exceptions")?.len() {
            return Err(node.problem(format!(
                "a rota can have at most {ENTRIES_MAX} receivers and exceptions; remove past ones"
            )));
        }

        let mut exceptions = Vec::new();
        for item in node.list("exceptions")? {
            item.check_keys("an exception", &["from", "until", "receiver"])?;
            let read_ms = |key| read_time(item.required(key)?).map(|time| from_local(&zone, time));
            let span_ms = read_ms("from")?..read_ms("until")?;
            if span_ms.is_empty() {
                return Err(item.problem("`until` must be later than `from`"));
            }
            exceptions.push(RotaException {
                span_ms,
                receiver: names.receiver(item.required("receiver")?)?,
            });
        }
        Ok(Self { zone, starts: read_time(node.required("starts")?)?, receivers, exceptions })
    }

    pub(super) fn receiver_at(&self, at_ms: i64) -> &str {
        // People append a change of plan, so the last exception wins.
        if let Some(exception) =
            self.exceptions.iter().rfind(|entry| entry.span_ms.contains(&at_ms))
        {
            return &exception.receiver;
        }
        // Weeks before `starts` are negative, and must still give an index into the receivers.
        let turn = self.week_at(at_ms).rem_euclid(self.receivers.len().try_into().unwrap_or(1));
        &self.receivers[usize::try_from(turn).unwrap_or(0)]
    }

    pub(super) fn shift(&self, name: &str, now_ms: i64) -> OnCallShift {
        let receiver = self.receiver_at(now_ms);

        // The same receiver may have the next week or an exception too.
        let boundaries =
            std::iter::successors(Some(now_ms), |at_ms| Some(self.next_boundary_ms(*at_ms)));
        // The search is bounded, because nobody else may ever take over.
        let until_ms =
            boundaries.take(ENTRIES_MAX).find(|at_ms| self.receiver_at(*at_ms) != receiver);
        let next = until_ms.map(|at_ms| self.receiver_at(at_ms).to_owned());
        OnCallShift { name: name.to_owned(), receiver: receiver.to_owned(), until_ms, next }
    }

    pub(super) fn format_time(&self, at_ms: i64) -> String {
        let zone = self.zone.iana_name().unwrap_or("local time");
        format!("{} {zone}", to_local(&self.zone, at_ms).strftime(TIME_FORMAT))
    }

    fn next_boundary_ms(&self, after_ms: i64) -> i64 {
        let edges =
            self.exceptions.iter().flat_map(|entry| [entry.span_ms.start, entry.span_ms.end]);
        edges
            .filter(|edge_ms| after_ms < *edge_ms)
            .fold(self.handover_ms(self.week_at(after_ms) + 1), i64::min)
    }

    fn week_at(&self, at_ms: i64) -> i64 {
        // Daylight saving makes some weeks an hour longer or shorter, so dividing only finds the nearest handover.
        let nearest = at_ms
            .saturating_sub(self.handover_ms(0))
            .saturating_add(WEEK_MS / 2)
            .div_euclid(WEEK_MS);
        nearest - i64::from(at_ms < self.handover_ms(nearest))
    }

    fn handover_ms(&self, week: i64) -> i64 {
        // Weeks are added in local time, so that the handover keeps its hour across daylight saving.
        from_local(
            &self.zone,
            self.starts.saturating_add(SignedDuration::from_millis(week.saturating_mul(WEEK_MS))),
        )
    }
}

fn read_time(node: &YamlNode) -> Result<DateTime, FileProblem> {
    // A date alone is refused: `until` a day could mean its beginning or its end.
    let text = node.text()?.replace('T', " ");
    let time = DateTime::strptime(TIME_FORMAT, &text)
        .or_else(|_| DateTime::strptime("%Y-%m-%d %H:%M:%S", &text));
    time.ok().filter(|time| 1970 <= time.year()).ok_or_else(|| {
        node.problem(
            "expected a date and time such as 2027-01-04 09:00, in the time zone of the rota's `location`",
        )
    })
}

const TIME_FORMAT: &str = "%Y-%m-%d %H:%M";
const WEEK_MS: i64 = 7 * DAY_MS;
const ENTRIES_MAX: usize = 2000;
