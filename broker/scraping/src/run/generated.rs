//! The thread that makes scrape jobs and rule files of what Kubernetes has, besides those of `prometheus.yml`.

use crate::ScrapeService;
use crate::kubernetes::monitors::MonitorJobs;
use crate::kubernetes::pod_states::{PodStates, RefusedObject};
use crate::kubernetes::rule_objects::{RuleObjects, RuleSpecReader};
use crate::plan::{JobOrigin, PlannedJob};
use std::sync::Arc;
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::threads::lock;
use strobe_scrape::config::PrometheusConfig;

pub(super) struct JobGenerator {
    service: Arc<ScrapeService>,
    monitors: MonitorJobs,
    rules: RuleObjects,
    pod_states: Option<PlannedJob>,
}

impl JobGenerator {
    pub(super) fn new(service: Arc<ScrapeService>, reader: &'static dyn RuleSpecReader) -> Self {
        let monitors = MonitorJobs::start(&service.kubernetes);
        let rules = RuleObjects::start(&service.kubernetes, reader);
        Self { service, monitors, rules, pod_states: None }
    }

    pub(super) fn turn(&mut self) {
        let Some(config) = self.service.config() else { return };
        if self.pod_states.is_none() {
            self.pod_states = self.service.pod_states.as_ref().and_then(pod_states_job);
        }
        self.monitors.update(&config, monotonic());
        let mut problems = self.monitors.problems();
        let rule_files = self.rules.update(&mut problems);
        if let Some(states) = &self.service.pod_states {
            let mut refused = self.monitors.refused();
            let invalid = rule_files.files.iter().filter(|(_, text)| text.is_none());
            refused.extend(
                invalid.map(|(key, _)| RefusedObject { kind: "PrometheusRule", key: key.clone() }),
            );
            states.set_refused(refused);
        }

        let mut generated = lock(&self.service.generated);
        for problem in problems.iter().filter(|problem| !generated.problems.contains(problem)) {
            log::warn!("{problem}");
        }
        generated.problems = problems;
        generated.jobs = self.pod_states.iter().chain(self.monitors.jobs()).cloned().collect();

        // An unchanged set keeps its allocation, so comparing addresses is enough.
        if generated.rule_files.as_deref() != Some(&rule_files) {
            generated.rule_files = Some(Arc::new(rule_files));
        }
    }
}

/// It inherits nothing from `global`, whose limits are meant for other targets.
fn pod_states_job(states: &PodStates) -> Option<PlannedJob> {
    let text = states.job()?.to_string();
    let defaults = PrometheusConfig::parse("", b"").expect("an empty file is valid");
    let job =
        defaults.read_generated_job(text.as_bytes(), &mut Vec::new()).expect("this job is valid");
    Some(PlannedJob { job: Arc::new(job), origin: JobOrigin::PodStates })
}
