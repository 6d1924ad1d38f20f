//! `sort_by_label`, in natural order: `cpu2` comes before `cpu10`.

use crate::call_arguments::FunctionCall;
use crate::error::QueryError;
use crate::value::ExpressionValue;
use std::cmp::Ordering;

pub(crate) fn sort_by_label(
    call: &FunctionCall<'_>,
    direct: fn(Ordering) -> Ordering,
) -> Result<ExpressionValue, QueryError> {
    let names =
        (1..call.argument_count()).map(|index| call.text(index)).collect::<Result<Vec<_>, _>>()?;
    let mut vector = call.vector(0)?;
    call.evaluation.meter.spend(names.len() * vector.len())?;
    vector.sort_by(|a, b| {
        let mut orders =
            names.iter().map(|name| runs(a.labels.value(name)).cmp(runs(b.labels.value(name))));
        direct(orders.find(|order| order.is_ne()).unwrap_or_else(|| a.labels.cmp(&b.labels)))
    });
    Ok(ExpressionValue::Vector(vector))
}

/// A run of digits or of other characters. All numbers sort where the text `0` would.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TextRun<'a> {
    text: &'a [u8],
    digit_count: usize,
    digits: &'a [u8],
}

fn runs(text: &str) -> impl Iterator<Item = TextRun<'_>> {
    text.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()).map(|run| {
        if !run[0].is_ascii_digit() {
            return TextRun { text: run, digit_count: 0, digits: &[] };
        }
        let digits = &run[run.iter().take_while(|it| **it == b'0').count()..];
        TextRun { text: b"0", digit_count: digits.len(), digits }
    })
}
