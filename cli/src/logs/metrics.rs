//! Prints the result of a metric query: its values now or, given a start, sparklines.

use super::api::{LogApi, RequestParams};
use super::time_range::{TimeArgs, now_ns};
use crate::client::parse_answer;
use crate::error::CliError;
use crate::output::print;
use crate::query::{format_data, print_warnings};
use crate::query_answer::ApiAnswer;

pub(super) fn run(
    api: &LogApi<'_>,
    query: &str,
    time: &TimeArgs,
    is_json: bool,
) -> Result<(), CliError> {
    let range = time.range(now_ns())?;
    let params = RequestParams::of_query(query);
    let body = if time.has_start() {
        let step_s = ((range.end_ns - range.start_ns) / SPARKLINE_POINTS / SECOND_NS).max(1);

        // The last step falls on the end, so the last value is the current one.
        let steps = (range.end_ns - range.start_ns).max(0) / (step_s * SECOND_NS);
        let params = params
            .with_seconds("start", range.end_ns - steps * step_s * SECOND_NS)
            .with_seconds("end", range.end_ns)
            .with_number("step", step_s);
        api.post_text("/loki/api/v1/query_range", params)?
    } else {
        api.post_text("/loki/api/v1/query", params.with_seconds("time", range.end_ns))?
    };

    let answer: ApiAnswer = parse_answer(&body)?;
    print(&if is_json { body } else { format_data(&answer.data) });
    print_warnings(&answer.warnings);
    Ok(())
}

const SPARKLINE_POINTS: i64 = 60;
const SECOND_NS: i64 = 1_000_000_000;
