//! Compares Strobe's answer to a range query with that of Prometheus.

use serde::Deserialize;
use std::collections::BTreeMap;
use std::io::{self, Error};

#[derive(Deserialize)]
struct RangeAnswer {
    data: RangeData,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct RangeData {
    result: Vec<AnsweredSeries>,
}

#[derive(Deserialize)]
struct AnsweredSeries {
    metric: BTreeMap<String, String>,
    values: Vec<AnsweredPoint>,
}

/// A time in seconds, and a value.
#[derive(Deserialize, Debug)]
struct AnsweredPoint(f64, String);

/// Fails unless both have the same series and times, and values that differ only by the order of sums.
pub(in crate::suite) fn compare(strobe: &[u8], prometheus: &[u8]) -> io::Result<()> {
    let found = read(strobe)?;
    let expected = read(prometheus)?;
    if expected.is_empty() || found.len() != expected.len() {
        return Err(Error::other(format!(
            "{} series, and Prometheus has {}",
            found.len(),
            expected.len()
        )));
    }

    for (found, expected) in found.iter().zip(&expected) {
        if found.metric != expected.metric || found.values.len() != expected.values.len() {
            return Err(Error::other(format!(
                "{:?} differs from Prometheus' {:?}",
                found.metric, expected.metric
            )));
        }
        let mut pairs = found.values.iter().zip(&expected.values);
        if let Some(pair) = pairs.find(|(found, expected)| !are_equal(found, expected)) {
            return Err(Error::other(format!(
                "{:?} has {:?}, and Prometheus {:?}",
                found.metric, pair.0, pair.1
            )));
        }
    }
    Ok(())
}

/// Returns the series, sorted by their labels.
fn read(body: &[u8]) -> io::Result<Vec<AnsweredSeries>> {
    let RangeAnswer { mut data, warnings } = serde_json::from_slice(body)?;
    if !warnings.is_empty() {
        return Err(Error::other(warnings.join("; ")));
    }
    data.result.sort_by(|a, b| a.metric.cmp(&b.metric));
    Ok(data.result)
}

fn are_equal(found: &AnsweredPoint, expected: &AnsweredPoint) -> bool {
    let [a, b] = [found, expected].map(|point| point.1.parse::<f64>().unwrap_or(f64::NAN));
    let is_close = found.1 == expected.1 || (a - b).abs() <= TOLERANCE * b.abs();
    found.0.total_cmp(&expected.0).is_eq() && is_close
}

const TOLERANCE: f64 = 1e-12;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_rounding_of_a_value_may_differ() {
        let body = |pod, time, value| {
            format!(
                r#"{{"data":{{"result":[{{"metric":{{"pod":"{pod}"}},"values":[[{time},"{value}"]]}}]}}}}"#
            )
        };
        let is_equal =
            |other: String| compare(other.as_bytes(), body("a", 1, "0.3").as_bytes()).is_ok();

        assert!(is_equal(body("a", 1, "0.30000000000000004")));
        for other in
            [body("b", 1, "0.3"), body("a", 2, "0.3"), body("a", 1, "0.3001"), body("a", 1, "NaN")]
        {
            assert!(!is_equal(other));
        }
    }
}
