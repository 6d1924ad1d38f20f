//! Finds S3 keys, and renews them.
//!
//! The first source that is set up is used: a named file, the environment, web identity, AWS's shared file, the
//! instance metadata service if that is enabled, and the endpoint that ECS or EKS gives a container.

use crate::container_endpoint::ContainerEndpoint;
use crate::error::{BucketError, io_error};
use jiff::Timestamp;
use rusty_s3::Credentials;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use std::{fmt, fs};
use ureq::http::{Response, Uri};
use ureq::{Agent, Body};

/// Where keys may come from.
#[derive(Clone)]
pub struct CredentialSources {
    /// In the format of `~/.aws/credentials`.
    pub file: Option<PathBuf>,
    /// The variables of the process that are not empty.
    pub environment: BTreeMap<String, String>,
    /// Whether the instance metadata service may be asked.
    pub may_use_metadata: bool,
    /// Returns an HTTP client for this server, or for `None` one that uses no proxy. Statuses must not be errors.
    pub connect: fn(Option<&Uri>) -> Result<Agent, String>,
}

/// Keeps keys until they have to be renewed.
#[derive(Debug)]
pub struct CredentialCache {
    sources: CredentialSources,
    sts_url: String,
    held: Mutex<Option<HeldKeys>>,
}

#[derive(Clone, Debug)]
struct HeldKeys {
    keys: Credentials,
    loaded_s: i64,
    /// `None` if the source does not say.
    expires_s: Option<i64>,
}

impl CredentialCache {
    /// `sts_url` is where a web identity is exchanged for keys.
    #[must_use]
    pub fn new(sources: CredentialSources, sts_url: String) -> Self {
        Self { sources, sts_url, held: Mutex::default() }
    }

    /// Returns keys that are valid now, and loads them if need be.
    pub fn current(&self, now: Timestamp) -> Result<Credentials, BucketError> {
        let now_s = now.as_second();
        let mut held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        let is_fresh = |it: &&HeldKeys| {
            (now_s - it.loaded_s).abs()
                < it.expires_s.map_or(RELOAD_S, |end| (end - it.loaded_s) / 2)
        };
        if let Some(fresh) = held.as_ref().filter(is_fresh) {
            return Ok(fresh.keys.clone());
        }

        // Keys that are still valid bridge an outage of their source.
        let valid = held
            .take()
            .filter(|it| it.expires_s > Some(now_s))
            .map(|it| HeldKeys { loaded_s: now_s, ..it });
        Ok(held.insert(self.load(now_s).or_else(|why| valid.ok_or(why))?).keys.clone())
    }

    /// Loads the keys again after a refusal with this error code. Returns whether another attempt may succeed.
    pub(crate) fn renew(&self, code: &str, now: Timestamp) -> bool {
        let now_s = now.as_second();
        let old = self.held.lock().unwrap_or_else(PoisonError::into_inner).clone();

        // Temporary keys are different at each request for them, but have the same rights. They are still replaced now
        // and then, because a revoked session is merely denied too.
        let lacks_rights = old.as_ref().is_some_and(|old| old.expires_s.is_some())
            && !BAD_KEY_CODES.contains(&code);
        if lacks_rights && old.as_ref().is_some_and(|old| (now_s - old.loaded_s).abs() < RELOAD_S) {
            return false;
        }

        let Ok(new) = self.load(now_s) else { return false };
        let has_changed = old.is_none_or(|old| old.keys != new.keys);
        *self.held.lock().unwrap_or_else(PoisonError::into_inner) = Some(new);
        has_changed && !lacks_rights
    }

    fn load(&self, loaded_s: i64) -> Result<HeldKeys, BucketError> {
        let lasting = |keys| HeldKeys { keys, loaded_s, expires_s: None };
        if let Some(path) = &self.sources.file {
            return self.sources.keys_in(path).map(lasting);
        }
        if let Some(keys) = keys_of(
            ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"]
                .map(|it| self.variable(it)),
        ) {
            return Ok(lasting(keys));
        }
        if let Some(path) = self.variable("AWS_WEB_IDENTITY_TOKEN_FILE") {
            let xml = self.assume_role(Path::new(path))?;
            return temporary_keys(&|name| xml_text(&xml, name), loaded_s);
        }

        let usual = self
            .variable("HOME")
            .map(|home| Path::new(home).join(".aws/credentials"))
            .filter(|it| it.exists());
        if let Some(path) =
            self.variable("AWS_SHARED_CREDENTIALS_FILE").map(PathBuf::from).or(usual)
        {
            return self.sources.keys_in(&path).map(lasting);
        }

        let answer = if self.sources.may_use_metadata {
            let read = self.sources.metadata_reader()?;
            let role = read("iam/security-credentials/")?;
            read(&format!("iam/security-credentials/{}", role.trim()))?
        } else {
            let endpoint = ContainerEndpoint::of(&self.sources.environment)?;
            self.ask_container(&endpoint.ok_or(BucketError::NoCredentials)?)?
        };
        let json: serde_json::Value = serde_json::from_str(&answer).unwrap_or_default();
        temporary_keys(&|name| json.get(name)?.as_str(), loaded_s)
    }

