//! The queries that the test runs, and the model's answers to them.

use crate::model::clock::{DAY_MS, HOUR_MS, MINUTE_MS};
use crate::model::random::Random;
use crate::model::samples::SampleMap;
use std::collections::BTreeMap;
use strobe_tests::{escape, http_get};

/// A range query whose windows adjoin. They are whole hours, which every rollup answers exactly.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Query {
    pub(crate) function: Function,
    pub(crate) metric: &'static str,
    pub(crate) end_ms: i64,
    pub(crate) window_ms: i64,
    pub(crate) steps: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Function {
    Count,
    Sum,
    Min,
    Max,
    Last,
    /// Needs every sample, so rollups only give a lower bound.
    Changes,
    /// `count(metric)`: an instant selector.
    Series,
}

/// Values by step time and instance. Each is a sum over the series of an instance.
#[derive(PartialEq, Default)]
pub(crate) struct Values(BTreeMap<(i64, String), f64>);

pub(crate) struct Answer {
    pub(crate) values: Values,
    pub(crate) warnings: Vec<String>,
    pub(crate) is_approximate: bool,
}

impl Query {
    /// Returns a query that ends around one of the samples.
    pub(crate) fn random(model: &SampleMap, random: &mut Random) -> Option<Self> {
        let metric = random.pick(&["narrow", "wide"]);
        let series: Vec<_> = model.0.iter().filter(|(key, _)| key.metric == metric).collect();
        let (_, samples) = series.get(random.index(series.len().max(1)))?;
        let time_ms = *samples.keys().nth(random.index(samples.len().max(1)))?;

        let function = random.pick(&FUNCTIONS);
        if function == Function::Series {
            return Some(Self { function, metric, end_ms: time_ms, window_ms: 1000, steps: 1 });
        }
        Some(Self {
            function,
            metric,
            end_ms: next_hour(time_ms) + random.below(2) * HOUR_MS,
            window_ms: random.pick(&[HOUR_MS, 6 * HOUR_MS, DAY_MS, 30 * DAY_MS]),
            steps: 1 + random.below(6),
        })
    }

    /// Returns queries that together see every sample, and every sample since `raw_from_ms` by itself.
    pub(crate) fn covering(now_ms: i64, raw_from_ms: i64) -> Vec<Self> {
        let end_ms = next_hour(now_ms);
        let daily = |function, metric, days| Self {
            function,
            metric,
            end_ms,
            window_ms: DAY_MS,
            steps: days,
        };

        let mut queries = vec![daily(Function::Sum, "wide", 500)];
        queries.push(daily(Function::Changes, "narrow", (end_ms - raw_from_ms) / DAY_MS));
        for function in [Function::Count, Function::Sum, Function::Max] {
            // The further back a query begins, the coarser is the level that answers it.
            queries.extend([5, 80, 500].map(|days| daily(function, "narrow", days)));
        }
        queries
    }

    pub(crate) fn first_step_ms(&self) -> i64 {
        self.end_ms - (self.steps - 1) * self.window_ms
    }

    /// Returns `None` if the broker is not there, or answers with an error.
    pub(crate) fn ask(&self, address: &str) -> Option<Answer> {
        let seconds = |ms: i64| format!("{}.{:03}", ms / 1000, ms % 1000);
        let path = format!(
            "/api/v1/query_range?query={}&start={}&end={}&step={}",
            escape(&self.text()),
            seconds(self.first_step_ms()),
            seconds(self.end_ms),
            seconds(self.window_ms),
        );
        let (_, body) = http_get(address, &path).ok()?;
        let json: serde_json::Value = serde_json::from_str(&body).ok()?;

        let mut values = Values::default();
        for series in json["data"]["result"].as_array()? {
            let instance = series["metric"]["instance"].as_str().unwrap_or_default();
            for point in series["values"].as_array().unwrap() {
                let time_ms = format!("{:.0}", point[0].as_f64().unwrap() * 1000.0);
                let value = point[1].as_str().unwrap().parse().unwrap();
                values.0.insert((time_ms.parse().unwrap(), instance.to_owned()), value);
            }
        }
        let is_approximate = json["infos"].to_string().contains("approximated from");
        Some(Answer { values, warnings: excusing_warnings(&json), is_approximate })
    }

    pub(crate) fn evaluate(&self, model: &SampleMap) -> Values {
        let range_ms = if self.function == Function::Series { LOOKBACK_MS } else { self.window_ms };

        let mut values = Values::default();
        for (key, samples) in model.0.iter().filter(|(key, _)| key.metric == self.metric) {
            for step_ms in (0..self.steps).map(|back| self.end_ms - back * self.window_ms) {
                let window = samples.range(step_ms - range_ms..=step_ms);
                let window: Vec<u32> = window.map(|(_, value)| u32::from(*value)).collect();
                if !window.is_empty() {
                    let sum = values.0.entry((step_ms, key.instance.clone())).or_default();
                    *sum += f64::from(self.function.apply(&window));
                }
            }
        }
        values
    }

    pub(crate) fn text(&self) -> String {
        let name = match self.function {
            Function::Series => return format!("count by (instance) ({})", self.metric),
            Function::Changes => "changes",
            Function::Count => "count_over_time",
            Function::Sum => "sum_over_time",
            Function::Min => "min_over_time",
            Function::Max => "max_over_time",
            Function::Last => "last_over_time",
        };
        format!("sum by (instance) ({name}({}[{}h]))", self.metric, self.window_ms / HOUR_MS)
    }
}

impl Function {
    fn apply(self, window: &[u32]) -> u32 {
        match self {
            Self::Count => window.len().try_into().unwrap(),
            Self::Sum => window.iter().sum(),
            Self::Min => *window.iter().min().unwrap(),
            Self::Max => *window.iter().max().unwrap(),
            Self::Last => *window.last().unwrap(),
            Self::Changes => window.windows(2).map(|pair| u32::from(pair[0] != pair[1])).sum(),
            Self::Series => 1,
        }
    }
}

impl Values {
    pub(crate) fn covers(&self, expected: &Self) -> bool {
        expected.0.iter().all(|(key, value)| self.0.get(key) >= Some(value))
    }

    /// Describes the first few places where these values are not the expected ones.
    pub(crate) fn describe_difference(&self, expected: &Self) -> String {
        let extra = self.0.keys().filter(|place| !expected.0.contains_key(place));
        let places = expected.0.keys().chain(extra);
        let wrong: Vec<String> = places
            .filter(|place| self.0.get(place) != expected.0.get(place))
            .map(|place| {
                let found = self.0.get(place);
                format!("{place:?}: {found:?}, expected {:?}", expected.0.get(place))
            })
            .collect();
        format!("{} values differ: {:#?}", wrong.len(), &wrong[..wrong.len().min(4)])
    }
}

fn next_hour(time_ms: i64) -> i64 {
    (time_ms / HOUR_MS + 1) * HOUR_MS
}

/// Leaves out the warning of the time between a backup and its restore: no test writes then, so nothing may lack.
pub(crate) fn excusing_warnings(answer: &serde_json::Value) -> Vec<String> {
    let warnings = answer["warnings"].as_array().into_iter().flatten().map(ToString::to_string);
    warnings.filter(|text| !text.contains("restored from an earlier state")).collect()
}

const LOOKBACK_MS: i64 = 5 * MINUTE_MS;
const FUNCTIONS: [Function; 7] = [
    Function::Count,
    Function::Sum,
    Function::Min,
    Function::Max,
    Function::Last,
    Function::Changes,
    Function::Series,
];
