//! `strobe cluster …`: makes a cluster, and changes its members, leader, shards and Redis.

use crate::OperationServices;
use crate::finding::{ClusterFinding, ListedFinding};
use crate::redis_sharing_service::SharedStore;
use schemars::JsonSchema;
use serde::Deserialize;
use std::time::Duration;
use strobe_broker_base::cluster::ClusterStatus;
use strobe_broker_base::http::body::{Form, Json, PlainText};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_hosts::routes::tokens::TokenLifetime;
use strobe_wire::limits::SHARDS;
use strobe_wire::pki::EnrolmentToken;
use strobe_wire::shard::Shard;

/// How a broker takes part in a cluster.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct MemberSetup {
    /// `HOST:PORT` at which others reach this broker.
    address: Option<String>,
    /// The URL of a Redis to write to.
    store: Option<String>,
    /// Copy existing segments to that Redis too.
    import: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ClusterJoin {
    /// `HOST:PORT` of a broker in the cluster.
    seed: String,
    /// A join token that was created in that cluster.
    token: String,
    /// Join even if hosts that enrolled here have to enrol again.
    force: bool,
    /// Join even if the cluster's deletions or retention remove data of this broker.
    allow_loss: bool,
    #[serde(flatten)]
    setup: MemberSetup,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct MemberChoice {
    /// The broker's id, as `strobe cluster status` lists it.
    broker: u64,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ShardAssignment {
    /// A shard's number, or a host in it.
    shard: String,
    /// The broker's id, as `strobe cluster status` lists it.
    broker: u64,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct MemberRemoval {
    /// The broker's id, as `strobe cluster status` lists it.
    broker: u64,
    /// Remove the broker even if it is running.
    force: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct RedisToShare {
    /// The URL of a Redis to write to.
    store: String,
    /// Copy existing segments to that Redis too.
    import: bool,
}

pub(crate) fn status(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<ClusterStatus>, ServiceError> {
    Ok(Json(call.services.cluster.report()?.status()))
}

pub(crate) fn doctor(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<Vec<ListedFinding>>, ServiceError> {
    Ok(Json(call.services.cluster.findings().iter().map(ClusterFinding::describe).collect()))
}

pub(crate) fn init(
    call: &ServiceCall<'_, OperationServices>,
    Form(setup): Form<MemberSetup>,
) -> Result<PlainText, ServiceError> {
    // Making a cluster cannot be undone, so a Redis that would be refused is found out before.
    check_store(call, &setup)?;
    let identity = call.services.cluster.init(setup.address.as_deref())?;
    let about_store = attach_store(call, &setup)?;

    let token = call.services.tokens.create_for_broker(FIRST_TOKEN_LIFETIME)?;
    let report = call.services.cluster.report()?;
    let address = report.members.first().map_or("", |member| &member.address);

    // The first line goes into the audit log, so the token must not stand in it.
    Ok(PlainText(format!(
        "This is broker 1 of cluster {:032x}. To add another broker, run this on its machine:\n\n  {}\n\n\
         The token can be used once, within an hour. `strobe cluster add` creates another.{about_store}",
        identity.cluster,
        join_command(call, address, &token),
    )))
}

pub(crate) fn join(
    call: &ServiceCall<'_, OperationServices>,
    Form(ClusterJoin { seed, token, force, allow_loss, setup }): Form<ClusterJoin>,
) -> Result<PlainText, ServiceError> {
    let token = token.parse::<EnrolmentToken>();
    let token = token.map_err(|why| ServiceError::invalid(format!("--token: {why}")))?;

    // Joining uses up the token, so whatever can be checked here is checked before.
    if !force {
        call.services.cluster.check_no_hosts_enrolled()?;
    }
    check_store(call, &setup)?;
    let warnings = call.services.cluster.check_join_keeps_data(&seed, token, allow_loss)?;
    let about_data: String = warnings.iter().flat_map(|text| ["\n\n", text]).collect();

    let identity = call.services.cluster.join(&seed, token, setup.address.as_deref())?;
    let about_store = attach_store(call, &setup)?;
    Ok(PlainText(format!(
        "This is broker {} of cluster {:032x}. It is a learner now, and becomes a voter with its own \
         shards once it has caught up. See `strobe cluster status`.{about_data}{about_store}",
        identity.broker, identity.cluster,
    )))
}

pub(crate) fn add(
    call: &ServiceCall<'_, OperationServices>,
    Form(form): Form<TokenLifetime>,
) -> Result<PlainText, ServiceError> {
    let address = call.services.cluster.member_address()?;
    let lifetime = Duration::from_millis(form.lifetime_ms);
    let token = call.services.tokens.create_for_broker(lifetime)?;

    // The first line goes into the audit log, so the token must not stand in it.
    Ok(PlainText(format!(
        "Start strobe-broker with an empty state directory on the new machine, and run this there:\n\n  \
         {}\n\n\
         The token can be used once, within {}. Keep it as secret as the fleet's private key.",
        join_command(call, &address, &token),
        format_duration(lifetime),
    )))
}

pub(crate) fn transfer(
    call: &ServiceCall<'_, OperationServices>,
    Form(form): Form<MemberChoice>,
) -> Result<PlainText, ServiceError> {
    Ok(PlainText(call.services.cluster.transfer_leader(form.broker)?))
}

pub(crate) fn drain(
    call: &ServiceCall<'_, OperationServices>,
    Form(form): Form<MemberChoice>,
) -> Result<PlainText, ServiceError> {
    Ok(PlainText(call.services.cluster.drain(form.broker)?))
}

pub(crate) fn move_shard(
    call: &ServiceCall<'_, OperationServices>,
    Form(form): Form<ShardAssignment>,
) -> Result<PlainText, ServiceError> {
    let asked = &form.shard;
    let shard = match asked.parse().ok().filter(|number| *number < SHARDS) {
        Some(number) => Shard(number),
        // A larger number may still be a host's name.
        None => call.services.hosts.shard_of(asked)?,
    };

    Ok(PlainText(call.services.cluster.move_shard(shard, form.broker)?))
}

pub(crate) fn remove(
    call: &ServiceCall<'_, OperationServices>,
    Form(form): Form<MemberRemoval>,
) -> Result<PlainText, ServiceError> {
    Ok(PlainText(call.services.cluster.remove(form.broker, form.force)?))
}

pub(crate) fn share(
    call: &ServiceCall<'_, OperationServices>,
    Form(form): Form<RedisToShare>,
) -> Result<PlainText, ServiceError> {
    let store = SharedStore { url: form.store, import: form.import };
    Ok(PlainText(call.services.redis_sharing.share(&store)?))
}

pub(crate) fn reclaim(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<PlainText, ServiceError> {
    Ok(PlainText(call.services.redis.reclaim()?))
}

/// Fails if the request names a Redis that could not be attached.
fn check_store(
    call: &ServiceCall<'_, OperationServices>,
    setup: &MemberSetup,
) -> Result<(), ServiceError> {
    setup.store.as_deref().map_or(Ok(()), |url| call.services.redis.check_attachable(url))
}

/// Attaches the Redis that the request names, if any. Returns a paragraph to append to the answer.
fn attach_store(
    call: &ServiceCall<'_, OperationServices>,
    setup: &MemberSetup,
) -> Result<String, ServiceError> {
    let Some(url) = setup.store.as_deref() else { return Ok(String::new()) };
    let message = call.services.redis.attach(url, setup.import)?;
    Ok(format!("\n\n{message}"))
}

/// Returns the whole command to type on the machine of a new broker.
fn join_command(
    call: &ServiceCall<'_, OperationServices>,
    address: &str,
    token: &EnrolmentToken,
) -> String {
    // The URL keeps its password, since the new broker needs it.
    let url = call.services.redis.url();
    let store = url.map_or_else(String::new, |url| format!(" --store {}", shell_quote(&url)));
    format!("strobe cluster join {address} --token {token}{store}")
}

/// Quotes a text, if need be, so that a shell takes it as one word.
fn shell_quote(text: &str) -> String {
    let is_plain = |b: u8| b.is_ascii_alphanumeric() || b"-_./:@+,=".contains(&b);
    match text.bytes().all(is_plain) {
        true => text.to_owned(),
        // Nothing can be escaped inside single quotes, so they are closed around each quote.
        false => format!("'{}'", text.replace('\'', "'\\''")),
    }
}

/// Formats a duration in the largest unit that divides it: `1 h`, `90 min`, `30 s`.
fn format_duration(time: Duration) -> String {
    match time.as_secs() {
        s if s % 3_600 == 0 => format!("{} h", s / 3_600),
        s if s % 60 == 0 => format!("{} min", s / 60),
        s => format!("{s} s"),
    }
}

const FIRST_TOKEN_LIFETIME: Duration = Duration::from_secs(3600);
