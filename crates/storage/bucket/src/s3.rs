//! Single requests to an S3 server, and what its errors mean.
//!
//! Nothing is retried here. The kind of an error tells the caller what to do:
//!
//! | error | meaning |
//! |---|---|
//! | `Unavailable` | the same request may succeed later |
//! | `Refused` | it will not, until somebody changes a setting or a policy |
//! | `Missing` | the server says that there is no such object; nothing else is taken to mean that |
//! | `Damaged` | the object is known to end before the range; callers check the contents |

use crate::credentials::{CredentialCache, CredentialSources, xml_text};
use crate::error::BucketError;
use crate::object_listing::{ListingPage, OBJECT_BYTES_MAX};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use md5::{Digest, Md5};
use rusty_s3::actions::ListObjectsV2;
use rusty_s3::{Bucket, Credentials, S3Action, UrlStyle};
use std::ops::Range;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use ureq::http::{Response, Uri};
use ureq::{Agent, Body, RequestBuilder};
use url::{Host, Url};

/// How to reach a bucket.
#[derive(Clone, Debug)]
pub struct S3Options {
    /// `None` for AWS.
    pub endpoint: Option<String>,
    /// The region that requests are signed for.
    pub region: String,
    /// Whether the bucket's name goes into the path; `None` to decide by the endpoint.
    pub is_path_style: Option<bool>,
    /// Where keys come from.
    pub credentials: CredentialSources,
}

#[derive(Debug)]
pub(crate) struct S3Client {
    bucket: Bucket,
    prefix: String,
    /// The scheme, host and port, for error messages.
    server: String,
    agent: Agent,
    credentials: CredentialCache,
    /// How far the server's clock is ahead. Relaxed: it publishes no other data.
    skew_s: AtomicI64,
}

impl S3Client {
    pub(crate) fn new(name: &str, prefix: &str, options: S3Options) -> Result<Self, BucketError> {
        let bucket = options.bucket(name).ok_or_else(invalid_endpoint)?;
        let server = bucket.base_url().origin().ascii_serialization();
        let uri: Uri = server.parse().map_err(|_| invalid_endpoint())?;
        let agent = (options.credentials.connect)(Some(&uri)).map_err(BucketError::Refused)?;

        let sts_url = options.sts_url();
        let credentials = CredentialCache::new(options.credentials, sts_url);
        let prefix = prefix.to_owned();
        Ok(Self { bucket, prefix, server, agent, credentials, skew_s: AtomicI64::new(0) })
    }

    pub(crate) fn put(&self, key: &str, body: &[u8]) -> Result<(), BucketError> {
        let credentials = self.current_credentials()?;
        let object = self.object_name(key);

        // The server refuses a body that does not match. Of all checksums, only this one is known everywhere.
        let checksum = STANDARD.encode(Md5::digest(body));
        let mut action = self.bucket.put_object(Some(&credentials), &object);
        action.headers_mut().insert("content-md5", checksum.as_str());

        let request = self.agent.put(self.sign(&action)).header("content-md5", &checksum);
        let request = request.content_type("application/octet-stream");
        self.read_text(key, with_timeout(request, PIECE_TIMEOUT).send(body)).map(drop)
    }

    pub(crate) fn get(
        &self,
        key: &str,
        range: Option<&Range<u64>>,
    ) -> Result<Vec<u8>, BucketError> {
        let credentials = self.current_credentials()?;
        let object = self.object_name(key);
        let request =
            self.agent.get(self.sign(&self.bucket.get_object(Some(&credentials), &object)));
        let Some(&Range { start, end }) = range else {
            return self.read_body(key, with_timeout(request, PIECE_TIMEOUT).call());
        };

        let request = request.header("range", format!("bytes={start}-{}", end - 1));
        let response = with_timeout(request, RANGE_TIMEOUT).call();
        let is_whole = response.as_ref().is_ok_and(|response| response.status() == 200);
        let body = self.read_body(key, response)?;
        if !is_whole {
            return Ok(body);
        }

        // A proxy may ignore the range (RFC 9110, 14.2).
        let index = |offset: u64| usize::try_from(offset).unwrap_or(usize::MAX);
        let part = body.get(index(start)..index(end));
        part.map(<[u8]>::to_vec).ok_or_else(|| BucketError::Damaged(key.to_owned()))
    }

    pub(crate) fn delete(&self, key: &str) -> Result<(), BucketError> {
        let credentials = self.current_credentials()?;
        let object = self.object_name(key);
        let action = self.bucket.delete_object(Some(&credentials), &object);

        let request = self.agent.delete(self.sign(&action));
        self.read_text(key, with_timeout(request, SMALL_TIMEOUT).call()).map(drop)
    }

