//! Who a write comes from, and what it may store.

use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::net::IpAddr;
use strobe_broker_base::http::tenant::TENANT_LABEL;
use strobe_formats::remote_write::{WriteBodyError, with_label};
use strobe_promql::LabelScope;

/// Who has sent a write.
pub struct WriteOrigin {
    pub(super) sender: SeriesSender,
    pub(super) scope: LabelScope,
    pub(super) address: Option<IpAddr>,
    /// The tenant whose label its series are still to get.
    pub(super) tenant: Option<String>,
}

/// Who writes series.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum SeriesSender {
    /// Remote-write without sign-in.
    Anonymous,
    /// Remote-write with a key or by a user, named as in the audit log.
    Account(String),
    Rules,
    /// Shares the limits of all remote-write.
    Scrapes,
}

impl WriteOrigin {
    /// Returns the message with the label of the tenant, if there is one.
    pub(super) fn label<'m>(&self, message: &'m [u8]) -> Result<Cow<'m, [u8]>, WriteBodyError> {
        match &self.tenant {
            Some(tenant) => with_label(message, TENANT_LABEL, tenant).map(Cow::Owned),
            None => Ok(Cow::Borrowed(message)),
        }
    }

    /// Returns a sender that is no account, but has the series limits of one.
    pub fn local(name: String, scope: LabelScope) -> Self {
        Self { sender: SeriesSender::Account(name), scope, address: None, tenant: None }
    }

    pub(super) fn rules() -> Self {
        Self {
            sender: SeriesSender::Rules,
            scope: LabelScope::default(),
            address: None,
            tenant: None,
        }
    }
}

impl SeriesSender {
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Anonymous => "remote-write",
            Self::Account(name) => name,
            Self::Rules => "rules",
            Self::Scrapes => "scraping",
        }
    }
}
