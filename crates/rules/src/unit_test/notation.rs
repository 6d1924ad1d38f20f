//! How a test writes a series (`up{job="a"}`) and its values (`1 2+3x4 _ _x2 stale`).

use promql_parser::label::MatchOp;
use promql_parser::parser::Expr;
use strobe_promql::{NAME, SeriesLabels};
use strobe_wire::schema::STALE;

/// One word of a list of values. It is kept unexpanded, so that its size can be checked first.
#[derive(Clone, Copy, Debug)]
pub(super) struct ValueRun {
    /// `None` for a gap.
    first: Option<f64>,
    increment: f64,
    pub(super) length: usize,
}

/// Parses the name and labels of a series. The empty text and `{}` are a series without labels.
pub(super) fn parse_series(text: &str) -> Result<SeriesLabels, String> {
    // PromQL refuses a selector that matches everything, and keywords as names, so the name is read apart.
    let (name, braces) = text.split_at(text.find('{').unwrap_or(text.len()));
    let name = name.trim();
    let wrong = || format!("{text:?} is not a series; expected name{{label=\"value\"}}");
    if !name.chars().all(|letter| letter.is_ascii_alphanumeric() || "_:".contains(letter)) {
        return Err(wrong());
    }
    let parsed =
        strobe_promql::parse(&format!("x{braces}")).or_else(|_| strobe_promql::parse(braces));
    let Ok(Expr::VectorSelector(selector)) = parsed else { return Err(wrong()) };

    let matchers = selector.matchers;
    let has_modifier = selector.offset.is_some() || selector.at.is_some();
    let is_exact = matchers.or_matchers.is_empty()
        && matchers.matchers.iter().all(|it| it.op == MatchOp::Equal);
    if has_modifier || !is_exact {
        return Err(wrong());
    }
    let labels = matchers.matchers.into_iter().map(|matcher| (matcher.name, matcher.value));
    Ok(SeriesLabels::from_pairs([(NAME.to_owned(), name.to_owned())].into_iter().chain(labels)))
}

/// Parses a list of values.
pub(super) fn parse_values(text: &str) -> Result<Vec<ValueRun>, String> {
    if text.contains("{{") {
        return Err("native histograms are not supported".to_owned());
    }
    let wrong = |word| {
        format!("{word:?} is not a value; expected a form such as 5, 5x3, 5+2x3, _, _x3 or stale")
    };
    text.split_whitespace().map(|word| ValueRun::parse(word).ok_or_else(|| wrong(word))).collect()
}

impl ValueRun {
    fn parse(word: &str) -> Option<Self> {
        let (body, repeats) = match word.rsplit_once('x') {
            Some((body, count)) => (body, Some(count.parse::<usize>().ok()?)),
            None => (word, None),
        };

        // `_x3` is three gaps, but `5x3` is a value and three more.
        if body == "_" {
            return Some(Self { first: None, increment: 0.0, length: repeats.unwrap_or(1) });
        }
        let length = repeats.unwrap_or(0).checked_add(1)?;
        if let Some(first) = parse_number(body) {
            return Some(Self { first: Some(first), increment: 0.0, length });
        }

        // A sign may also lead the first number or its exponent, so the first three are tried.
        repeats?;
        body.match_indices(['+', '-']).take(3).find_map(|(at, _)| {
            let (first, increment) = body.split_at(at);
            Some(Self {
                first: Some(parse_number(first)?),
                increment: increment.parse().ok()?,
                length,
            })
        })
    }

    /// Returns one value, or gap, for each interval.
    pub(super) fn values(self) -> impl Iterator<Item = Option<f64>> {
        // promtool adds again and again, and expected values have its rounding. Any sum would turn a stale
        // marker into an ordinary NaN.
        let next =
            move |value: f64| if self.increment == 0.0 { value } else { value + self.increment };
        std::iter::successors(Some(self.first), move |value| Some(value.map(next)))
            .take(self.length)
    }
}

fn parse_number(text: &str) -> Option<f64> {
    if text == "stale" { Some(f64::from_bits(STALE)) } else { text.parse().ok() }
}
