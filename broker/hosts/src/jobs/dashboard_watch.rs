//! Records the times in which a job could not report although there was a leader: its dashboard or broker was down.
//!
//! Every broker watches its own dashboards, by their subscriptions to the live feed. The leader speaks for members that
//! are down. Both compare with the agreed state, so a restart or a failed proposal leaves no outage open.

use super::service::JobService;
use super::verdict::DASHBOARD_OUTAGE_MS_MAX;
use strobe_broker_base::http::error::ServiceError;
use strobe_cluster::kinds::job_runs::{self, DashboardOutage, JobChange};
use strobe_cluster::kinds::members::{self, MemberStage};

#[derive(Debug, Default)]
pub(crate) struct DashboardWatch {
    count: usize,
    subscribed_ms: Option<i64>,
    /// What has been seen, and is not in the agreed state yet.
    unrecorded: Option<DashboardOutage>,
}

impl DashboardWatch {
    /// Call it every few seconds, at every broker.
    pub(crate) fn turn(&mut self, service: &JobService, is_leader: bool, wall_ms: i64) {
        let feed = &service.live_feed;
        self.observe(feed.dashboard_count(), feed.dashboard_subscribed_ms(), wall_ms);

        // The next turn tries again, and a time without a leader is an outage of its own.
        if let Err(why) = self.record(service, is_leader, wall_ms) {
            log::debug!("cannot record the outage of a dashboard: {why}");
        }
    }

    fn observe(&mut self, count: usize, subscribed_ms: Option<i64>, wall_ms: i64) {
        // A new one may have restarted faster than its loss could be noticed.
        if let Some(at_ms) = subscribed_ms.filter(|_| subscribed_ms != self.subscribed_ms) {
            self.unrecorded.get_or_insert_with(|| DashboardOutage {
                start_ms: at_ms,
                end_ms: Some(at_ms),
                ..DashboardOutage::default()
            });
        }

        // The connection of a killed dashboard may time out only after its successor has come.
        let is_replaced = subscribed_ms.is_some_and(|at_ms| wall_ms - at_ms < REPLACEMENT_MS);
        if count < self.count && !is_replaced {
            self.unrecorded = Some(DashboardOutage {
                start_ms: wall_ms,
                dashboards: self.count as u64,
                ..DashboardOutage::default()
            });
        }
        (self.count, self.subscribed_ms) = (count, subscribed_ms);
    }

    fn record(
        &mut self,
        service: &JobService,
        is_leader: bool,
        wall_ms: i64,
    ) -> Result<(), ServiceError> {
        let times = service.plane.read(job_runs::listening_times)?;
        let has_jobs = times.until_ms != 0;
        if !has_jobs {
            self.unrecorded = None;
            return Ok(());
        }
        let open_outage = |broker| {
            times
                .dashboard_outages
                .iter()
                .find(|outage| outage.broker == broker && outage.end_ms.is_none())
        };
        let propose = |outage| service.propose(JobChange::Dashboard(outage));

        let me = service.own_id()?;
        let mut down = service.plane.read(members::members)?;
        down.retain(|member| member.down && member.stage() != MemberStage::Left);
        for member in down.iter().filter(|member| is_leader && open_outage(member.id).is_none()) {
            propose(DashboardOutage {
                broker: member.id,
                start_ms: wall_ms,
                ..DashboardOutage::default()
            })?;
        }
        if down.iter().any(|member| member.id == me) {
            return Ok(());
        }

        // One that is gone for good must not hide the loss of the next.
        let is_over = |open: &DashboardOutage| {
            self.count as u64 >= open.dashboards
                || wall_ms - open.start_ms > DASHBOARD_OUTAGE_MS_MAX
        };
        match (open_outage(me), self.unrecorded) {
            (Some(open), _) if is_over(open) => {
                propose(DashboardOutage { end_ms: Some(wall_ms), ..*open })?;
            }
            // A second loss is an outage of its own, since jobs may have reported to that dashboard meanwhile.
            (Some(open), Some(lost)) if lost.end_ms.is_none() => {
                propose(DashboardOutage { end_ms: Some(lost.start_ms), ..*open })?;
                propose(DashboardOutage {
                    broker: me,
                    dashboards: lost.dashboards.max(open.dashboards),
                    ..lost
                })?;
            }
            (None, Some(outage)) => propose(DashboardOutage { broker: me, ..outage })?,
            _ => {}
        }
        self.unrecorded = None;
        Ok(())
    }
}

/// Twice the time after which a silent connection is closed.
const REPLACEMENT_MS: i64 = 30_000;
