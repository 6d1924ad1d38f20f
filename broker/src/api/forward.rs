//! Carries a request to the broker that does the alerting, and its response back.
//!
//! Each travels as a line of JSON followed by its body, compressed with Snappy: a message between brokers holds
//! 16 MiB, and a list of all alerts can be longer. The requester goes along, without credentials. A request is
//! forwarded at most once, so brokers that disagree about the leader cannot pass it around.

use super::services::Services;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::sync::Arc;
use strobe_broker_alerting::alert_service::AlertingPlace;
use strobe_broker_base::http::account::{AccountGrant, AccountRecord, AccountRole};
use strobe_broker_base::http::audit_event::AuditNote;
use strobe_broker_base::http::call::CallEffects;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::proof::{AccountProof, ProvenAccount};
use strobe_broker_base::http::requester::{Requester, RequesterRole};
use strobe_broker_base::http::response;
use strobe_broker_base::peers::FORWARD_PATH;
use strobe_promql::CallerHandle;
use strobe_wire::limits::API_ANSWER_BYTES_MAX;
use strobe_wire::message::{ApiRequest, ApiResponse, RequestOrigin};

/// A request that another broker has received.
pub(super) struct ForwardedRequest {
    pub(crate) request: ApiRequest,
    pub(crate) requester: Requester,
}

#[derive(Serialize, Deserialize)]
struct ForwardedRequestHead {
    method: String,
    path: String,
    query: String,
    content_type: String,
    rights: ForwardedRights,
    identity: Option<String>,
    address: Option<SocketAddr>,
    #[serde(default)]
    user_agent: String,
}

#[derive(Serialize, Deserialize)]
enum ForwardedRights {
    Owner,
    Anonymous { asks_sign_in: bool },
    Account { name: String, role: AccountRole, only: String },
}

#[derive(Serialize, Deserialize)]
struct ForwardedResponseHead {
    status: u16,
    content_type: String,
    /// The audit log is written by the broker that has received the request.
    note: AuditNote,
}

struct ForwardedMessage<H> {
    head: H,
    body: Vec<u8>,
}

/// Has `broker` answer a request.
pub(crate) fn send(
    services: &Services,
    broker: u64,
    request: &ApiRequest,
    requester: &Requester,
    caller: &CallerHandle,
    effects: &CallEffects,
) -> Result<ApiResponse, ServiceError> {
    let rights = match requester.account().map(|account| account.record.clone()) {
        Some(AccountRecord { name, role, only, .. }) => {
            ForwardedRights::Account { name, role, only }
        }
        None if requester.role() == RequesterRole::Owner => ForwardedRights::Owner,
        None => ForwardedRights::Anonymous { asks_sign_in: requester.is_stranger() },
    };
    let head = ForwardedRequestHead {
        method: request.method.clone(),
        path: request.path.clone(),
        query: request.query.clone(),
        content_type: request.content_type.clone(),
        rights,
        identity: requester.identity().map(str::to_owned),
        address: requester.address(),
        user_agent: requester.origin().user_agent.clone(),
    };

    // Every open page polls, so waiting for a leader that hangs would soon take all of the server's threads.
    let is_read = request.method == "GET";
    let is_wanted = || {
        let still_alerts =
            matches!(services.alerting.alerts.place(), AlertingPlace::Broker(id) if id == broker);
        still_alerts && !(is_read && caller.has_left())
    };

    let answer =
        services.peers.ask_while(broker, FORWARD_PATH, pack(&head, &request.body)?, is_wanted);
    let answer = answer.map_err(|why| {
        // It may be only the answer that was lost.
        let advice = if is_read {
            "try again"
        } else {
            "check whether the change was made, and try again if not"
        };
        ServiceError::unavailable(format!(
            "cannot reach the broker that runs alerting ({why}); {advice}"
        ))
    })?;

    let ForwardedMessage { head: ForwardedResponseHead { status, content_type, note }, body } =
        unpack(&answer)?;
    effects.note.set(note);
    Ok(ApiResponse { status, content_type, body })
}

/// Decodes what [`send`] has sent.
pub(crate) fn receive(bytes: &[u8]) -> Result<ForwardedRequest, ServiceError> {
    let ForwardedMessage { head, body } = unpack(bytes)?;
    let ForwardedRequestHead {
        method,
        path,
        query,
        content_type,
        rights,
        identity,
        address,
        user_agent,
    } = head;

    // A member is believed about the rights: it could propose any change to the agreed state itself.
    let requester = match rights {
        ForwardedRights::Owner => Requester::owner(""),
        ForwardedRights::Anonymous { asks_sign_in } => {
            RequestOrigin { asks_sign_in, ..RequestOrigin::default() }.into()
        }
        ForwardedRights::Account { name, role, only } => {
            let record = AccountRecord { only, ..AccountRecord::new(&name, role) };
            let grant = Arc::new(AccountGrant::new(record).map_err(ServiceError::invalid)?);
            let account = ProvenAccount { grant, proof: AccountProof::Forwarded };
            Requester::of_account(account, Arc::default())
        }
    };
    Ok(ForwardedRequest {
        request: ApiRequest { method, path, query, content_type, body, ..ApiRequest::default() },
        requester: requester
            .with_identity(identity)
            .with_address(address)
            .with_user_agent(user_agent),
    })
}

/// Wraps a response for the way back, where a refusal of the request must not look like a failure to forward it.
pub(crate) fn reply(response: ApiResponse, note: AuditNote) -> Result<ApiResponse, ServiceError> {
    let ApiResponse { status, content_type, body } = response;
    Ok(response::bytes(200, pack(&ForwardedResponseHead { status, content_type, note }, &body)?))
}

fn pack(head: &impl Serialize, body: &[u8]) -> Result<Vec<u8>, ServiceError> {
    let mut bytes = serde_json::to_vec(head).map_err(ServiceError::unavailable)?;
    bytes.push(b'\n');
    bytes.extend(snap::raw::Encoder::new().compress_vec(body).map_err(ServiceError::refused)?);
    Ok(bytes)
}

fn unpack<H: DeserializeOwned>(bytes: &[u8]) -> Result<ForwardedMessage<H>, ServiceError> {
    let decode = || {
        let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
        let (head, body) = (serde_json::from_slice(parts.next()?).ok()?, parts.next()?);

        // The decoder allocates whatever length the first bytes claim.
        snap::raw::decompress_len(body).ok().filter(|length| *length <= API_ANSWER_BYTES_MAX)?;
        Some(ForwardedMessage { head, body: snap::raw::Decoder::new().decompress_vec(body).ok()? })
    };
    decode().ok_or_else(|| {
        ServiceError::invalid("a request forwarded by another broker is malformed or too large")
    })
}
