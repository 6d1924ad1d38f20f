//! What an entry in the table of routes consists of.

use super::body::BodyShape;
use super::form::FormParams;
use super::param::{ParamSource, RouteParam};
use super::requester::{Requester, RequesterRole};
use schemars::JsonSchema;
use strobe_wire::message::ApiRequest;

/// One route of the API, with a handler of type `H`. [`route`](super::handler::route) makes one.
pub struct RouteEntry<H> {
    pub methods: RouteMethods,
    /// It may contain one `{placeholder}`.
    pub path: &'static str,
    pub access: RouteAccess,
    pub scope: RouteScope,
    pub audit: RouteAudit,
    pub summary: &'static str,
    pub handler: H,
    pub params: Vec<RouteParam>,
    pub param_source: ParamSource,
    /// A request body that is not a form.
    pub body: Option<BodyShape>,
    /// The bodies that a successful response may have.
    pub responses: Vec<BodyShape>,
    pub is_at_alerting_broker: bool,
    pub is_alerting_change: bool,
    pub is_rate_limited: bool,
    pub renews_session: bool,
}

/// The methods that a route accepts. Any other is answered with 405.
#[derive(Clone, Copy, Debug)]
pub enum RouteMethods {
    Get,
    Post,
    GetOrPost,
    Put,
    Delete,
    /// Documented as GET, but released without a check of the method, so any is accepted. Not for new routes.
    LaxGet,
    /// The same, documented as POST. Over HTTP, only that is accepted.
    LaxPost,
}

/// The right that a route needs. The owner has all but the last, and an open listener gives anybody the first four.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RouteAccess {
    /// None: the route shows nothing of the fleet, or takes a token or password of its own.
    Anybody,
    /// Viewers, operators and administrators. The route must change nothing, since its answer may be withheld.
    Read,
    /// Writers, operators and administrators.
    Ingest,
    /// Operators and administrators.
    Alerting,
    /// The same, but they have to sign in at an open listener too.
    Operate,
    /// Whoever is signed in, for their own account.
    Person,
    Administer,
    /// Only the owner of the state directory, at the operator's socket.
    Owner,
    /// Only another broker of the cluster.
    Peer,
}

/// How a route treats a requester whose rights are limited to some labels.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RouteScope {
    /// The handler shows and changes only what is within the scope.
    Filtered,
    /// The route has nothing to do with hosts, series or alerts.
    Unaffected,
    /// Such a requester gets a 403.
    Refused,
}

/// What the audit log is told of a route's calls.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RouteAudit {
    Never,
    /// Every call, refused or not, with the first line of its answer.
    Always,
    /// Every call, but without the answer of a successful one, which may be a secret.
    WithoutAnswer,
    /// The event that the handler describes, if any. If that cannot be written, the answer is withheld, and a 503
    /// that begins with `if_unwritten` is sent instead.
    Described {
        if_unwritten: &'static str,
    },
}

impl<H> RouteEntry<H> {
    /// Makes an entry that has no parameters and is not audited.
    pub fn new(
        methods: RouteMethods,
        path: &'static str,
        access: RouteAccess,
        scope: RouteScope,
        handler: H,
    ) -> Self {
        Self {
            methods,
            path,
            access,
            scope,
            audit: RouteAudit::Never,
            summary: "",
            handler,
            params: Vec::new(),
            param_source: ParamSource::Nowhere,
            body: None,
            responses: Vec::new(),
            is_at_alerting_broker: false,
            is_alerting_change: false,
            is_rate_limited: true,
            renews_session: true,
        }
    }

    /// Returns the same route with another handler.
    pub fn map_handler<T>(self, map: impl FnOnce(H) -> T) -> RouteEntry<T> {
        RouteEntry {
            handler: map(self.handler),
            methods: self.methods,
            path: self.path,
            access: self.access,
            scope: self.scope,
            audit: self.audit,
            summary: self.summary,
            params: self.params,
            param_source: self.param_source,
            body: self.body,
            responses: self.responses,
            is_at_alerting_broker: self.is_at_alerting_broker,
            is_alerting_change: self.is_alerting_change,
            is_rate_limited: self.is_rate_limited,
            renews_session: self.renews_session,
        }
    }

    /// Sets the one line that the documentation has about the route.
    pub fn summary(self, summary: &'static str) -> Self {
        Self { summary, ..self }
    }

    /// Sets whether and how calls are audited.
    pub fn audit(self, audit: RouteAudit) -> Self {
        Self { audit, ..self }
    }

    /// Takes parameters from the query string and from the body of a POST. Malformed ones are answered with 400.
    pub fn form(self, params: &[RouteParam]) -> Self {
        Self { params: params.to_vec(), param_source: ParamSource::Form, ..self }
    }

    /// Takes parameters from the query string alone.
    pub fn query_string(self, params: &[RouteParam]) -> Self {
        Self { params: params.to_vec(), param_source: ParamSource::QueryString, ..self }
    }