    fn variable(&self, name: &str) -> Option<&str> {
        self.sources.environment.get(name).map(|value| value.trim())
    }

    /// Calls STS's `AssumeRoleWithWebIdentity`, which takes no signature.
    fn assume_role(&self, token_file: &Path) -> Result<String, BucketError> {
        let token = fs::read_to_string(token_file).map_err(io_error("read", token_file))?;
        let url = self.variable("AWS_ENDPOINT_URL_STS").unwrap_or(&self.sts_url).parse::<Uri>();
        let url =
            url.map_err(|_| BucketError::Refused("AWS_ENDPOINT_URL_STS is not a URL".to_owned()))?;
        let form = [
            ("Action", "AssumeRoleWithWebIdentity"),
            ("Version", "2011-06-15"),
            ("RoleSessionName", self.variable("AWS_ROLE_SESSION_NAME").unwrap_or("strobe")),
            ("WebIdentityToken", token.trim()),
        ];
        let form =
            form.into_iter().chain(self.variable("AWS_ROLE_ARN").map(|role| ("RoleArn", role)));
        let agent = (self.sources.connect)(Some(&url)).map_err(BucketError::Refused)?;
        read_answer(
            "STS",
            agent.post(url).config().timeout_global(Some(TIMEOUT)).build().send_form(form),
        )
    }

    fn ask_container(&self, endpoint: &ContainerEndpoint) -> Result<String, BucketError> {
        // A proxy would see the token and the keys, and could not reach an address of this machine anyway.
        let agent = (self.sources.connect)(None).map_err(BucketError::Refused)?;
        let mut request = agent.get(endpoint.url.as_str());
        if let Some(token) = &endpoint.authorization {
            request = request.header("authorization", token);
        }
        let request = request.config().timeout_global(Some(TIMEOUT)).max_redirects(0).build();
        read_answer("the container's endpoint", request.call())
    }
}

impl CredentialSources {
    /// Asks the instance metadata service for the machine's region.
    pub fn instance_region(&self) -> Result<String, BucketError> {
        Ok(self.metadata_reader()?("placement/region")?.trim().to_owned())
    }

    /// Speaks IMDSv2. Returns a function that reads a path.
    fn metadata_reader(&self) -> Result<impl Fn(&str) -> Result<String, BucketError>, BucketError> {
        const WHO: &str = "the instance metadata service";
        let base = self.environment.get("AWS_EC2_METADATA_SERVICE_ENDPOINT");
        let base = base.map_or(METADATA_URL, |url| url.trim()).trim_end_matches('/');
        let agent = (self.connect)(None).map_err(BucketError::Refused)?;
        let request = agent
            .put(format!("{base}/latest/api/token"))
            .header("x-aws-ec2-metadata-token-ttl-seconds", "60");
        let token =
            read_answer(WHO, request.config().timeout_global(Some(TIMEOUT)).build().send_empty())?;

        Ok(move |path: &str| {
            let request = agent
                .get(format!("{base}/latest/meta-data/{path}"))
                .header("x-aws-ec2-metadata-token", token.trim());
            read_answer(WHO, request.config().timeout_global(Some(TIMEOUT)).build().call())
        })
    }

    /// Reads the file with the keys, if one is named, and says whether it can be used.
    #[must_use]
    pub fn read_file(&self) -> Option<Result<(), BucketError>> {
        self.file.as_ref().map(|path| self.keys_in(path).map(drop))
    }

