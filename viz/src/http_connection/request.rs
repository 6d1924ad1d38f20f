//! A request, the limits that it has to keep, and its refusal.

/// The size and time limits of one connection.
#[derive(Clone, Debug)]
pub struct FrontLimits {
    /// Bytes of request line and headers.
    pub head_bytes_max: usize,
    /// Headers of one request, at most [`HEADERS_MAX`].
    pub headers_max: usize,
    /// Bytes of the request target.
    pub target_bytes_max: usize,
    /// Bytes of one body.
    pub body_bytes_max: usize,
    /// From a request's first byte (or the accept) to the end of its head.
    pub head_timeout_ms: u64,
    /// From the end of the head to the end of the body.
    pub body_timeout_ms: u64,
    /// Between two requests.
    pub idle_timeout_ms: u64,
    /// Requests of one connection.
    pub requests_max: u32,
}

/// Which `Host` a request may name: anything else is another site that was pointed here by DNS.
#[derive(Clone, Debug, Default)]
pub struct HostPolicy {
    /// Names besides `localhost` and IP literals, lower case.
    pub names: Vec<String>,
}

/// A whole request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HttpRequest {
    /// The request method.
    pub method: HttpMethod,
    /// Path and query as sent; begins with `/`.
    pub target: String,
    /// `Content-Type`, or empty.
    pub content_type: String,
    /// `Content-Encoding`, or empty.
    pub content_encoding: String,
    /// `Accept-Encoding`, or empty.
    pub accept_encoding: String,
    /// `If-None-Match`, or empty.
    pub if_none_match: String,
    /// The body.
    pub body: Vec<u8>,
    /// Whether the connection stays open after the response.
    pub keep_alive: bool,
}

/// The methods that are served.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HttpMethod {
    /// `GET`.
    Get,
    /// `HEAD`: as GET, without the body.
    Head,
    /// `POST`.
    Post,
    /// `PUT`.
    Put,
    /// `OPTIONS`: which methods there are.
    Options,
    /// `DELETE`.
    Delete,
}

/// A request that is not served: the status and the reason in a sentence.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HttpRefusal {
    /// HTTP status.
    pub status: u16,
    /// What is wrong and what to do.
    pub why: String,
}

impl HttpRequest {
    /// Builds a request that viz makes itself.
    pub(crate) fn post_json(target: &str, body: String) -> Self {
        Self {
            method: HttpMethod::Post,
            target: target.to_owned(),
            content_type: "application/json".to_owned(),
            content_encoding: String::new(),
            accept_encoding: String::new(),
            if_none_match: String::new(),
            body: body.into_bytes(),
            keep_alive: true,
        }
    }
}

impl HttpMethod {
    /// The method as it is spelled in a request line.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Head => "HEAD",
            Self::Post => "POST",
            Self::Put => "PUT",
            Self::Options => "OPTIONS",
            Self::Delete => "DELETE",
        }
    }
}

/// The most headers that can be configured: the parser's array on the stack.
pub(crate) const HEADERS_MAX: usize = 64;