    /// Returns one page of a folder's objects and subfolders. `token` is from the page before.
    pub(crate) fn list(
        &self,
        folder: &str,
        token: Option<&str>,
    ) -> Result<ListingPage, BucketError> {
        let credentials = self.current_credentials()?;
        let mut action = self.bucket.list_objects_v2(Some(&credentials));
        action.with_prefix(self.object_name(folder));
        action.with_delimiter("/");
        if let Some(token) = token {
            action.with_continuation_token(token);
        }

        let request = with_timeout(self.agent.get(self.sign(&action)), SMALL_TIMEOUT);
        let text = match self.read_text(folder, request.call()) {
            // The server has taken the bucket's name for that of an object. An empty folder would be no error.
            Err(BucketError::Missing(_)) => {
                return Err(BucketError::Refused(format!(
                    "{} has no such bucket; the endpoint must not contain the bucket's name",
                    self.server
                )));
            }
            outcome => outcome?,
        };
        parse_listing(&text).ok_or_else(|| {
            BucketError::Unavailable(format!("{} returned no valid S3 listing", self.server))
        })
    }

    fn object_name(&self, key: &str) -> String {
        format!("{}{key}", self.prefix)
    }

    /// Returns the time on the server's clock, by which signatures and temporary keys expire.
    fn server_time(&self) -> Timestamp {
        let now = Timestamp::now();
        let skew = SignedDuration::from_secs(self.skew_s.load(Ordering::Relaxed));
        now.checked_add(skew).unwrap_or(now)
    }

    fn current_credentials(&self) -> Result<Credentials, BucketError> {
        self.credentials.current(self.server_time())
    }

    /// Returns the signed URL of a request.
    fn sign<'a>(&'a self, action: &impl S3Action<'a>) -> String {
        // Some servers refuse a signature from their future, however near.
        let now = self.server_time();
        let signed_at = now.checked_sub(SignedDuration::from_secs(SKEW_S_MAX)).unwrap_or(now);
        action.sign_with_time(SIGNATURE_LIFE, &signed_at).into()
    }

    /// Like [`Self::read_body`], for a response that is XML or empty.
    fn read_text(
        &self,
        key: &str,
        response: Result<Response<Body>, ureq::Error>,
    ) -> Result<String, BucketError> {
        let text = String::from_utf8_lossy(&self.read_body(key, response)?).into_owned();

        // S3 may report an error in the body of a 200, because it sends the status before it is done.
        if xml_text(&text, "Code").is_some() {
            return Err(self.classify(key, 200, &text));
        }
        Ok(text)
    }

    /// Returns the body of a successful response.
    fn read_body(
        &self,
        key: &str,
        response: Result<Response<Body>, ureq::Error>,
    ) -> Result<Vec<u8>, BucketError> {
        let no_answer = |why: ureq::Error| {
            BucketError::Unavailable(format!("no answer from {}: {}", self.server, why.into_io()))
        };
        let mut response = response.map_err(no_answer)?;
        let was_skewed = self.follow_clock(&response);
        let reader = response.body_mut().with_config().limit(OBJECT_BYTES_MAX);
        let body = reader.read_to_vec().map_err(no_answer)?;
        if response.status().is_success() {
            return Ok(body);
        }

        let text = String::from_utf8_lossy(&body);
        let why = match self.classify(key, response.status().as_u16(), &text) {
            BucketError::Refused(why) => why,
            other => return Err(other),
        };

        // A wrong region looks like a wrong key, unless the message names it.
        let region =
            response.headers().get("x-amz-bucket-region").and_then(|value| value.to_str().ok());
        if let Some(region) = region.filter(|region| *region != self.bucket.region()) {
            return Err(BucketError::Refused(format!("{why}; the bucket's region is {region}")));
        }

        // A refusal is not final if the next request will be signed for another time, or with other keys.
        let code = xml_text(&text, "Code").unwrap_or_default();
        if was_skewed || self.credentials.renew(code, self.server_time()) {
            return Err(BucketError::Unavailable(why));
        }
        Err(BucketError::Refused(why))
    }

    /// Takes over the server's time from a response. Returns whether requests were signed for another time.
    fn follow_clock(&self, response: &Response<Body>) -> bool {
        let parser = jiff::fmt::rfc2822::DateTimeParser::new();
        let date =
            response.headers().get("date").and_then(|date| parser.parse_timestamp(date).ok());
        let Some(date) = date else { return false };

        let skew_s = date.as_second() - Timestamp::now().as_second();
        let earlier_skew_s = self.skew_s.swap(skew_s, Ordering::Relaxed);
        (skew_s - earlier_skew_s).abs() >= SKEW_S_MAX
    }

    /// Returns the error that a response's status and body stand for.
    fn classify(&self, key: &str, status: u16, body: &str) -> BucketError {
        let code = xml_text(body, "Code").unwrap_or_default();
        let message = xml_text(body, "Message").unwrap_or_default();

        // The server's words end up in logs and on terminals.
        let quoted = format!("{code} {message}");
        let printable = quoted.chars().filter(|character| !character.is_control());
        let quoted: String = printable.take(MESSAGE_CHARS_MAX).collect();
        let text = format!("{} returned {status} {quoted}", self.server);
        let text = text.trim_end_matches([' ', '.']).to_owned();

        // A bare 404 may come from a proxy, so only the code proves that an object is missing.
        match (status, code) {
            (_, "NoSuchKey") => BucketError::Missing(key.to_owned()),
            (416, _) => BucketError::Damaged(key.to_owned()),
            (200 | 408 | 429 | 500 | 502..=504, _)
            | (_, "RequestTimeout" | "BadDigest" | "IncompleteBody" | "OperationAborted") => {
                BucketError::Unavailable(text)
            }
            _ => BucketError::Refused(text),
        }
    }
}

