//! Single requests to an S3 server, and what its errors mean.

use crate::credentials::{CredentialCache, CredentialSources, xml_text};
use crate::error::BucketError;
use crate::target::{ListingPage, OBJECT_BYTES_MAX};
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
use ureq::{Agent, Body};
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
    /// For messages.
    server: String,
    agent: Agent,
    credentials: CredentialCache,
    /// How far the server's clock is ahead. Relaxed: it publishes no other data.
    skew_s: AtomicI64,
}

impl S3Client {
    pub(crate) fn new(name: &str, prefix: &str, options: S3Options) -> Result<Self, BucketError> {
        let S3Options { endpoint, region, is_path_style, credentials } = options;
        let invalid = || {
            BucketError::Refused(
                "the archive's endpoint is not an http:// or https:// URL".to_owned(),
            )
        };
        let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
        let sts = endpoint
            .clone()
            .filter(|it| !it.contains(domain))
            .unwrap_or_else(|| format!("https://sts.{region}.{domain}"));

        // AWS's certificate does not cover a bucket with a dot in its name.
        let is_path_style =
            is_path_style.unwrap_or_else(|| endpoint.is_some() || name.contains('.'));
        let url = Url::parse(&endpoint.unwrap_or_else(|| format!("https://s3.{region}.{domain}")))
            .map_err(|_| invalid())?;
        let has_name = matches!(url.host(), Some(Host::Domain(_)));
        let style = if is_path_style || !has_name { UrlStyle::Path } else { UrlStyle::VirtualHost };
        let bucket = Bucket::new(url, style, name.to_owned(), region).map_err(|_| invalid())?;

        let server = bucket.base_url().origin().ascii_serialization();
        let agent = (credentials.connect)(Some(&server.parse::<Uri>().map_err(|_| invalid())?))
            .map_err(BucketError::Refused)?;
        let credentials = CredentialCache::new(credentials, sts);
        Ok(Self {
            bucket,
            prefix: prefix.to_owned(),
            server,
            agent,
            credentials,
            skew_s: AtomicI64::new(0),
        })
    }

    pub(crate) fn put(&self, key: &str, body: &[u8]) -> Result<(), BucketError> {
        let (keys, object) = (self.keys()?, self.prefix.clone() + key);
        // The server refuses a body that does not match. Of all checksums, only this one is known everywhere.
        let sum = STANDARD.encode(Md5::digest(body));
        let mut action = self.bucket.put_object(Some(&keys), &object);
        action.headers_mut().insert("content-md5", sum.as_str());

        let request = self.agent.put(self.sign(&action)).header("content-md5", &sum);
        let response = request
            .content_type("application/octet-stream")
            .config()
            .timeout_global(Some(PIECE_TIMEOUT))
            .build()
            .send(body);
        self.read_text(key, response).map(drop)
    }

    pub(crate) fn get(
        &self,
        key: &str,
        range: Option<&Range<u64>>,
    ) -> Result<Vec<u8>, BucketError> {
        let (keys, object) = (self.keys()?, self.prefix.clone() + key);
        let request = self.agent.get(self.sign(&self.bucket.get_object(Some(&keys), &object)));
        let Some(&Range { start, end }) = range else {
            return self.read_body(
                key,
                request.config().timeout_global(Some(PIECE_TIMEOUT)).build().call(),
            );
        };

        let request = request.header("range", format!("bytes={start}-{}", end - 1));
        let response = request.config().timeout_global(Some(RANGE_TIMEOUT)).build().call();
        // A proxy may ignore the range (RFC 9110, 14.2).
        let is_whole = response.as_ref().is_ok_and(|it| it.status() == 200);
        let body = self.read_body(key, response)?;
        let [start, end] = [start, end].map(|at| usize::try_from(at).unwrap_or(usize::MAX));
        Ok(if is_whole { body.get(start..end).unwrap_or_default().to_vec() } else { body })
    }

    pub(crate) fn delete(&self, key: &str) -> Result<(), BucketError> {
        let (keys, object) = (self.keys()?, self.prefix.clone() + key);
        let request =
            self.agent.delete(self.sign(&self.bucket.delete_object(Some(&keys), &object)));
        self.read_text(key, request.config().timeout_global(Some(SMALL_TIMEOUT)).build().call())
            .map(drop)
    }

