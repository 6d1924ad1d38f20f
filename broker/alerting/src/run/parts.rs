//! The parts of the broker that both alerting threads work with.

use crate::AlertingServices;
use crate::alert_service::AlertService;
use crate::delivery_service::DeliveryService;
use crate::document_service::DocumentService;
use crate::peer_service::AlertPeerService;
use crate::rule_service::RuleService;
use crate::view::PlaneView;
use std::sync::Arc;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::threads::StopFlag;

pub(super) struct AlertingParts {
    pub(crate) alerts: Arc<AlertService>,
    pub(crate) documents: Arc<DocumentService>,
    pub(super) delivery: Arc<DeliveryService>,
    pub(crate) rules: Arc<RuleService>,
    pub(crate) peers: Arc<AlertPeerService>,
    pub(crate) plane: Arc<PlaneHandle>,
    pub(crate) stopping: StopFlag,
}

impl AlertingParts {
    pub(crate) fn of(parts: &BrokerParts, services: &AlertingServices) -> Self {
        Self {
            alerts: Arc::clone(&services.alerts),
            documents: Arc::clone(&services.documents),
            delivery: Arc::clone(&services.delivery),
            rules: Arc::clone(&services.rules),
            peers: Arc::clone(&services.alert_peers),
            plane: Arc::clone(&parts.plane),
            stopping: parts.threads.stop_flag(),
        }
    }

    pub(super) fn refresh_view(&self, view: &mut PlaneView) {
        // A control plane that has failed knows no leader. The rest stays as it was last seen.
        match self.peers.view() {
            Ok(current) => *view = current,
            Err(_) => view.leader = None,
        }
    }
}
