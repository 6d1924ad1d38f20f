//! Prometheus 3 stores the `le` of a histogram and the `quantile` of a summary in one spelling: `1` becomes `1.0`.

/// Which label of the present metric is a number. As in Prometheus, that depends only on the last `# TYPE`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum BoundLabel {
    #[default]
    None,
    Le,
    Quantile,
}

impl BoundLabel {
    /// Returns the one that holds after this comment.
    #[must_use]
    pub fn after(self, comment: &[u8]) -> Self {
        let mut words = comment.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
        if words.nth(1) != Some(b"TYPE") {
            return self;
        }
        match words.next_back() {
            Some(b"histogram") => Self::Le,
            Some(b"summary") => Self::Quantile,
            _ => Self::None,
        }
    }

    /// Rewrites that label, if it is among these.
    pub fn normalize(self, labels: &mut [(String, String)]) {
        let own_name = match self {
            Self::None => return,
            Self::Le => "le",
            Self::Quantile => "quantile",
        };
        for (_, value) in labels.iter_mut().filter(|(name, _)| name == own_name) {
            normalized_bound(value).into_iter().for_each(|normal| *value = normal);
        }
    }
}

/// Returns `None` if the text is no number.
#[must_use]
pub fn normalized_bound(text: &str) -> Option<String> {
    text.parse().ok().map(bound_text)
}

/// Writes a number as Go's shortest `%g` does, with `.0` after an integer.
pub(crate) fn bound_text(bound: f64) -> String {
    let scientific = format!("{bound:e}");
    let Some((digits, exponent)) = scientific.split_once('e') else {
        return if bound.is_nan() { scientific } else { format!("{bound:+}").replace('i', "I") };
    };
    match exponent.parse().unwrap_or(0) {
        _ if bound == 0.0 => "0.0".to_owned(),
        -4..6 => format!("{bound:?}"),
        exponent => format!("{digits}e{exponent:+03}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_are_spelled_as_prometheus_3_stores_them() {
        let written = "1 -0 .5 0.00010 0.00001 100000 1000000 1048576 1e100 inf -Inf NaN";
        let stored = "1.0 0.0 0.5 0.0001 1e-05 100000.0 1e+06 1.048576e+06 1e+100 +Inf -Inf NaN";
        assert_eq!(
            Vec::from_iter(written.split(' ').filter_map(normalized_bound)).join(" "),
            stored
        );
        assert_eq!(normalized_bound("all"), None);
    }
}
