//! Lays a chart out: round numbers on both axes, the threshold dashed, the time of firing shaded.

use super::canvas::{HEIGHT, LineStyle, PixelCanvas, WIDTH, point, text_width};
use super::query::ChartData;
use jiff::Timestamp;
use jiff::tz::TimeZone;

/// The values at which the chart has a horizontal line: two or more, `step` apart.
struct ValueAxis {
    ticks: Vec<f64>,
    step: f64,
}

pub(crate) fn draw_png(chart: &ChartData, zone: &TimeZone) -> Vec<u8> {
    let axis = ValueAxis::around(chart);
    // The plot has to leave room for the widest label of its axis.
    let left =
        axis.ticks.iter().map(|tick| text_width(&axis.label(*tick))).fold(0.0, f64::max) + 16.0;
    let x_at = |share: f64| left + (RIGHT - left) * share.clamp(0.0, 1.0);
    let shown = &chart.shown_ms;
    let x_of = |at_ms: i64| {
        x_at(at_ms.saturating_sub(shown.start) as f64 / (shown.end - shown.start) as f64)
    };

    // An alert that has just begun still gets a strip that can be seen.
    let mut canvas = PixelCanvas::new();
    let (fired_x, ended_x) = (x_of(chart.firing_ms.start), x_of(chart.firing_ms.end));
    canvas.fill(&(point(fired_x.min(ended_x - 8.0), TOP)..point(ended_x, BOTTOM)), FIRING_COLOR);

    for &tick in &axis.ticks {
        let (label, y) = (axis.label(tick), axis.y_of(tick));
        canvas.line(point(left, y), point(RIGHT, y), GRID);
        canvas.text(&label, point(left - 10.0 - text_width(&label), y), LABEL);
    }
    for tick in time_ticks(chart, zone) {
        let (label, x) =
            (zone.to_datetime(tick).strftime("%H:%M").to_string(), x_of(tick.as_millisecond()));
        let width = text_width(&label);
        canvas.line(point(x, TOP), point(x, BOTTOM + 10.0), GRID);
        canvas.text(
            &label,
            point((x - width / 2.0).clamp(4.0, f64::from(WIDTH) - width), BOTTOM + 34.0),
            LABEL,
        );
    }
    if let Some(y) = chart.threshold.map(|threshold| axis.y_of(threshold)) {
        for dash in (0..32).map(f64::from) {
            canvas.line(
                point(x_at(dash / 31.5), y),
                point(x_at((dash + 0.5) / 31.5), y),
                THRESHOLD,
            );
        }
    }

    let mut previous = None;
    for (index, value) in chart.values.iter().enumerate() {
        let x = x_at(index as f64 / (chart.values.len() - 1) as f64);
        let current = value.map(|value| point(x, axis.y_of(value)));
        if let Some(current) = current {
            // A value after a gap starts as a dot, so that no line suggests data that is missing.
            canvas.line(previous.unwrap_or(current), current, SERIES);
        }
        previous = current;
    }

    // The last value is often the only one beyond the threshold.
    if let Some(last) = previous {
        canvas.line(last, last, LineStyle { width: 16.0, ..SERIES });
    }
    canvas.to_png()
}

impl ValueAxis {
    fn around(chart: &ChartData) -> Self {
        let values = || chart.values.iter().flatten().copied().chain(chart.threshold);
        let (mut low, mut high) =
            (values().fold(f64::MAX, f64::min), values().fold(f64::MIN, f64::max));

        // A flat line has no range of its own, so it is shown against zero.
        if high - low <= (high.abs() * 1e-6).max(1e-300) {
            (low, high) = (low.min(0.0), high.max(1.0));
        }
        // Steps of 1, 2 or 5 times a power of ten give labels that are easy to read.
        let least_step = (high - low) / 4.0;
        let power = 10f64.powf(least_step.log10().floor());
        let step = power
            * [1.0, 2.0, 5.0]
                .into_iter()
                .find(|factor| least_step <= factor * power)
                .unwrap_or(10.0);

        let (first, last) = ((low / step).floor(), (high / step).ceil());
        let multiples =
            (0..8).map(|index| first + f64::from(index)).take_while(|multiple| *multiple <= last);
        Self { ticks: multiples.map(|multiple| multiple * step).collect(), step }
    }

    fn y_of(&self, value: f64) -> f64 {
        BOTTOM
            - (value - self.ticks[0]) / (self.step * (self.ticks.len() - 1) as f64) * (BOTTOM - TOP)
    }

    fn label(&self, tick: f64) -> String {
        let units = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")];
        let (unit, suffix) =
            units.into_iter().find(|(unit, _)| *unit <= tick.abs()).unwrap_or((1.0, ""));

        // Three steps of 0.1 are 0.30000000000000004.
        let rounded: f64 = format!("{:.8e}", tick / unit).parse().unwrap_or_default();
        format!("{}{suffix}", format!("{rounded:?}").trim_end_matches(".0"))
    }
}

/// Returns up to seven times that are round on the reader's clock.
fn time_ticks(chart: &ChartData, zone: &TimeZone) -> impl Iterator<Item = Timestamp> {
    let shown = chart.shown_ms.clone();
    let steps_ms = [10, 15, 30, 60, 120, 180].map(|minutes| minutes * 60_000);
    let step_ms = steps_ms
        .into_iter()
        .find(|step_ms| shown.end - shown.start <= 6 * step_ms)
        .unwrap_or(6 * 3_600_000);

    // A time that is round in UTC need not be round in the reader's zone.
    let offset =
        Timestamp::from_millisecond(shown.start).map_or(0, |start| zone.to_offset(start).seconds());
    let first_ms = shown.start + (-shown.start - i64::from(offset) * 1000).rem_euclid(step_ms);
    let ticks_ms = (0..)
        .map(move |index| first_ms + index * step_ms)
        .take_while(move |at_ms| *at_ms <= shown.end);
    ticks_ms.filter_map(|at_ms| Timestamp::from_millisecond(at_ms).ok())
}

const TOP: f64 = 24.0;
const BOTTOM: f64 = HEIGHT as f64 - 60.0;
const RIGHT: f64 = WIDTH as f64 - 14.0;
const FIRING_COLOR: [u8; 3] = [253, 226, 224];
const GRID: LineStyle = LineStyle { color: [216, 222, 228], width: 2.0 };
const LABEL: LineStyle = LineStyle { color: [80, 90, 100], width: 3.2 };
const THRESHOLD: LineStyle = LineStyle { color: [179, 38, 30], width: 4.0 };
const SERIES: LineStyle = LineStyle { color: [11, 87, 208], width: 5.0 };