    pub(crate) fn list(
        &self,
        folder: &str,
        token: Option<&str>,
    ) -> Result<ListingPage, BucketError> {
        let (keys, prefix) = (self.keys()?, self.prefix.clone() + folder);
        let mut action = self.bucket.list_objects_v2(Some(&keys));
        action.with_prefix(prefix.as_str());
        action.with_delimiter("/");
        token.into_iter().for_each(|token| action.with_continuation_token(token));
        let request =
            self.agent.get(self.sign(&action)).config().timeout_global(Some(SMALL_TIMEOUT)).build();

        let text = self.read_text(folder, request.call()).map_err(|why| match why {
            BucketError::Missing(_) => BucketError::Refused(format!(
                "{} has no such bucket; the endpoint must not contain the bucket's name",
                self.server
            )),
            why => why,
        })?;
        let listed = ListObjectsV2::parse_response(&in_aws_namespace(&text)).map_err(|_| {
            BucketError::Unavailable(format!("{} returned no valid S3 listing", self.server))
        })?;
        let name =
            |key: &str| key.trim_end_matches('/').rsplit('/').next().unwrap_or_default().to_owned();
        let objects = listed
            .contents
            .iter()
            .filter(|it| !it.key.ends_with('/'))
            .map(|it| (name(&it.key), it.size.unwrap_or(0)));
        let folders = listed.common_prefixes.iter().map(|it| (name(&it.prefix), 0));
        Ok(ListingPage {
            names: objects.chain(folders).collect(),
            next: listed.next_continuation_token,
        })
    }

    fn server_time(&self) -> Timestamp {
        let now = Timestamp::now();
        now.checked_add(SignedDuration::from_secs(self.skew_s.load(Ordering::Relaxed)))
            .unwrap_or(now)
    }

    fn keys(&self) -> Result<Credentials, BucketError> {
        self.credentials.current(self.server_time())
    }

    fn sign<'a>(&'a self, action: &impl S3Action<'a>) -> String {
        // Some servers refuse a signature from their future, however near.
        let now = self.server_time();
        action
            .sign_with_time(
                SIGNATURE_LIFE,
                &now.checked_sub(SignedDuration::from_secs(SKEW_S_MAX)).unwrap_or(now),
            )
            .into()
    }

    /// S3 may report an error in the body of a 200, because it sends the status before it is done.
    fn read_text(
        &self,
        key: &str,
        response: Result<Response<Body>, ureq::Error>,
    ) -> Result<String, BucketError> {
        let text = String::from_utf8_lossy(&self.read_body(key, response)?).into_owned();
        if xml_text(&text, "Code").is_some() {
            Err(self.explain(key, 200, &text))
        } else {
            Ok(text)
        }
    }

    fn read_body(
        &self,
        key: &str,
        response: Result<Response<Body>, ureq::Error>,
    ) -> Result<Vec<u8>, BucketError> {
        let unreachable = |why: ureq::Error| {
            BucketError::Unavailable(format!("no answer from {}: {}", self.server, why.into_io()))
        };
        let mut response = response.map_err(unreachable)?;
        let was_skewed = self.follow_clock(&response).is_some();
        let body = response
            .body_mut()
            .with_config()
            .limit(OBJECT_BYTES_MAX)
            .read_to_vec()
            .map_err(unreachable)?;
        if response.status().is_success() {
            return Ok(body);
        }

        let region = response.headers().get("x-amz-bucket-region").and_then(|it| it.to_str().ok());
        let text = String::from_utf8_lossy(&body);
        let code = xml_text(&text, "Code").unwrap_or_default();
        match (self.explain(key, response.status().as_u16(), &text), region) {
            (BucketError::Refused(why), Some(region)) if region != self.bucket.region() => {
                Err(BucketError::Refused(format!("{why}; the bucket's region is {region}")))
            }
            (BucketError::Refused(why), _)
                if was_skewed || self.credentials.renew(code, self.server_time()) =>
            {
                Err(BucketError::Unavailable(why))
            }
            (error, _) => Err(error),
        }
    }

    /// Takes over the server's time. Returns `Some` if requests were signed for another.
    fn follow_clock(&self, response: &Response<Body>) -> Option<()> {
        let date = jiff::fmt::rfc2822::DateTimeParser::new()
            .parse_timestamp(response.headers().get("date")?)
            .ok()?;
        let skew_s = date.as_second() - Timestamp::now().as_second();
        ((skew_s - self.skew_s.swap(skew_s, Ordering::Relaxed)).abs() >= SKEW_S_MAX).then_some(())
    }

    fn explain(&self, key: &str, status: u16, body: &str) -> BucketError {
        let code = xml_text(body, "Code").unwrap_or_default();
        let said = format!("{code} {}", xml_text(body, "Message").unwrap_or_default());
        let said: String =
            said.chars().filter(|it| !it.is_control()).take(MESSAGE_CHARS_MAX).collect();
        let text = format!("{} returned {status} {said}", self.server)
            .trim_end_matches([' ', '.'])
            .to_owned();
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
