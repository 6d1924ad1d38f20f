//! Every public name of a released version. If one is gone, this does not compile.

#![expect(deprecated, unused_imports, reason = "that they can be imported is the test")]

use hugepage_config::host::{
    Pool as _, hugetlb_page_bytes as _, pools as _, transparent_allowed as _,
    transparent_page_bytes as _, transparent_setting as _,
};
use hugepage_config::measure::{Measured as _, measure as _};
use hugepage_config::plan::{Made as _, Plan as _, Step as _, apply as _, plan as _};
use hugepage_config::region::{Got as _, Refusal as _, Region as _, RegionError as _, Want as _};
use hugepage_config::resident::{give_back as _, give_back_heap as _};
use hugepage_config::{Got as _, Refusal as _, Region as _, RegionError as _, Want as _};
use strobe_agent::announce::{SERVICE as _, start as _};
use strobe_agent::clock::{
    boottime_ns as _, moment as _, monotonic_ns as _, until_multiple_ns as _, wall_ns as _,
};
use strobe_agent::config::{Config as _, KEYS as _, Pace as _, help as _};
use strobe_agent::costs::{Cost as _, measure as _, table as _};
use strobe_agent::doctor::{Finding as _, Health as _, Report as _, examine as _};
use strobe_agent::exporter::Exporter as _;
use strobe_agent::exposition::{CONTENT_TYPE as _, Exposition as _, gather as _, sample as _};
use strobe_agent::input::config::{
    Door as _, ExecConfig as _, ExecFormat as _, Inputs as _, ScrapeConfig as _,
};
use strobe_agent::input::outbox::Outbox as _;
use strobe_agent::input::{Inputs as _, Outbox as _};
use strobe_agent::machine::{Fact as _, Machine as _, Part as _};
use strobe_agent::managed::{Act as _, Managed as _, Pulse as _, Pushed as _};
use strobe_agent::recorder::pressure::Watches as _;
use strobe_agent::recorder::throttle::Throttle as _;
use strobe_agent::recorder::{Bell as _, Reason as _, Recorder as _, Shipper as _};
use strobe_agent::ring::{
    Claim as _, Marks as _, Reader as _, Ring as _, RingError as _, Slot as _, Ticket as _,
    Writer as _,
};
use strobe_agent::run::{Agent as _, AgentError as _, Stop as _, reach as _, run as _};
use strobe_agent::sampler::{
    CATALOG as _, Choice as _, Collector as _, PARTS_MAX as _, Sampler as _, Scoring as _,
    SectionRow as _, Tick as _, Trees as _, Uname as _, collector as _, kept_files as _,
};
use strobe_agent::schemas::Table as _;
use strobe_agent::score::{BriefScorer as _, Scorer as _, to_bits as _};
use strobe_agent::sealer::Sealer as _;
use strobe_agent::spool::{
    Mark as _, Numbers as _, Snapshot as _, Spool as _, SpoolConfig as _, SpoolSection as _,
    Spooled as _, no_schema as _,
};
use strobe_agent::state::{State as _, StateError as _, kept_configuration as _};
use strobe_agent::uplink::{Renewed as _, Status as _, Uplink as _, UplinkConfig as _};
use strobe_broker::api::{
    Answer as _, BURSTS as _, Form as _, HISTORY as _, bursts as _, handle as _, history as _,
    moment as _, moment_ms as _, written as _,
};
use strobe_broker::audit::{Audit as _, End as _, Entry as _};
use strobe_broker::backup::{
    BackupError as _, FORMER_SHARED as _, Item as _, Manifest as _, Seat as _, check as _,
    restore as _, restore_alone as _,
};
use strobe_broker::certificates::{
    CertificateCounts as _, Certificates as _, Due as _, Enrolment as _,
};
use strobe_broker::class::{Classes as _, Durability as _, NO_REDIS as _};
use strobe_broker::cluster::findings::{
    CODES as _, Finding as _, Kind as _, of_broker as _, of_cluster as _, stalled as _,
};
use strobe_broker::cluster::{
    ALONE_FILE as _, Alone as _, Answer as _, Asked as _, Canary as _, Desired as _, Known as _,
    Look as _, MAIL_MAX as _, Mail as _, Map as _, ORDERS_MAX as _, Order as _, Owner as _,
    Plane as _, Post as _, Report as _, Text as _, Versions as _, join_hash as _, load_alone as _,
};
use strobe_broker::config::{
    Config as _, Durability as _, Hot as _, KEYS as _, StoreChoice as _, state_dir as _,
};
use strobe_broker::control::{NAME as _, ask as _};
use strobe_broker::host_events::{DEPARTURE as _, HostEvent as _, HostEvents as _};
use strobe_broker::hub::{Hub as _, Subscription as _, Update as _};
use strobe_broker::ingest::{
    Counts as _, HostClock as _, Ingest as _, Proof as _, Refusal as _, SessionId as _,
    Verdict as _, Welcomed as _,
};
use strobe_broker::lookout::{
    Act as _, JOB as _, Job as _, Lookout as _, LookoutConfig as _, LookoutCounts as _,
    Outcome as _,
};
use strobe_broker::managed::{Asking as _, Managed as _, Running as _};
use strobe_broker::net::{
    Ask as _, Net as _, NetCounts as _, Parts as _, PeerCounts as _, Place as _, Seating as _,
    TURNS_MAX as _,
};
use strobe_broker::peers::{
    ADOPT_PATH as _, ASK_PATH as _, HOSTS_PATH as _, LETTERS_MAX as _, Letter as _,
    OFFER_PATH as _, PATH as _, PIECE_PATH as _, Peers as _, READS_PATH as _, Reach as _,
    SEGMENTS_PATH as _, SHARE_PATH as _, VERSIONS_PATH as _, VITALS_PATH as _,
};
use strobe_broker::query::{
    Caller as _, Date as _, Deadline as _, Engine as _, Labels as _, Limits as _, NAME as _,
    Output as _, Pulse as _, QueryError as _, Raw as _, Sample as _, number as _, parse as _,
    selector as _,
};
use strobe_broker::registry::{
    ArchivedBootRecord as _, BootRecord as _, BootRecordResolver as _, Registry as _,
    RegistryError as _, Renamed as _,
};
use strobe_broker::remote_write::{
    BODY_BYTES_MAX as _, ReceivedWrite as _, RefusalReason as _, RemoteWriteError as _,
    TimeBounds as _, WriteTally as _, decode as _, encode as _, keep_in_time as _, receive as _,
};
use strobe_broker::scaling::{Proposal as _, Scaling as _, ScalingConfig as _, tell as _};
use strobe_broker::store::redis::door::{Call as _, watch as _};
use strobe_broker::store::redis::{
    Activity as _, Attached as _, Confirmed as _, Epochs as _, Import as _, Log as _, Mirror as _,
    MirrorCounts as _, Parts as _, Plant as _, RESTORED as _, RESTORING as _, Reading as _,
    RedisConfig as _, RedisError as _, TROUBLES as _, Taken as _, Trouble as _, activity as _,
    in_use as _, reach as _, reclaim as _, restore as _,
};
use strobe_broker::store::{
    CheckReport as _, Depth as _, Elsewhere as _, HiddenSegments as _, HostSample as _,
    IncomingSegment as _, LabelQuestion as _, Limits as _, MatchOp as _, Matcher as _, Next as _,
    Part as _, Recovery as _, RemoteSeries as _, Removal as _, Resolution as _, Rolled as _,
    Said as _, Scratch as _, Seen as _, SegmentId as _, SegmentListing as _, SegmentReport as _,
    SentSegment as _, Store as _, StoreConfig as _, StoreCounts as _, StoreError as _,
    TimeRange as _, Wanted as _, WholeFrom as _, Writer as _, check as _,
};
use strobe_broker::tokens::{Entry as _, TokenError as _, TokenHash as _, Tokens as _};
use strobe_broker::trust::{REVOKED as _, Standing as _, Trust as _};
use strobe_broker::tune::{
    Tuned as _, Tuner as _, classes as _, retune as _, store_config as _, tried as _,
};
use strobe_broker::vitals::{Redis as _, Vitals as _};
use strobe_broker::window::{Admitted as _, Window as _};
use strobe_broker::writer::{
    Batch as _, HOSTS_AT_ONCE as _, Handover as _, Item as _, Order as _, Report as _, Scribe as _,
    Unstored as _, Windows as _,
};
use strobe_broker::{
    Broker as _, BrokerError as _, Config as _, DirError as _, Subscription as _, Update as _,
};
use strobe_cluster::codec::{
    Change as _, CodecError as _, Conf as _, Entry as _, Hard as _, Message as _, Meta as _,
    Single as _, change as _, conf as _, conf_bytes as _, entry as _, entry_bytes as _, hard as _,
    hard_bytes as _,
};
use strobe_cluster::kinds::audit::{Change as _, Head as _, head as _};
use strobe_cluster::kinds::hosts::{Change as _, Host as _, host as _, hosts as _};
use strobe_cluster::kinds::members::{
    Change as _, Member as _, Stage as _, first_state as _, is_member as _, member as _,
    members as _,
};
use strobe_cluster::kinds::revocations::{
    Change as _, Revocation as _, mark as _, revocations as _,
};
use strobe_cluster::kinds::rollouts::Change as _;
use strobe_cluster::kinds::shards::{
    Change as _, Owned as _, owned as _, owned_by as _, owners as _,
};
use strobe_cluster::kinds::targets::{
    Change as _, OPERATOR as _, Target as _, mark as _, target as _, targets as _,
};
use strobe_cluster::kinds::tokens::{Change as _, Token as _, token as _};
use strobe_cluster::kinds::versions::{
    Change as _, Stage as _, Version as _, history as _, in_force as _, last as _, mark as _,
    on_trial as _, version as _,
};
use strobe_cluster::kinds::{Command as _, placement as _};
use strobe_cluster::{
    CommandId as _, Config as _, Event as _, Identity as _, ImageError as _, Node as _,
    NodeError as _, Outcome as _, Output as _, Pace as _, Plant as _, Refusal as _, Role as _,
    State as _, Status as _, Store as _, StoreError as _, Ticket as _, UnknownKind as _,
};
use strobe_discovery::check::{
    Check as _, CheckError as _, JOBS_MAX as _, Rounds as _, Standing as _, Turn as _,
};
use strobe_discovery::dns::{
    Announced as _, DnsError as _, Gathered as _, Service as _, ask_srv as _, read_srv as _,
};
use strobe_discovery::mdns::{Announcer as _, MdnsError as _, PORT as _, Place as _, browse as _};
use strobe_discovery::probe::{Probe as _, run as _};
use strobe_discovery::range::{Range as _, RangeError as _};
use strobe_discovery::resolver::{ResolveError as _, Resolver as _};
use strobe_discovery::scan::{Plan as _, PlanError as _, Scanned as _, scan as _};
use strobe_discovery::webhook::{Url as _, post as _};
use strobe_discovery::{Found as _, NAME_BYTES_MAX as _, is_name as _};
use strobe_formats::escaped_name::decode_name as _;
use strobe_formats::go_regex::translate as _;
use strobe_formats::remote_write::{
    METRIC_NAME as _, MalformedProtobuf as _, RefusalReason as _, TimeBounds as _,
    UnsupportedMedia as _, WriteBodyError as _, WriteTally as _, WrittenLabel as _,
    WrittenSample as _, WrittenSeries as _, check_media_type as _, decompress as _,
    encode_body as _, read_series as _,
};
use strobe_journal::disk::{
    Call as _, Fate as _, Output as _, free_bytes as _, is_watched as _, remove as _, rename as _,
    sync_dir as _, watch as _, watch_commits as _,
};
use strobe_journal::{
    Anew as _, Bounds as _, Commit as _, Damage as _, Journal as _, JournalError as _, Plant as _,
    Position as _, RECORD_BYTES_MAX as _, Then as _, first as _, free_bytes as _,
    read_between as _, try_uring as _,
};
use strobe_perf::agents::{Comparison as _, compare as _};
use strobe_perf::broker::{
    Broker as _, BrokerError as _, Stored as _, WINDOW_MS as _, bytes_of as _, sealed as _,
};
use strobe_perf::churn::{Wanted as _, measure as _};
use strobe_perf::families::{Wanted as _, measure as _};
use strobe_perf::floor::{files_of as _, read_for_ever as _};
use strobe_perf::gaps::{GAPS_MAX as _, Gaps as _};
use strobe_perf::http::{Answer as _, Ask as _, Http as _};
use strobe_perf::load::{Agent as _, Plan as _, Tally as _, UNACKED_MAX as _};
use strobe_perf::peers::{Kind as _, Peer as _, free_port as _};
use strobe_perf::process::{
    Watch as _, anonymous_kib as _, cpu_ns as _, pss_kib as _, rss_peak_kib as _, switches as _,
    threads as _,
};
use strobe_perf::report::{Table as _, median as _, write as _};
use strobe_perf::rows::{Model as _, Shape as _, Values as _, message as _};
use strobe_perf::run::{
    Host as _, Load as _, Outcome as _, Past as _, RunError as _, hosts as _, load as _,
    load_with as _, now as _, replay as _, sleep_until as _, wall_ms as _, wall_us as _,
};
use strobe_perf::suite::bytes::{Wanted as _, measure as _};
use strobe_perf::suite::cluster::proposals::{Wanted as _, measure as _};
use strobe_perf::suite::cluster::{Harm as _, Wanted as _, measure as _};
use strobe_perf::suite::live::{Wanted as _, measure as _};
use strobe_perf::suite::load::{BEFORE_SEAL as _, Seal as _, Wanted as _, measure as _};
use strobe_perf::suite::peers::{Fed as _, feed as _};
use strobe_perf::suite::queries::fleet::{Fleet as _, Span as _, instance as _};
use strobe_perf::suite::queries::{By as _, Wanted as _, measure as _};
use strobe_perf::suite::summary::write as _;
use strobe_perf::suite::{Bench as _, Found as _, machine as _, version_of as _};
use strobe_sim::linear::{Fault as _, Operation as _, What as _, check as _};
use strobe_sim::{
    Keys as _, Plan as _, Plant as _, Shared as _, TROUBLES as _, Tally as _, Trace as _,
    Trouble as _, What as _, cut as _, keys as _, kills as _, run as _, shrink as _,
};
use strobe_viz::assets::{Asset as _, cache_control as _, content_type as _, find as _};
use strobe_viz::backend::{
    Backend as _, Caller as _, Feed as _, Update as _, Waited as _, unavailable as _,
};
use strobe_viz::config::{Config as _, ConfigError as _, KEYS as _, TlsFiles as _};
use strobe_viz::counters::Counters as _;
use strobe_viz::fleet::{Parts as _, Plan as _, Previous as _};
use strobe_viz::front::{
    Event as _, Front as _, FrontLimits as _, HEADERS_MAX as _, HostPolicy as _, Method as _,
    Next as _, OWN_PAGE as _, Refusal as _, Request as _,
};
use strobe_viz::link_run::{
    BrokerLink as _, BrokerLinkError as _, Enrolment as _, LinkSettings as _,
};
use strobe_viz::live::{
    Ask as _, Live as _, LiveCounts as _, LiveLimits as _, Outgoing as _, REQUEST_BYTES_MAX as _,
    Room as _, WatcherId as _,
};
use strobe_viz::relay::{
    Relay as _, RelayError as _, refusal_bytes as _, request_bytes as _, upgrade_bytes as _,
};
use strobe_viz::remote::{
    CALLS_MAX as _, Call as _, Remote as _, RemoteEnd as _, UPDATES_MAX as _, pair as _,
};
use strobe_viz::web_socket::{Socket as _, State as _, text_frame as _};
use strobe_viz::{Config as _, Viz as _, VizError as _};
use strobe_wire::back_off::BackOff as _;
use strobe_wire::burst::{
    BURST_BYTES_MAX as _, BURST_COLUMNS_MAX as _, Full as _, Packer as _, unpack as _,
};
use strobe_wire::enrol::{ENROL_TIMEOUT as _, Enrol as _, EnrolError as _};
use strobe_wire::fleet::{
    AGENT as _, BROKER as _, DURABILITY as _, Document as _, FleetError as _, Form as _,
    Scope as _, Section as _, Setting as _, TEXT_BYTES_MAX as _,
};
use strobe_wire::foreign::{line as _, lines as _};
use strobe_wire::frame::{
    ArchivedBurst as _, ArchivedEvent as _, ArchivedLoss as _, ArchivedRow as _, Burst as _,
    BurstResolver as _, BurstView as _, Event as _, EventResolver as _, Frame as _,
    FrameError as _, FrameKind as _, Header as _, Loss as _, LossResolver as _, Payload as _,
    Row as _, RowResolver as _, RowView as _, at_wall as _, open as _, seal_burst as _,
    seal_event as _, seal_loss as _, seal_row as _,
};
use strobe_wire::health::Health as _;
use strobe_wire::ids::{
    BootId as _, HostId as _, IdError as _, Millis as _, SchemaId as _, Seq as _,
};
use strobe_wire::limits::{
    API_ANSWER_BYTES_MAX as _, FRAME_BYTES_MAX as _, FRAME_HEADER_BYTES as _,
    LABEL_NAME_BYTES_MAX as _, LABEL_VALUE_BYTES_MAX as _, LABELS_MAX as _, MESSAGE_BYTES_MAX as _,
    SECTION_COLUMNS_MAX as _, SHARDS as _, TIME_AHEAD_MAX_MS as _, TIME_BEHIND_MAX_MS as _,
    VIRTUAL_NODES as _,
};
use strobe_wire::link::{
    Accept as _, Alpn as _, ConnId as _, Counters as _, Datagram as _, Dial as _, Distrust as _,
    Event as _, HANDSHAKES_BEFORE_RETRY as _, IDLE_TIMEOUT as _, KEEP_ALIVE as _, Late as _,
    Link as _, LinkConfig as _, LinkError as _, Offload as _, Progress as _, RECV_BYTES as _,
    Received as _, Side as _, Socket as _, SocketConfig as _, StreamError as _, Traffic as _,
    Transmit as _, Why as _,
};
use strobe_wire::lookup::{AddressTurns as _, addresses as _};
use strobe_wire::message::{
    AGENT_STOPS as _, ALPN_AGENT as _, ALPN_AGENT_FIRST as _, ALPN_AGENT_SECOND as _,
    ALPN_ENROL as _, ALPN_PEER as _, ALPN_VIZ as _, ANSWER_BYTES_MAX as _, ApiRequest as _,
    ApiRequestResolver as _, ApiResponse as _, ApiResponseResolver as _, ArchivedApiRequest as _,
    ArchivedApiResponse as _, ArchivedHello as _, ArchivedHostInfo as _, ArchivedMessage as _,
    ArchivedQuestion as _, Hello as _, HelloResolver as _, HostInfo as _, HostInfoResolver as _,
    Incoming as _, Message as _, MessageError as _, MessageResolver as _, Question as _,
    QuestionResolver as _, Reader as _, digest as _, encode as _, frame_prefix as _,
    is_previous as _,
};
use strobe_wire::pki::{
    Authority as _, Identity as _, PkiError as _, Role as _, Subject as _, Token as _,
    expires_s as _, fingerprint as _, request as _, write_private as _,
};
use strobe_wire::program::{
    complain as _, help as _, log_to_stderr as _, say as _, settings as _, spawn as _,
};
use strobe_wire::schema::{
    ArchivedColumn as _, ArchivedKind as _, ArchivedLabels as _, ArchivedSchema as _, Column as _,
    ColumnResolver as _, Kind as _, KindResolver as _, Labels as _, LabelsResolver as _,
    STALE as _, Schema as _, SchemaError as _, SchemaResolver as _, is_label_name as _,
    is_metric_name as _,
};
use strobe_wire::score::{
    COLUMNS_MAX as _, HOT as _, NAME as _, ODD as _, Scores as _, is_hot as _, thousandths as _,
};
use strobe_wire::secret_url::{SecretUrl as _, without_secrets as _};
use strobe_wire::settings::{
    Key as _, Settings as _, SettingsError as _, Source as _, boolean as _, duration_ms as _,
    duration_within as _, labels as _, nearest as _, pairs as _, size_bytes as _, size_within as _,
};
use strobe_wire::shard::{BrokerId as _, Owners as _, Ring as _, Shard as _, capacity as _};
use strobe_wire::text_file::{decode as _, read as _};
use strobe_wire::utc::moment as _;
