//! Lists the remote-write series that were active when a store was last written, so that limits on series hold
//! across a restart.

use super::head::SeriesSource;
use crate::labels::{full_labels, remote_id};
use crate::{Store, TimeRange};
use std::ops::ControlFlow;
use std::sync::Arc;
use strobe_wire::schema::Labels;

/// A source of remote-write with its recent sections.
struct RecentSource {
    source: Arc<SeriesSource>,
    schemas: Vec<u64>,
    series: usize,
}

/// A section's schema, extent and width.
struct SectionOutline {
    schema: u64,
    span: TimeRange,
    columns: usize,
}

impl Store {
    /// Visits the labels of each remote-write series that is unsealed, or whose section has a sample in the last
    /// `window_ms` before the newest one. A series may come more than once. Large sources come last.
    pub fn visit_active_series(
        &self,
        window_ms: i64,
        now_ms: i64,
        visit: &mut dyn FnMut(&Labels) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let mut sources = self.shared.sources();
        sources.retain(|source| remote_id(&source.read().labels) == source.id);

        // The time for which the store was closed does not count, since nobody could write.
        let newest_ms = sources.iter().map(|source| newest_sample_ms(source)).max();
        let since_ms = newest_ms.unwrap_or(now_ms).min(now_ms).saturating_sub(window_ms);
        let mut recent: Vec<_> = sources.into_iter().map(|it| recent(it, since_ms)).collect();
        recent.sort_by_key(|source| source.series);

        for RecentSource { source, schemas, .. } in recent {
            let source_labels = Arc::clone(&source.read().labels);
            for series in source.read().remote.names() {
                visit(&full_labels(series, &source_labels))?;
            }
            for schema in
                schemas.into_iter().filter_map(|id| self.shared.section_schema(&source, id))
            {
                for series in schema.names() {
                    visit(&full_labels(series, &source_labels))?;
                }
            }
        }
        ControlFlow::Continue(())
    }
}

fn newest_sample_ms(source: &SeriesSource) -> i64 {
    let staged_ms = source.read().remote.newest_ms();
    outlines(source).iter().map(|section| section.span.end_ms).fold(staged_ms, i64::max)
}

fn recent(source: Arc<SeriesSource>, since_ms: i64) -> RecentSource {
    let mut sections = outlines(&source);
    sections.retain(|section| since_ms <= section.span.end_ms);

    let staged = source.read().remote.len();
    let series = staged + sections.iter().map(|section| section.columns).sum::<usize>();
    RecentSource { source, schemas: sections.iter().map(|it| it.schema).collect(), series }
}

fn outlines(source: &SeriesSource) -> Vec<SectionOutline> {
    let state = source.read();
    let active = state.sections.iter().map(|(&schema, section)| SectionOutline {
        schema,
        span: section.span,
        columns: section.schema.width(),
    });
    let idle = state.idle.iter().map(|(&schema, section)| SectionOutline {
        schema,
        span: section.span,
        columns: section.columns as usize,
    });
    active.chain(idle).collect()
}
