//! Finds the parts of an annotation that the author of a rule has written, and that may therefore be markup.
//!
//! An alert carries only the expanded text, so the rule's template is expanded again for the alert's series and
//! value. Nothing is stored, and a posted alert has no way to claim an author: only a rule's alert has an origin.

use crate::alert::ReportedAlert;
use crate::notification::Notification;
use crate::rule_file::RuleDefinition;
use crate::rule_state::RuleSettings;
use crate::rule_template::{MarkedText, TemplateContext, TextPiece};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use strobe_promql::SeriesLabels;

/// The rules behind the alerts of a notification. The default knows none, so all annotations are escaped.
#[derive(Clone, Debug, Default)]
pub struct AnnotationAuthors {
    rules: BTreeMap<String, Arc<RuleDefinition>>,
    settings: RuleSettings,
    is_built_in: bool,
}

impl AnnotationAuthors {
    /// Takes those of the rules in force that have raised an alert of `notification`.
    #[must_use]
    #[expect(single_use_lifetimes, reason = "`impl Trait` cannot elide it")]
    pub fn of_rules<'a>(
        notification: &Notification,
        rules: impl IntoIterator<Item = &'a Arc<RuleDefinition>>,
        settings: &RuleSettings,
    ) -> Self {
        let origins = notification.alerts.iter().filter_map(|alert| alert.origin.as_ref());
        let ids: BTreeSet<_> = origins.map(|origin| &origin.rule_id).collect();
        let rules = rules.into_iter().filter(|rule| ids.contains(&rule.id));
        Self {
            rules: rules.map(|rule| (rule.id.clone(), Arc::clone(rule))).collect(),
            settings: settings.clone(),
            is_built_in: false,
        }
    }

    /// For a notification whose annotations are all Strobe's own text.
    #[must_use]
    pub fn built_in() -> Self {
        Self { is_built_in: true, ..Self::default() }
    }

    /// Returns an annotation with its authored parts.
    pub(super) fn mark(&self, alert: &ReportedAlert, name: &str) -> MarkedText {
        let text = alert.annotations.value(name);
        let whole = TextPiece { text, is_authored: self.is_built_in };
        self.mark_by_rule(alert, name).unwrap_or_else(|| [whole].into_iter().collect())
    }

    /// Returns an annotation that all `alerts` have. It has authored parts only if they agree in those too.
    pub(super) fn mark_shared(
        &self,
        alerts: &[&ReportedAlert],
        name_of: impl Fn(&ReportedAlert) -> String,
    ) -> MarkedText {
        let mut marked = alerts.iter().map(|alert| self.mark(alert, &name_of(alert)));
        let first = marked.next().unwrap_or_default();
        let is_shared = !first.has_authored() || marked.all(|other| other == first);
        if is_shared { first } else { first.into_string().into() }
    }

    fn mark_by_rule(&self, alert: &ReportedAlert, name: &str) -> Option<MarkedText> {
        let origin = alert.origin.as_ref()?;
        let template = self.rules.get(&origin.rule_id)?.annotation_templates.get(name)?;
        let text = alert.annotations.value(name);

        // A query would give another result by now.
        let mut query = |_: &str| Err(strobe_go_template::RenderError::Invalid(""));
        let RuleSettings { external_url, external_labels, .. } = &self.settings;
        let mut context = TemplateContext::new(external_url, external_labels, 0, &mut query);
        let series = SeriesLabels::from_pairs(origin.series.0.clone());
        context.select_series(&series, origin.value.parse().unwrap_or(f64::NAN));

        let expanded = Some(context.expand_marked(template)).filter(|it| it.as_str() == text);
        expanded.or_else(|| template.mark_unconditional_text(text))
    }
}
