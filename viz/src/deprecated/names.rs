//! Released names of types and modules. The module `x` re-exports what stands in `in_x`.
//!
//! Enums and tuple structs are renamed by `use`, which cannot warn: through a type alias, their variants
//! could not be imported, nor their constructors called.

pub(crate) mod in_root {
    #[deprecated = "use `VizConfig`"]
    pub type Config = crate::VizConfig;
    #[deprecated = "use `VizServer`"]
    pub type Viz = crate::VizServer;

    #[deprecated = "use `strobe_viz::http_connection`"]
    pub mod front {
        pub use crate::http_connection::*;
        pub use crate::http_connection::{
            AfterResponse as Next, HttpEvent as Event, HttpMethod as Method,
        };
        #[deprecated = "use `HttpConnection`"]
        pub type Front = HttpConnection;
        #[deprecated = "use `HttpRefusal`"]
        pub type Refusal = HttpRefusal;
        #[deprecated = "use `HttpRequest`"]
        pub type Request = HttpRequest;
    }
}

pub(crate) mod in_backend {
    pub use crate::backend::{
        BrokerBackend as Backend, FeedUpdate as Update, FeedWait as Waited, UpdateFeed as Feed,
    };
    #[deprecated = "use `CallerHandle`"]
    pub type Caller = crate::backend::CallerHandle;
}

pub(crate) mod in_config {
    #[deprecated = "use `VizConfig`"]
    pub type Config = crate::config::VizConfig;
}

pub(crate) mod in_counters {
    #[deprecated = "use `VizCounters`"]
    pub type Counters = crate::counters::VizCounters;
}

pub(crate) mod in_fleet {
    pub use crate::fleet::PreviousValues as Previous;
    #[deprecated = "use `SummaryTotals`"]
    pub type Parts = crate::fleet::SummaryTotals;
    #[deprecated = "use `SummaryPlan`"]
    pub type Plan = crate::fleet::SummaryPlan;
}

pub(crate) mod in_link_run {
    pub use crate::link_run::EnrolmentState as Enrolment;
}

pub(crate) mod in_live {
    pub use crate::live::BufferSpace as Room;
    #[deprecated = "use `HistoryRequest`"]
    pub type Ask = crate::live::HistoryRequest;
    #[deprecated = "use `LiveView`"]
    pub type Live = crate::live::LiveView;
    #[deprecated = "use `OutgoingText`"]
    pub type Outgoing = crate::live::OutgoingText;
}

pub(crate) mod in_relay {
    #[deprecated = "workers hand over whole responses"]
    #[expect(deprecated, reason = "it has no successor")]
    pub type Relay = crate::relay::ResponseRelay;
}

pub(crate) mod in_remote {
    #[deprecated = "use `BrokerCall`"]
    pub type Call = crate::remote::BrokerCall;
    #[deprecated = "use `RemoteBroker`"]
    pub type Remote = crate::remote::RemoteBroker;
}

pub(crate) mod in_web_socket {
    pub use crate::web_socket::WebSocketState as State;
    #[deprecated = "use `BrowserSocket`"]
    pub type Socket = crate::web_socket::BrowserSocket;
}