impl S3Options {
    /// Returns the address of the bucket with this name, or `None` if the endpoint is no web address.
    fn bucket(&self, name: &str) -> Option<Bucket> {
        let aws_endpoint = || format!("https://s3.{}.{}", self.region, self.aws_domain());
        let url = Url::parse(&self.endpoint.clone().unwrap_or_else(aws_endpoint)).ok()?;

        // AWS's certificate does not cover a bucket with a dot in its name, and an IP address has no subdomains.
        let prefers_path =
            self.is_path_style.unwrap_or_else(|| self.endpoint.is_some() || name.contains('.'));
        let has_domain = matches!(url.host(), Some(Host::Domain(_)));
        let style =
            if prefers_path || !has_domain { UrlStyle::Path } else { UrlStyle::VirtualHost };
        Bucket::new(url, style, name.to_owned(), self.region.clone()).ok()
    }

    /// Returns where a web identity is traded for keys. Servers other than AWS's do that at their own endpoint.
    fn sts_url(&self) -> String {
        match &self.endpoint {
            Some(endpoint) if !endpoint.contains(self.aws_domain()) => endpoint.clone(),
            _ => format!("https://sts.{}.{}", self.region, self.aws_domain()),
        }
    }

    fn aws_domain(&self) -> &'static str {
        if self.region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" }
    }
}

fn with_timeout<B>(request: RequestBuilder<B>, timeout: Duration) -> RequestBuilder<B> {
    request.config().timeout_global(Some(timeout)).build()
}

fn invalid_endpoint() -> BucketError {
    BucketError::Refused("the archive's endpoint is not an http:// or https:// URL".to_owned())
}

/// Reads the response to `ListObjectsV2`. A subfolder has the size 0.
fn parse_listing(text: &str) -> Option<ListingPage> {
    let listing = ListObjectsV2::parse_response(&in_aws_namespace(text)).ok()?;
    let last_part =
        |key: &str| key.trim_end_matches('/').rsplit('/').next().unwrap_or_default().to_owned();

    // Some consoles make an empty object for each folder, with a slash at its end.
    let objects = listing.contents.iter().filter(|object| !object.key.ends_with('/'));
    let objects = objects.map(|object| (last_part(&object.key), object.size.unwrap_or(0)));
    let folders = listing.common_prefixes.iter().map(|folder| (last_part(&folder.prefix), 0));
    Some(ListingPage {
        names: objects.chain(folders).collect(),
        next: listing.next_continuation_token,
    })
}

/// Replaces a listing's XML namespace by AWS's, the only one that the parser accepts. Google Cloud Storage has another,
/// and some servers none.
fn in_aws_namespace(listing: &str) -> String {
    let content =
        listing.split_once("<ListBucketResult").and_then(|(_, rest)| rest.split_once('>'));
    match content {
        Some((_, content)) => format!("<ListBucketResult xmlns=\"{AWS_NAMESPACE}\">{content}"),
        None => listing.to_owned(),
    }
}

const AWS_NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";
/// A whole piece at 250 kbit/s.
const PIECE_TIMEOUT: Duration = Duration::from_secs(270);
const RANGE_TIMEOUT: Duration = Duration::from_secs(5);
const SMALL_TIMEOUT: Duration = Duration::from_secs(30);
const SIGNATURE_LIFE: Duration = Duration::from_secs(600);
const SKEW_S_MAX: i64 = 30;
const MESSAGE_CHARS_MAX: usize = 300;
