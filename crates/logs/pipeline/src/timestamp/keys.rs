//! Which field of a JSON or logfmt line holds the logger's time.
//!
//! A program's own fields may have the names of times too, as in `{"datetime":…,"msg":"booking cancelled","time":…}`.
//! Among several, the first of these decides:
//!
//! 1. in a new line, a time that is the present one; and any possible time before an impossible one;
//! 2. the key that the source's earlier lines have used;
//! 3. in a new line, the time that is nearest to the present. In a backlog the first, unless a later one both comes
//!    earlier in [`TimeKey`] and is nearer to when the file was written. Each of these three signs can mislead alone.

use super::parse::{NS_PER_SECOND, ParsedTime, parse_value, take_epoch};
use crate::fields::{RawField, json_fields, logfmt_fields, member};

/// The names of a time. The earlier one is, the less likely it is to be a program's own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) enum TimeKey {
    /// Any of the names that only a logger uses, such as `@timestamp`.
    #[default]
    Reserved,
    Ts,
    Time,
    Timestamp,
    T,
    Datetime,
    /// When a request began. Its line is written when it ends.
    RequestStart,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct KeyedTime {
    pub(crate) key: TimeKey,
    pub(crate) time: ParsedTime,
}

/// How well a time fits the moment at which its line was written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimeFit {
    pub(crate) class: FitClass,
    pub(crate) distance_ns: u64,
}

/// The best is first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum FitClass {
    Present,
    Possible,
    Impossible,
}

/// The key that a source's lines have used. It is not saved, since a few lines establish it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct UsualTimeKey {
    key: TimeKey,
    /// Rises with each line that uses the key, and falls with each that does not.
    trust: u8,
}

impl UsualTimeKey {
    /// Returns the logger's time in a line whose first time is `first`.
    pub(crate) fn choose(
        &mut self,
        line: &[u8],
        first: KeyedTime,
        is_live: bool,
        fit_of: impl Fn(ParsedTime) -> TimeFit,
    ) -> ParsedTime {
        // This is nearly every line, and saves reading the rest of it.
        let is_trusted = first.key == self.key && self.trust == TRUST_MAX;
        if is_trusted && (!is_live || fit_of(first.time).class == FitClass::Present) {
            return first.time;
        }

        let better_of = |earlier: KeyedTime, later: KeyedTime| {
            let is_unusual = |found: KeyedTime| self.trust == 0 || found.key != self.key;
            let earlier_fit = fit_of(earlier.time);
            let later_fit = fit_of(later.time);
            let order =
                (later_fit.class, is_unusual(later)).cmp(&(earlier_fit.class, is_unusual(earlier)));
            let is_nearer = later_fit.distance_ns < earlier_fit.distance_ns;
            let wins_tie = is_nearer && (is_live || later.key < earlier.key);
            if order.is_lt() || order.is_eq() && wins_tie { later } else { earlier }
        };
        let best_of = |fields: &mut dyn Iterator<Item = RawField<'_>>| {
            fields.filter_map(|field| field_time(&field, line)).reduce(better_of)
        };
        let best = if line.starts_with(b"{") {
            best_of(&mut json_fields(line))
        } else {
            best_of(&mut logfmt_fields(line))
        };
        let best = best.unwrap_or(first);

        if best.key == self.key {
            self.trust = (self.trust + 1).min(TRUST_MAX);
        } else if self.trust > 1 {
            self.trust -= 1;
        } else {
            *self = Self { key: best.key, trust: 1 };
        }
        best.time
    }
}

/// Returns the time if this is a field of `line` that may hold the logger's.
pub(crate) fn field_time(field: &RawField<'_>, line: &[u8]) -> Option<KeyedTime> {
    let is_object = !field.is_quoted && field.value.starts_with(b"{");
    let reserved =
        |time: Option<ParsedTime>| Some(KeyedTime { key: TimeKey::Reserved, time: time? });
    let key = match field.name {
        // MongoDB.
        b"t" if is_object => return reserved(parse_value(json_fields(field.value).next()?.value)),
        b"instant" if is_object => return reserved(log4j_instant(field.value)),
        // loguru.
        b"record" if is_object => {
            let time = member(member(field.value, b"time")?, b"timestamp")?;
            return reserved(parse_value(time));
        }
        // auditd.
        b"msg" => {
            let time_ns = take_epoch(&mut field.value.strip_prefix(b"audit(")?);
            return reserved(time_ns.map(ParsedTime::EpochNs));
        }
        b"@timestamp" | b"@t" | b"_time" | b"asctime" | b"time_local" | b"time_iso8601"
        | b"timeMillis" | b"stageTimestamp" => TimeKey::Reserved,
        b"ts" => TimeKey::Ts,
        b"time" | b"Time" => TimeKey::Time,
        b"timestamp" | b"Timestamp" => TimeKey::Timestamp,
        b"t" => TimeKey::T,
        b"datetime" => TimeKey::Datetime,
        // Kubernetes' audit log.
        b"requestReceivedTimestamp" => TimeKey::RequestStart,
        // Many programs have a field of this name, so it counts only in a line of Envoy.
        b"start_time" if ENVOY_KEYS.iter().any(|key| contains(line, key)) => TimeKey::RequestStart,
        _ => return None,
    };
    Some(KeyedTime { key, time: parse_value(field.value)? })
}

/// Parses `{"epochSecond":1767323045,"nanoOfSecond":678000000}`.
fn log4j_instant(object: &[u8]) -> Option<ParsedTime> {
    let number = |name: &[u8]| str::from_utf8(member(object, name)?).ok()?.parse::<i64>().ok();
    let second_ns = number(b"epochSecond")?.checked_mul(NS_PER_SECOND)?;
    Some(ParsedTime::EpochNs(second_ns.checked_add(number(b"nanoOfSecond").unwrap_or(0))?))
}

fn contains(line: &[u8], part: &[u8]) -> bool {
    memchr::memmem::find(line, part).is_some()
}

const TRUST_MAX: u8 = 4;
const ENVOY_KEYS: [&[u8]; 3] =
    [b"\"response_flags\"", b"\"upstream_host\"", b"\"upstream_cluster\""];