    fn keys_in(&self, path: &Path) -> Result<Credentials, BucketError> {
        let profile = self.environment.get("AWS_PROFILE").map_or("default", |name| name.trim());
        let text = strobe_wire::text_file::read(path).map_err(|why| {
            BucketError::Refused(format!("cannot read {}: {why}", path.display()))
        })?;
        parse_file(&text, profile).ok_or_else(|| {
            BucketError::Refused(format!(
                "{} has no aws_access_key_id and aws_secret_access_key for [{profile}]",
                path.display()
            ))
        })
    }
}

impl fmt::Debug for CredentialSources {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("CredentialSources").field("file", &self.file).finish_non_exhaustive()
    }
}

/// Reads one profile. Lines before any heading belong to it too, so a file of `AWS_…=` lines works.
pub(crate) fn parse_file(text: &str, profile: &str) -> Option<Credentials> {
    let (mut values, mut is_wanted) = (BTreeMap::new(), true);
    for line in text.split(['\n', '\r']).map(str::trim) {
        if let Some((heading, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            is_wanted = heading.trim().trim_start_matches("profile ") == profile;
        } else if let Some((name, value)) =
            line.trim_start_matches("export ").split_once('=').filter(|_| is_wanted)
        {
            let value = [" #", " ;"]
                .iter()
                .fold(value.trim(), |value, comment| value.split(comment).next().unwrap_or(value));
            values.insert(name.trim().to_ascii_lowercase(), value.trim().trim_matches(['"', '\'']));
        }
    }
    keys_of(
        ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"]
            .map(|name| values.get(name).copied()),
    )
}

/// Returns the text of the first element of this name. Neither keys nor error codes have escapes.
pub(crate) fn xml_text<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    Some(xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0.trim())
}

fn keys_of(values: [Option<&str>; 3]) -> Option<Credentials> {
    match values.map(|value| value.filter(|it| !it.is_empty())) {
        [key, secret, Some(token)] => Some(Credentials::new_with_token(key?, secret?, token)),
        [key, secret, None] => Some(Credentials::new(key?, secret?)),
    }
}

fn temporary_keys<'a>(
    field: &dyn Fn(&str) -> Option<&'a str>,
    loaded_s: i64,
) -> Result<HeldKeys, BucketError> {
    let keys = keys_of([
        field("AccessKeyId"),
        field("SecretAccessKey"),
        field("SessionToken").or_else(|| field("Token")),
    ]);
    let keys = keys.ok_or_else(|| {
        BucketError::Refused("the answer to a request for S3 credentials has none".to_owned())
    })?;
    let expires_s =
        field("Expiration").and_then(|text| text.parse().ok()).map(Timestamp::as_second);
    Ok(HeldKeys { keys, loaded_s, expires_s })
}

fn read_answer(
    who: &str,
    response: Result<Response<Body>, ureq::Error>,
) -> Result<String, BucketError> {
    let silent = |why: ureq::Error| {
        BucketError::Unavailable(format!("no credentials from {who}: {}", why.into_io()))
    };
    let mut response = response.map_err(silent)?;
    let text = response.body_mut().read_to_string().map_err(silent)?;
    let code: String = xml_text(&text, "Code")
        .unwrap_or_default()
        .chars()
        .take_while(char::is_ascii_alphanumeric)
        .take(80)
        .collect();
    let status = response.status().as_u16();
    let why = format!("no credentials from {who}: {status} {code}");
    match status {
        200 => Ok(text),
        408 | 429 | 500.. => Err(BucketError::Unavailable(why)),
        _ if PASSING_CODES.contains(&code.as_str()) => Err(BucketError::Unavailable(why)),
        _ => Err(BucketError::Refused(why)),
    }
}

/// The refusals of S3 that say that the keys themselves are no good.
const BAD_KEY_CODES: [&str; 6] = [
    "ExpiredToken",
    "InvalidAccessKeyId",
    "InvalidToken",
    "InvalidTokenId",
    "SignatureDoesNotMatch",
    "TokenRefreshRequired",
];
/// The errors that STS sends with status 400 although they may pass. The last two say that it could not check the
/// token with its issuer.
const PASSING_CODES: [&str; 5] = [
    "Throttling",
    "ThrottlingException",
    "RequestLimitExceeded",
    "IDPCommunicationError",
    "InvalidIdentityToken",
];
/// How long keys without an expiry are used before their source is read again.
const RELOAD_S: i64 = 60;
const TIMEOUT: Duration = Duration::from_secs(5);
const METADATA_URL: &str = "http://169.254.169.254";
