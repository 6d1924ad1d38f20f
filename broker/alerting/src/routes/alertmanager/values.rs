//! Times and switches, as Alertmanager's API writes and reads them.

use crate::AlertingServices;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::time::moment;

/// A time in ms since 1970, which is RFC 3339 in JSON. 0 stands for a time that was not given.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct JsonTime(pub(super) i64);

impl JsonTime {
    pub(super) fn given_ms(self) -> Option<i64> {
        (self.0 != 0).then_some(self.0)
    }
}

impl Serialize for JsonTime {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        // One year of five digits would keep Go's clients from reading the whole list.
        let ms = self.0.clamp(0, END_OF_9999_MS);
        out.collect_str(&format_args!("{}.{:03}Z", moment(ms).trim_end_matches('Z'), ms % 1000))
    }
}

impl<'de> Deserialize<'de> for JsonTime {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let Some(text) = Option::<String>::deserialize(input)?.filter(|text| !text.is_empty())
        else {
            return Ok(Self(0));
        };
        let ms = parse_ms(&text).ok_or_else(|| {
            de::Error::custom(format!(
                "{:?} is not a time such as 2030-01-31T22:00:00Z",
                format!("{text:.50}")
            ))
        })?;

        // Go's clients send the year 1 for a time that they have not set.
        Ok(Self(ms.max(0)))
    }
}

/// Reads a parameter that is on unless it is turned off.
pub(super) fn is_on(
    call: &ServiceCall<'_, AlertingServices>,
    name: &str,
) -> Result<bool, ServiceError> {
    match call.form.optional(name).map(str::to_ascii_lowercase).as_deref() {
        None | Some("true" | "t" | "1" | "yes" | "on") => Ok(true),
        Some("false" | "f" | "0" | "no" | "off") => Ok(false),
        Some(other) => Err(bad_value(name, other, "true or false")),
    }
}

/// A time without a zone, as scripts often send it, is in UTC.
fn parse_ms(text: &str) -> Option<i64> {
    let pieces = jiff::fmt::temporal::Pieces::parse(text).ok()?;
    let local = DateTime::from_parts(pieces.date(), pieces.time().unwrap_or_default());
    let offset = SignedDuration::from(pieces.to_numeric_offset().unwrap_or(Offset::UTC));

    // A `Timestamp` ends a day before 9999-12-31, which people write for "never".
    let elapsed = local.duration_since(Offset::UTC.to_datetime(Timestamp::UNIX_EPOCH)) - offset;
    i64::try_from(elapsed.as_millis()).ok()
}

const END_OF_9999_MS: i64 = 253_402_300_799_999;

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn times_are_read_as_clients_send_them() {
        for (sent, returned) in [
            ("2030-01-31T22:00:00.123456789+01:00", "2030-01-31T21:00:00.123Z"),
            ("2030-01-31T22:00:00-0130", "2030-01-31T23:30:00.000Z"),
            ("2030-01-31T22:00:00.5", "2030-01-31T22:00:00.500Z"),
            ("9999-12-31T23:59:59-05:00", "9999-12-31T23:59:59.999Z"),
        ] {
            assert_eq!(json!(from_value::<JsonTime>(json!(sent)).unwrap()), returned);
        }
        for unset in [json!("0001-01-01T00:00:00.000Z"), json!(""), json!(null)] {
            assert_eq!(from_value::<JsonTime>(unset).unwrap().given_ms(), None);
        }
        for wrong in [json!("tomorrow"), json!("2030-02-30T00:00:00Z"), json!(5)] {
            assert!(from_value::<JsonTime>(wrong).is_err());
        }
    }
}