    /// Documents parameters that the handler takes from the raw query string itself.
    pub fn undecoded_params(self, params: &[RouteParam]) -> Self {
        Self { params: params.to_vec(), ..self }
    }

    /// Documents a body that the handler reads itself.
    pub fn body(self, media_type: &'static str) -> Self {
        Self { body: Some(BodyShape::opaque(media_type)), ..self }
    }

    /// Documents JSON that the handler decodes itself.
    pub fn takes_json<T: JsonSchema>(self) -> Self {
        Self { body: Some(BodyShape::json::<T>()), ..self }
    }

    /// Documents JSON that the handler may put into a response of its own making.
    pub fn returns_json<T: JsonSchema>(mut self) -> Self {
        self.responses.push(BodyShape::json::<T>());
        self
    }

    /// Documents another media type that the handler may respond with.
    pub fn returns(mut self, media_type: &'static str) -> Self {
        self.responses.push(BodyShape::opaque(media_type));
        self
    }

    /// Refuses the route over HTTP if `broker.alerts.http_changes` is false.
    pub fn changes_alerting(self) -> Self {
        // A page of any site can make a browser send a GET.
        assert!(
            matches!(self.methods, RouteMethods::Post | RouteMethods::Put | RouteMethods::Delete),
            "no change by GET"
        );
        Self { is_alerting_change: true, ..self }
    }

    /// Exempts a route from the limits of rate: it costs no more than a refusal, or has limits of its own.
    pub fn without_rate_limit(self) -> Self {
        Self { is_rate_limited: false, ..self }
    }

    /// For a route whose answer never reaches the browser.
    pub fn without_renewal(self) -> Self {
        Self { renews_session: false, ..self }
    }

    /// Returns the part of `path` that stands for this route's placeholder, if it has one and the rest matches.
    pub fn path_param<'a>(&self, path: &'a str) -> Option<&'a str> {
        let (prefix, rest) = self.path.split_once('{')?;
        let (_, suffix) = rest.split_once('}')?;
        path.strip_prefix(prefix)?.strip_suffix(suffix)
    }

    /// Decodes a request's parameters from where this route takes them.
    pub fn decode_params(&self, request: &ApiRequest) -> Result<FormParams, String> {
        match self.param_source {
            ParamSource::Nowhere => Ok(FormParams::default()),
            ParamSource::QueryString => FormParams::of_query_string(request),
            ParamSource::Form => FormParams::of(request),
        }
    }
}

impl RouteMethods {
    /// Returns whether a requester with this role may use `method`.
    pub fn accept(self, method: &str, role: RequesterRole) -> bool {
        // A link on any site makes a browser send a GET with its cookie, so over HTTP a change takes a POST.
        let is_local = matches!(role, RequesterRole::Owner | RequesterRole::Peer);
        let is_lax = match self {
            Self::LaxPost => is_local,
            // A 200 would say that something was replaced or deleted.
            Self::LaxGet => is_local || !matches!(method, "PUT" | "DELETE"),
            _ => false,
        };
        is_lax || self.documented().contains(&method)
    }

    /// Returns the methods that the API's description lists.
    pub fn documented(self) -> &'static [&'static str] {
        match self {
            Self::Get | Self::LaxGet => &["GET"],
            Self::Post | Self::LaxPost => &["POST"],
            Self::GetOrPost => &["GET", "POST"],
            Self::Put => &["PUT"],
            Self::Delete => &["DELETE"],
        }
    }
}

impl RouteAccess {
    /// Whether the role has this right. `Anonymous` is taken to be at an open listener.
    pub fn admits(self, role: RequesterRole) -> bool {
        match role {
            RequesterRole::Anonymous => {
                matches!(self, Self::Anybody | Self::Read | Self::Ingest | Self::Alerting)
            }
            RequesterRole::Viewer => matches!(self, Self::Anybody | Self::Person | Self::Read),
            RequesterRole::Writer => matches!(self, Self::Anybody | Self::Person | Self::Ingest),
            RequesterRole::Operator => self.is_over_http() && self != Self::Administer,
            RequesterRole::Administrator => self.is_over_http(),
            RequesterRole::Owner => self != Self::Peer,
            // Other routes ask all brokers in turn, so brokers that called them could wait for each other.
            RequesterRole::Peer => self == Self::Peer,
        }
    }

    /// Returns whether `requester` may call such a route.
    pub fn admits_requester(self, requester: &Requester) -> bool {
        if requester.is_stranger() { self == Self::Anybody } else { self.admits(requester.role()) }
    }

    /// Returns whether such a route can be called over HTTP.
    pub fn is_over_http(self) -> bool {
        !matches!(self, Self::Owner | Self::Peer)
    }

    /// Returns the name that the API's description uses.
    pub fn name(self) -> &'static str {
        match self {
            Self::Anybody => "anybody",
            Self::Read => "read",
            Self::Ingest => "ingest",
            Self::Alerting => "alerting",
            Self::Operate => "operate",
            Self::Person => "person",
            Self::Administer => "administer",
            Self::Owner => "owner",
            Self::Peer => "peer",
        }
    }
}
