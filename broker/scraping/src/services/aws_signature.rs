//! AWS Signature Version 4, for a form that is posted.

use data_encoding::HEXLOWER;
use ring::{digest, hmac};
use ureq::http::Uri;

#[derive(Clone)]
pub(super) struct AwsKeys {
    pub(super) access_key: String,
    pub(super) secret_key: String,
    pub(super) session_token: Option<String>,
}

/// Whom a request is for.
pub(super) struct AwsService<'a> {
    pub(super) name: &'static str,
    pub(super) region: &'a str,
    pub(super) uri: Uri,
}

impl AwsKeys {
    /// Returns all headers of the request.
    pub(super) fn sign(
        &self,
        service: &AwsService<'_>,
        form: &str,
        now: jiff::Timestamp,
    ) -> Vec<[String; 2]> {
        let time = now.strftime("%Y%m%dT%H%M%SZ").to_string();
        let host = service.uri.authority().map_or("", |it| it.as_str());
        let host = host.rsplit('@').next().unwrap_or(host);

        // They have to be in the order of their names.
        let mut headers = vec![["content-type", FORM_TYPE], ["host", host], ["x-amz-date", &time]];
        headers.extend(self.session_token.as_deref().map(|token| ["x-amz-security-token", token]));
        let names = Vec::from_iter(headers.iter().map(|[name, _]| *name)).join(";");
        let lines =
            String::from_iter(headers.iter().flat_map(|[name, value]| [*name, ":", *value, "\n"]));
        let request = ["POST", service.uri.path(), "", &lines, &names, &sha256(form)].join("\n");

        let date = now.strftime("%Y%m%d").to_string();
        let scope = [&date, service.region, service.name, "aws4_request"];
        let signed = [ALGORITHM, &time, &scope.join("/"), &sha256(&request)].join("\n");
        let first_key = format!("AWS4{}", self.secret_key).into_bytes();
        let signature = scope.into_iter().chain([signed.as_str()]).fold(first_key, |key, text| {
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), text.as_bytes()).as_ref().to_vec()
        });
        let authorization = format!(
            "{ALGORITHM} Credential={}/{}, SignedHeaders={names}, Signature={}",
            self.access_key,
            scope.join("/"),
            HEXLOWER.encode(&signature)
        );
        headers.push(["authorization", &authorization]);
        headers.into_iter().map(|pair| pair.map(str::to_owned)).collect()
    }
}

fn sha256(text: &str) -> String {
    HEXLOWER.encode(digest::digest(&digest::SHA256, text.as_bytes()).as_ref())
}

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const FORM_TYPE: &str = "application/x-www-form-urlencoded; charset=utf-8";
