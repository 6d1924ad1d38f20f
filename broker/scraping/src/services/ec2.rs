//! The requests to EC2 and to STS.

use super::aws_account::{AwsAccount, service_url};
use super::aws_signature::{AwsKeys, AwsService};
use super::{REQUEST_TIMEOUT, RESPONSE_BYTES_MAX};
use crate::client::{BodyLimit, ConfiguredClient, OutgoingRequest};
use jiff::Timestamp;
use std::time::Instant;
use strobe_broker_base::http::client::parse_url;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_scrape::groups::TargetGroup;
use strobe_scrape::services::ec2::{Ec2Discovery, ZoneIds, zone_ids};
use strobe_scrape::services::encode_pairs;
use strobe_scrape::services::xml::XmlElement;

/// What has been found out by earlier refreshes.
pub(super) struct Ec2Session {
    account: AwsAccount,
    role: Option<AssumedRole>,
    zones: Option<ZoneIds>,
}

struct AssumedRole {
    keys: AwsKeys,
    assumed_at: Instant,
}

/// After a failure the session is gone, so the next refresh loads the keys again.
pub(super) fn instances(
    config: &Ec2Discovery,
    client: &ConfiguredClient,
    kept: &mut Option<Ec2Session>,
) -> Result<Vec<TargetGroup>, String> {
    let mut session = match kept.take() {
        Some(session) => session,
        None => Ec2Session { account: AwsAccount::new(config)?, role: None, zones: None },
    };
    let keys = session.keys(config, client)?;
    let region = &session.account.region;
    let url = match config.endpoint.0.as_str() {
        "" => service_url("ec2", region),
        url if url.contains("://") => url.to_owned(),
        host => format!("https://{host}"),
    };
    let service =
        AwsService { name: "ec2", region, uri: parse_url(&url).map_err(|why| why.to_string())? };
    let post = |form: &str| post(client, &service, &keys, form);

    // As in Prometheus, an account without the right to list zones only lacks one label.
    if session.zones.is_none() {
        session.zones = zone_ids(post).ok();
    }
    let targets = config.targets(region, &session.zones.clone().unwrap_or_default(), post)?;
    *kept = Some(session);
    Ok(targets)
}

impl Ec2Session {
    fn keys(
        &mut self,
        config: &Ec2Discovery,
        client: &ConfiguredClient,
    ) -> Result<AwsKeys, String> {
        if let Some(role) = self.role.as_ref().filter(|it| elapsed_ms(it.assumed_at) < ROLE_USE_MS)
        {
            return Ok(role.keys.clone());
        }
        let own_keys = self.account.keys(now())?;
        if config.role_arn.is_empty() {
            return Ok(own_keys);
        }

        let mut pairs = vec![
            ("Action", "AssumeRole"),
            ("Version", "2011-06-15"),
            ("DurationSeconds", "900"),
            ("RoleArn", &config.role_arn),
            ("RoleSessionName", "strobe"),
            ("ExternalId", &config.external_id),
        ];
        pairs.retain(|(_, value)| !value.is_empty());
        let region = &self.account.region;
        let service = AwsService {
            name: "sts",
            region,
            uri: parse_url(&service_url("sts", region)).map_err(|why| why.to_string())?,
        };
        let response = post(client, &service, &own_keys, &encode_pairs(&pairs))
            .map_err(|why| format!("cannot assume the role: {why}"))?;

        let found = response.find("AssumeRoleResult/Credentials").ok_or("STS has sent no keys")?;
        let keys = AwsKeys {
            access_key: found.text("AccessKeyId").trim().to_owned(),
            secret_key: found.text("SecretAccessKey").trim().to_owned(),
            session_token: Some(found.text("SessionToken").trim().to_owned()),
        };
        self.role = Some(AssumedRole { keys: keys.clone(), assumed_at: monotonic() });
        Ok(keys)
    }
}

fn post(
    client: &ConfiguredClient,
    service: &AwsService<'_>,
    keys: &AwsKeys,
    form: &str,
) -> Result<XmlElement, String> {
    let headers = keys.sign(service, form, now());
    let request = OutgoingRequest {
        url: &service.uri.to_string(),
        headers: &Vec::from_iter(headers.iter().map(|[name, value]| [name.as_str(), value])),
        body: Some(form.as_bytes()),
        deadline: monotonic() + REQUEST_TIMEOUT,
        limit: BodyLimit::of(RESPONSE_BYTES_MAX),
    };
    let mut response = client.open(&request, &mut None).map_err(|why| why.to_string())?;
    let body = response.body_mut().with_config().limit(RESPONSE_BYTES_MAX as u64).read_to_vec();
    let document =
        XmlElement::parse(&body.map_err(|why| {
            strobe_broker_base::http::client::RequestError::from(why).to_string()
        })?);
    if response.status() == 200 {
        return document;
    }

    // The code tells what to do. The message may quote the session token.
    let document = document.unwrap_or_default();
    let code = [document.text("Errors/Error/Code"), document.text("Error/Code")].concat();
    let code = code.split(|it: char| !it.is_ascii_alphabetic() && it != '.').next();
    let text = format!(
        "server returned HTTP status {} {:.60}",
        response.status(),
        code.unwrap_or_default()
    );
    Err(text.trim_end().to_owned())
}

fn now() -> Timestamp {
    Timestamp::from_millisecond(wall_ms()).unwrap_or_default()
}

/// A role's keys last for 15 minutes.
const ROLE_USE_MS: u64 = 10 * 60_000;
