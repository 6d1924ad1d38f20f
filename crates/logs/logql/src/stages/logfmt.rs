//! `logfmt`: pairs such as `a=1 b="two words" flag`.

use super::json::ParserBuffers;
use super::labels::{LineLabels, push_sanitized};
use crate::syntax::ast::LogfmtExpr;
use strobe_log_syntax::json::unescape;
use strobe_log_syntax::logfmt::{LogfmtPair, take_queried_pair, take_while};

pub(super) fn extract(
    stage: &LogfmtExpr,
    line: &[u8],
    labels: &mut LineLabels<'_>,
    buffers: &mut ParserBuffers,
) {
    // A label that is asked for exists even if its key does not.
    for extraction in &stage.extractions {
        labels.extract(&extraction.label, b"");
    }

    let mut rest = line;
    loop {
        take_while(&mut rest, |byte| byte <= b' ');
        if rest.is_empty() {
            return;
        }
        match take_queried_pair(&mut rest, stage.is_strict) {
            Ok(pair) => extract_pair(stage, &pair, labels, buffers),
            Err(why) if stage.is_strict => {
                let position = line.len() - rest.len() + 1;
                let details = format_args!("logfmt syntax error at pos {position} : {why}");
                return labels.fail("LogfmtParserErr", details);
            }
            Err(_) => _ = take_while(&mut rest, |byte| byte > b' '),
        }
    }
}

fn extract_pair(
    stage: &LogfmtExpr,
    pair: &LogfmtPair<'_>,
    labels: &mut LineLabels<'_>,
    buffers: &mut ParserBuffers,
) {
    let ParserBuffers { name, unescaped } = buffers;
    name.clear();
    push_sanitized(name, pair.key);
    let value = pair.value.unwrap_or_default();
    let value = if pair.is_quoted { unescape(value, unescaped) } else { value };

    if stage.extractions.is_empty() && !name.is_empty() && (stage.keeps_empty || !value.is_empty())
    {
        labels.extract(name, value);
    }
    for extraction in &stage.extractions {
        if extraction.expression.as_bytes() == pair.key || extraction.expression == *name {
            labels.extract(&extraction.label, value);
        }
    }
}
