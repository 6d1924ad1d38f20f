//! The answers of the routes that `strobe` calls. The broker writes these types, and the commands read them.

pub use crate::access::audit::record::AuditRecord;
pub use crate::access::audit::search::ListedAuditEntry;
pub use crate::access::audit_service::AuditVerification;
pub use crate::access::routes::account_form::{
    AccountSummary, KeyProperties, UserProperties, UserSource,
};
pub use crate::access::routes::audit::AuditListing;
pub use crate::access::routes::certificates::UserCertificate;
pub use crate::access::routes::keys::{CreatedKey, KeyList, ListedKey};
pub use crate::access::routes::local_sign_in::LocalLink;
pub use crate::access::routes::sessions::{ListedSession, SessionList};
pub use crate::access::routes::sign_in::SetupToken;
pub use crate::access::routes::users::{ChangedUser, ListedUser, UserList};
pub use crate::alerting::routes::acks::{AckCount, UnackCount};
pub use crate::alerting::routes::channel_form::{ExportedChannels, SavedChannel};
pub use crate::alerting::routes::channels::{
    ChannelList, ChannelTestResult, DeliveryLog, ListedChannel, ListedDelivery, ListedRota,
    OnCallList, UnroutedAlert,
};
pub use crate::alerting::routes::default_rules::{
    DefaultRuleList, ListedDefaultRule, ListedThreshold,
};
pub use crate::alerting::routes::history::{AlertHistory, AlertHistoryEntry};
pub use crate::alerting::routes::list::{AlertPage, AlertPageGroup};
pub use crate::alerting::routes::listed_alert::{
    AttentionCounts, AttentionState, FiringAlert, FiringRule,
};
pub use crate::alerting::routes::rule_explanation::{RuleChart, RuleExplanation};
pub use crate::alerting::routes::rule_status::{ListedRuleKind, ListedRuleState};
pub use crate::alerting::routes::rules::{CompiledRule, RuleFileText, SavedRuleFile};
pub use crate::alerting::routes::silences::{ListedSilence, SavedSilence, SilenceList};
pub use crate::cluster::report::{ClusterProgress, ClusterStatus, MemberStatus};
pub use crate::copies::status::CopyStatus;
pub use crate::dashboards::routes::{DashboardList, DashboardSummary, SavedDashboard};
pub use crate::hosts::routes::list::{
    AgentDetails, CheckState, CheckStatus, ListedMachine, TargetDetails,
};
pub use crate::hosts::version_service::HostConfigStatus;
pub use crate::http::account::AccountRole;
pub use crate::logs::routes::compact::{CompactionStatus, CompactionTicket};
pub use crate::logs::routes::delete::LogDeletionReceipt;
pub use crate::logs::routes::statistics::{LogPattern, LogPatternList, LogTopList, LogTopValue};
pub use crate::operations::findings::ListedFinding;
pub use crate::operations::routes::config_types::{
    BrokerRollout, HostRollout, ListedVersion, PublishedVersion, RolloutStatus, RunningSetting,
};
pub use crate::operations::routes::overview::{
    BrokerOverview, ClusterOverview, HostSummary, MemberOverview, SingleBrokerOverview,
    SingleMember,
};
pub use crate::operations::vitals::{DiskUse, RawSampleReach, SavedTimes};
pub use crate::scraping::routes::types::{
    ListedPool, ListedTarget, RelabelStep, TargetList, TargetState,
};
