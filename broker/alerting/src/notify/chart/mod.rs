//! The chart in a mail: the series of its first alert, the threshold, and the time for which it has fired.

mod query;

mod canvas;
mod plot;

pub(super) use plot::draw_png;
pub(crate) use query::{ChartData, ChartQuery, chart_query};
