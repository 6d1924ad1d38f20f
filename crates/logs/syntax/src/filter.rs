//! The grammar of LogQL's label filters and of the conditions in pipelines.
//!
//! ```text
//! filter:      conjunction { "or" conjunction }
//! conjunction: operand { ["and" | ","] operand }
//! operand:     "(" filter ")" | predicate
//! ```

/// Supplies the tokens and the predicates, and builds the result.
pub trait FilterParser: Sized {
    type Filter;
    type Error;

    /// Moves past a keyword or a symbol, if it comes next.
    fn accept(&mut self, text: &str) -> bool;

    /// Returns whether a parenthesis or a comparison comes next.
    fn is_at_operand(&self) -> bool;

    /// Reads a [`filter`] and its closing parenthesis, within a limit on the depth.
    fn group(&mut self) -> Result<Self::Filter, Self::Error>;

    fn predicate(&mut self) -> Result<Self::Filter, Self::Error>;

    fn join(
        &self,
        connective: Connective,
        both: [Self::Filter; 2],
    ) -> Result<Self::Filter, Self::Error>;
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Connective {
    And,
    Or,
}

pub fn filter<P: FilterParser>(parser: &mut P) -> Result<P::Filter, P::Error> {
    let mut left = conjunction(parser)?;
    while parser.accept("or") {
        let right = conjunction(parser)?;
        left = parser.join(Connective::Or, [left, right])?;
    }
    Ok(left)
}

pub fn operand<P: FilterParser>(parser: &mut P) -> Result<P::Filter, P::Error> {
    if parser.accept("(") { parser.group() } else { parser.predicate() }
}

fn conjunction<P: FilterParser>(parser: &mut P) -> Result<P::Filter, P::Error> {
    let mut left = operand(parser)?;
    while parser.is_at_operand() || parser.accept("and") || parser.accept(",") {
        let right = operand(parser)?;
        left = parser.join(Connective::And, [left, right])?;
    }
    Ok(left)
}
