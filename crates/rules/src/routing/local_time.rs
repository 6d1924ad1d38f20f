//! Time zones, and conversions between their wall clocks and milliseconds since 1970.

use crate::yaml::{FileProblem, YamlNode};
use jiff::{Timestamp, civil::DateTime, tz::TimeZone};

/// Reads the `location` of a map. The default is UTC.
pub(super) fn read_location(parent: &YamlNode) -> Result<TimeZone, FileProblem> {
    let Some(node) = parent.field("location") else {
        return Ok(TimeZone::UTC);
    };
    match node.text()? {
        "" | "UTC" => Ok(TimeZone::UTC),
        "Local" => Ok(TimeZone::system()),
        name => TimeZone::get(name).map_err(|_| {
            node.problem(format!("unknown time zone `{name:.100}`; use a name such as Europe/Berlin, and check that tzdata \
                 is installed"))
        }),
    }
}

pub(super) fn to_local(zone: &TimeZone, at_ms: i64) -> DateTime {
    zone.to_datetime(Timestamp::from_millisecond(at_ms).unwrap_or_default())
}

/// A time that daylight saving skips is moved forward, and of one that it repeats the first counts.
pub(super) fn from_local(zone: &TimeZone, local: DateTime) -> i64 {
    zone.to_timestamp(local).map_or(i64::MAX, Timestamp::as_millisecond)
}
