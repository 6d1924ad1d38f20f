//! How a finished message reaches a server, and what the server's answer means for trying again.

pub(super) mod http;
pub(super) mod http_message;
pub(super) mod smtp;
mod tls;
