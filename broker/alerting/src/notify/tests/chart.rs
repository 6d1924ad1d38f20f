//! The chart, from the answer of a query to its pixels.

use super::fixture::SendFixture;
use crate::notify::chart::draw_png;
use crate::notify::{ChartData, chart_query};
use jiff::tz::TimeZone;
use serde_json::{Value, json};

/// Returns the chart of a series that has `value_at` each of the steps 0 to 180.
pub(super) fn chart_of(value_at: impl Fn(i32) -> Option<f64>) -> Option<ChartData> {
    let mut fixture = SendFixture::new();
    let channels =
        fixture.channels("email", "to: a@example.org, from: b@example.org, smarthost: unused:25");
    let query = chart_query(&channels, &fixture.notification).unwrap();
    let sample = |step| {
        Some(json!([
            (query.start_ms + query.step_ms * i64::from(step)) / 1000,
            value_at(step)?.to_string()
        ]))
    };
    let ours = json!({"metric": {"host": "db-1"}, "values": (0..=180).filter_map(sample).collect::<Value>()});
    let answer = json!({"data": {"result": [{"metric": {"host": "db-2"}, "values": []}, ours]}});
    query.chart(answer.to_string().as_bytes())
}

/// Returns, for each column of the picture, its first row that has `color`.
fn rows_of(chart: &ChartData, color: [u8; 3]) -> Vec<Option<usize>> {
    let png = std::io::Cursor::new(draw_png(chart, &TimeZone::UTC));
    let mut reader = png::Decoder::new(png).read_info().unwrap();
    let mut bytes = vec![0; reader.output_buffer_size().unwrap()];
    let width = reader.next_frame(&mut bytes).unwrap().width as usize;
    let pixels = bytes.as_chunks::<3>().0;
    (0..width)
        .map(|x| pixels[x..].iter().step_by(width).position(|pixel| *pixel == color))
        .collect()
}

#[test]
fn the_line_crosses_the_threshold_and_has_a_gap_where_data_is_missing() {
    let chart = chart_of(|step| (!(60..120).contains(&step)).then(|| 80.0 + f64::from(step) / 9.0))
        .unwrap();
    let line = rows_of(&chart, SERIES);
    let threshold = rows_of(&chart, [179, 38, 30]).into_iter().flatten().min().unwrap();
    assert!(line[900].unwrap() < threshold && threshold < line[200].unwrap());
    assert_eq!(line[550], None);

    let firing = rows_of(&chart, [253, 226, 224]);
    assert!(firing[850].is_none() && firing[1000].is_some());
}

#[test]
fn any_finite_values_are_drawn() {
    for value in [90.0, 90.000_000_1, 0.0, -5e-320, -1e299, 1e18] {
        assert!(rows_of(&chart_of(|_| Some(value)).unwrap(), SERIES)[900].is_some(), "{value}");
    }
    assert!(chart_of(|step| Some(f64::from(step) * f64::INFINITY)).is_none());
}

const SERIES: [u8; 3] = [11, 87, 208];
