//! The answers of the routes that `strobe` calls. The broker writes these types, and the commands read them.

pub use strobe_broker_operations::finding::ListedFinding;

pub use strobe_broker_access::audit::record::AuditRecord;
pub use strobe_broker_access::audit::search::ListedAuditEntry;
pub use strobe_broker_access::audit_service::AuditVerification;
pub use strobe_broker_access::routes::account_form::{
    AccountSummary, KeyProperties, UserProperties, UserSource,
};
pub use strobe_broker_access::routes::audit::AuditListing;
pub use strobe_broker_access::routes::certificates::UserCertificate;
pub use strobe_broker_access::routes::keys::{CreatedKey, KeyList, ListedKey};
pub use strobe_broker_access::routes::local_sign_in::LocalLink;
pub use strobe_broker_access::routes::sessions::{ListedSession, SessionList};
pub use strobe_broker_access::routes::sign_in::SetupToken;
pub use strobe_broker_access::routes::users::{ChangedUser, ListedUser, UserList};
pub use strobe_broker_alerting::routes::acks::{AckCount, UnackCount};
pub use strobe_broker_alerting::routes::channel_form::{ExportedChannels, SavedChannel};
pub use strobe_broker_alerting::routes::channels::{
    ChannelList, ChannelTestResult, DeliveryLog, ListedChannel, ListedDelivery, ListedRota,
    OnCallList, UnroutedAlert,
};
pub use strobe_broker_alerting::routes::default_rules::{
    DefaultRuleList, ListedDefaultRule, ListedThreshold,
};
pub use strobe_broker_alerting::routes::history::{AlertHistory, AlertHistoryEntry};
pub use strobe_broker_alerting::routes::list::{AlertPage, AlertPageGroup};
pub use strobe_broker_alerting::routes::listed_alert::{
    AttentionCounts, AttentionState, FiringAlert, FiringRule,
};
pub use strobe_broker_alerting::routes::rule_explanation::{RuleChart, RuleExplanation};
pub use strobe_broker_alerting::routes::rule_status::{ListedRuleKind, ListedRuleState};
pub use strobe_broker_alerting::routes::rules::{CompiledRule, RuleFileText, SavedRuleFile};
pub use strobe_broker_alerting::routes::silences::{ListedSilence, SavedSilence, SilenceList};
pub use strobe_broker_base::cluster::report::{ClusterProgress, ClusterStatus, MemberStatus};
pub use strobe_broker_base::http::account::AccountRole;
pub use strobe_broker_copies::status::CopyStatus;
pub use strobe_broker_dashboards::routes::{DashboardList, DashboardSummary, SavedDashboard};
pub use strobe_broker_hosts::routes::list::{
    AgentDetails, CheckState, CheckStatus, ListedMachine, TargetDetails,
};
pub use strobe_broker_hosts::version_service::HostConfigStatus;
pub use strobe_broker_logs::routes::compact::{CompactionStatus, CompactionTicket};
pub use strobe_broker_logs::routes::delete::LogDeletionReceipt;
pub use strobe_broker_logs::routes::statistics::{
    LogPattern, LogPatternList, LogTopList, LogTopValue,
};
pub use strobe_broker_operations::routes::config_types::{
    BrokerRollout, HostRollout, ListedVersion, PublishedVersion, RolloutStatus, RunningSetting,
};
pub use strobe_broker_operations::routes::overview::{
    BrokerOverview, ClusterOverview, HostSummary, MemberOverview, SingleBrokerOverview,
    SingleMember,
};
pub use strobe_broker_operations::vitals::{DiskUse, RawSampleReach, SavedTimes};
pub use strobe_broker_scraping::routes::types::{
    ListedPool, ListedTarget, RelabelStep, TargetList, TargetState,
};
