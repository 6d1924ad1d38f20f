//! Released functions, each in terms of the one that is to be used instead.

use strobe_wire::frame::RowView;
use strobe_wire::schema::Schema;

use crate::fleet::{PreviousRow, PreviousValues, SummaryPlan, SummaryTotals};

impl SummaryPlan {
    /// Computes the figures of `row`, given the row before it and the nanoseconds between them.
    #[deprecated = "use `summarize`"]
    #[must_use]
    pub fn reduce(
        &self,
        row: RowView<'_>,
        schema: &Schema,
        before: Option<(&PreviousValues, u64)>,
    ) -> (PreviousValues, SummaryTotals) {
        let before = before.map(|(values, elapsed_ns)| PreviousRow { values, elapsed_ns });
        let summary = self.summarize(row, schema, before);
        (summary.values, summary.totals)
    }
}
