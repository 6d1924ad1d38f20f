//! What travels beside an API request and its response: who asks, and the headers of the answer.
//!
//! The HTTP server only reports what it saw. The broker decides what that is worth.

use super::ApiResponse;
use crate::secret_url::HIDDEN;
use rkyv::{Archive, Deserialize, Serialize};
use std::fmt;

/// Who sent an [`super::ApiRequest`], as far as the HTTP server saw. An empty field is absent.
///
/// `Debug` hides the credentials.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Hash, Default)]
pub struct RequestOrigin {
    /// The address and port of the HTTP client. The port is 0 if a trusted proxy named the client.
    pub address: String,
    /// The value of the `Authorization` header.
    pub authorization: String,
    /// The value of the `Cookie` header.
    pub cookie: String,
    /// Whether the listener is closed to those who have not signed in.
    pub asks_sign_in: bool,
    /// Whether the client uses HTTPS, to the server or to a trusted proxy.
    pub is_secure: bool,
    /// The host, with its port if any, under which the client reached the server.
    pub host: String,
    /// The beginning of the `User-Agent` header.
    pub user_agent: String,
    /// The certificate whose key the client has proved to hold.
    pub certificate: Option<ClientCertificate>,
    /// The user whom a trusted proxy has signed in.
    pub proxy_user: String,
    /// It travels in a message of its own, which version 0.1.3 does not know.
    #[rkyv(with = rkyv::with::Skip)]
    pub details: OriginDetails,
}

/// More about the sender of a request. An empty field is absent.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct OriginDetails {
    /// The client's Unix user, if it has to sign in at a loopback listener that Strobe's own user need not.
    pub local_user: String,
    /// The value of the `X-Scope-OrgID` header.
    pub tenant: String,
}

/// What a verified client certificate says of its holder.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Hash, Debug)]
pub struct ClientCertificate {
    /// The common name.
    pub name: String,
    /// The [`crate::pki::PersonSubject::stamp`] if the fleet issued it; `None` if another authority did.
    pub stamp: Option<String>,
    /// The first second, since 1970, in which it is valid.
    pub issued_s: u64,
}

/// A response with the headers that the HTTP server is to add.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HttpAnswer {
    /// Status, content type and body.
    pub response: ApiResponse,
    /// Further headers, such as `Set-Cookie`.
    pub headers: Vec<ResponseHeader>,
}

/// One header of an [`HttpAnswer`]. `Debug` hides the value, which may be a session's cookie.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq)]
pub struct ResponseHeader {
    /// The header's name.
    pub name: String,
    /// Its value, in printable ASCII.
    pub value: String,
}

impl ResponseHeader {
    /// Makes a header.
    #[must_use]
    pub fn new(name: &str, value: impl Into<String>) -> Self {
        Self { name: name.to_owned(), value: value.into() }
    }
}

impl From<ApiResponse> for HttpAnswer {
    fn from(response: ApiResponse) -> Self {
        Self { response, headers: Vec::new() }
    }
}

impl fmt::Debug for RequestOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Whether a credential was sent is no secret, and helps to explain a refusal.
        let hide = |secret: &str| if secret.is_empty() { "" } else { HIDDEN };
        f.debug_struct("RequestOrigin")
            .field("address", &self.address)
            .field("authorization", &hide(&self.authorization))
            .field("cookie", &hide(&self.cookie))
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for ResponseHeader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ResponseHeader").field("name", &self.name).finish_non_exhaustive()
    }
}
