//! Translates LogQL's operators into those of PromQL, which mean the same.

use crate::syntax::ast::{BinaryExpr, BinaryOperator, Comparison, Grouping, VectorFunction};
use promql_parser::label::Labels;
use promql_parser::parser::token::{self, TokenType};
use promql_parser::parser::{BinModifier, LabelModifier, VectorMatchCardinality};

/// Returns `None` for `sort` and `sort_desc`, which are functions in PromQL.
pub(super) fn aggregation_token(function: VectorFunction) -> Option<TokenType> {
    Some(TokenType::new(match function {
        VectorFunction::Sum => token::T_SUM,
        VectorFunction::Avg => token::T_AVG,
        VectorFunction::Min => token::T_MIN,
        VectorFunction::Max => token::T_MAX,
        VectorFunction::Stddev => token::T_STDDEV,
        VectorFunction::Stdvar => token::T_STDVAR,
        VectorFunction::Count => token::T_COUNT,
        VectorFunction::TopK | VectorFunction::ApproxTopK => token::T_TOPK,
        VectorFunction::BottomK => token::T_BOTTOMK,
        VectorFunction::Sort | VectorFunction::SortDesc => return None,
    }))
}

pub(super) fn binary_token(operator: BinaryOperator) -> TokenType {
    TokenType::new(match operator {
        BinaryOperator::Or => token::T_LOR,
        BinaryOperator::And => token::T_LAND,
        BinaryOperator::Unless => token::T_LUNLESS,
        BinaryOperator::Compare(Comparison::Equal) => token::T_EQLC,
        BinaryOperator::Compare(Comparison::NotEqual) => token::T_NEQ,
        BinaryOperator::Compare(Comparison::Greater) => token::T_GTR,
        BinaryOperator::Compare(Comparison::GreaterOrEqual) => token::T_GTE,
        BinaryOperator::Compare(Comparison::Less) => token::T_LSS,
        BinaryOperator::Compare(Comparison::LessOrEqual) => token::T_LTE,
        BinaryOperator::Add => token::T_ADD,
        BinaryOperator::Subtract => token::T_SUB,
        BinaryOperator::Multiply => token::T_MUL,
        BinaryOperator::Divide => token::T_DIV,
        BinaryOperator::Modulo => token::T_MOD,
        BinaryOperator::Power => token::T_POW,
    })
}

pub(super) fn grouping_modifier(grouping: &Grouping) -> LabelModifier {
    let names = labels(&grouping.labels);
    if grouping.is_without { LabelModifier::Exclude(names) } else { LabelModifier::Include(names) }
}

pub(super) fn binary_modifier(binary: &BinaryExpr) -> BinModifier {
    let matching = binary.matching.as_ref().map(|matching| {
        let names = labels(&matching.labels);
        if matching.is_on { LabelModifier::Include(names) } else { LabelModifier::Exclude(names) }
    });
    let card = match binary.matching.as_ref().and_then(|matching| matching.group.as_ref()) {
        Some(group) if group.is_left => VectorMatchCardinality::ManyToOne(labels(&group.labels)),
        Some(group) => VectorMatchCardinality::OneToMany(labels(&group.labels)),
        None => VectorMatchCardinality::OneToOne,
    };
    BinModifier { card, matching, return_bool: binary.returns_bool, ..BinModifier::default() }
}

fn labels(names: &[String]) -> Labels {
    Labels { labels: names.to_vec() }
}
