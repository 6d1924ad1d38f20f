//! The paths at which brokers ask each other. Each feature has the handlers of its own.

/// Asks a broker for a page of what it has of a selection.
pub const PATH: &str = "/peer/v1/page";
/// Asks a broker for the hosts that it knows.
pub const HOSTS_PATH: &str = "/peer/v1/hosts";
/// Asks a broker for its vitals.
pub const VITALS_PATH: &str = "/peer/v1/vitals";
/// Asks a broker which configuration it and its hosts run.
pub const VERSIONS_PATH: &str = "/peer/v1/versions";
/// Asks a broker to pass a question on to one of its hosts.
pub const ASK_PATH: &str = "/peer/v1/ask";
/// Asks a broker to attach the Redis that an operator gives to all.
pub const SHARE_PATH: &str = "/peer/v1/share";
/// Asks a broker whether it reads what a store has written to Redis.
pub const READS_PATH: &str = "/peer/v1/reads";
/// Asks a broker to take over the asker's segments.
pub const OFFER_PATH: &str = "/peer/v1/offer";
/// Asks a leaving broker for the list of its segments.
pub const SEGMENTS_PATH: &str = "/peer/v1/segments";
/// Asks a leaving broker for a piece of a segment.
pub const PIECE_PATH: &str = "/peer/v1/piece";
/// Tells a broker that it has all of the asker's segments, and is to answer queries from them.
pub const ADOPT_PATH: &str = "/peer/v1/adopt";
/// Asks which features a broker supports, and whether it sees a leader. It is named after the first feature.
pub const PROBE_PATH: &str = "/peer/v1/alerting-status";
/// Where a broker searches its audit log.
pub const AUDIT_PATH: &str = "/peer/v1/audit";
/// Passes a request on to the broker that does the alerting.
pub const FORWARD_PATH: &str = "/peer/v1/forward";
/// Asks a broker for its part of a log query.
pub const LOG_QUERY_PATH: &str = "/peer/v1/logs/query";
/// The same, for the polls of a tail, which must not wait behind scans.
pub const LOG_TAIL_PATH: &str = "/peer/v1/logs/tail";
/// Like [`PATH`], for a copy that the broker holds. The body begins with that copy's id.
pub const COPY_PAGE_PATH: &str = "/peer/v1/copies/page";
/// The same for [`LOG_QUERY_PATH`].
pub const COPY_PUSH_KEYS_PATH: &str = "/peer/v1/copies/push-keys";
/// Queries the logs in a copy that a broker holds.
pub const COPY_LOG_QUERY_PATH: &str = "/peer/v1/copies/logs";
/// Asks a broker for a sign of life. Its network loop answers, so there is no route.
pub const PING_PATH: &str = "/peer/v1/ping";

/// Lists of hosts, vitals and versions are not waited for as long as samples are.
pub const LIST_TIMEOUT_MS: u64 = 1_000;
