//! Single requests, addresses and credentials.

use super::*;
use crate::credentials::parse_file;
use proptest::prelude::*;
use std::fs;
use strobe_test_support::TestDir;

fn put(target: &ArchiveTarget) -> Result<(), String> {
    target.put("a".into(), "body".into()).map_err(|why| why.to_string())
}

#[test]
fn throttling_and_errors_inside_a_200_are_retried() {
    let mock = MockS3::start();
    let mut replies =
        vec![error(503, "SlowDown"), error(200, "InternalError"), error(400, "BadDigest")];
    mock.set_fault(move |_| replies.pop());
    put(&mock.target()).unwrap();
    assert_eq!(mock.state().objects["p/a"], b"body");
}

#[test]
fn a_refusal_is_not_retried_and_quotes_no_signature() {
    let mock = MockS3::start();
    mock.set_fault(|_| Some(error(403, "QuotaExceeded")));
    assert_eq!(put(&mock.target()), Err(format!("{} returned 403 QuotaExceeded", mock.url)));
    assert_eq!(mock.state().requests.len(), 1);
}

#[test]
fn a_web_page_or_a_missing_bucket_is_no_empty_listing() {
    let mock = MockS3::start();
    for (status, body) in
        [(200, "<html>Welcome</html>"), (404, "<Error><Code>NoSuchBucket</Code></Error>")]
    {
        mock.set_fault(move |_| Some(Reply(status, body.into())));
        assert!(!mock.target().list("").unwrap_err().is_loss());
    }
}

#[test]
fn requests_are_signed_by_the_clock_of_the_server() {
    let mock = MockS3::start();
    mock.state().date = Some("Sun, 09 Sep 2001 01:46:40 GMT");
    mock.set_fault(|request| {
        (!request.contains("20010909T0146")).then(|| error(403, "RequestTimeTooSkewed"))
    });
    assert_eq!(put(&mock.target()), Ok(()));
}

#[test]
fn expired_keys_are_replaced_from_their_file() {
    let (mock, dir) = (MockS3::start(), TestDir::new("keys"));
    let save = |key| {
        fs::write(dir.join("keys"), format!("aws_access_key_id={key}\naws_secret_access_key=s"))
            .unwrap();
    };
    let target =
        mock.target_with(&format!("AWS_SHARED_CREDENTIALS_FILE={}/keys", dir.display()), false);
    mock.set_fault(|request| request.contains("OLD/").then(|| error(400, "ExpiredToken")));
    save("OLD");
    assert!(put(&target).unwrap_err().contains("ExpiredToken"));
    save("NEW");
    assert_eq!(put(&target), Ok(()));
}

#[test]
fn a_web_identity_is_traded_for_keys_once() {
    let (mock, dir) = (MockS3::start(), TestDir::new("identity"));
    fs::write(dir.join("token"), "jwt\n").unwrap();
    let keys = "<AccessKeyId>A</AccessKeyId><SecretAccessKey>B</SecretAccessKey><SessionToken>C+</SessionToken>\
        <Expiration>2999-01-01T00:00:00Z</Expiration>";
    mock.set_fault(move |request| {
        request.ends_with("WebIdentityToken=jwt&RoleArn=role").then(|| Reply(200, keys.into()))
    });
    let target = mock.target_with(
        &format!("AWS_ROLE_ARN=role AWS_WEB_IDENTITY_TOKEN_FILE={}/token", dir.display()),
        false,
    );
    put(&target).and_then(|()| put(&target)).unwrap();
    let has_token = Vec::from_iter(
        mock.state().requests.iter().map(|it| it.contains(r#"Security-Token": "C+""#)),
    );
    assert_eq!(has_token, [false, true, true]);
}

/// Gives out other keys at each request, after the errors in `failures`.
fn with_web_identity(
    mock: &MockS3,
    dir: &TestDir,
    mut failures: Vec<Reply>,
    fault: impl Fn(&str) -> Option<Reply> + Send + 'static,
) -> ArchiveTarget {
    fs::write(dir.join("token"), "jwt").unwrap();
    let mut issued = 0;
    mock.set_fault(move |request| {
        if !request.contains("WebIdentityToken") {
            return fault(request);
        }
        issued += 1;
        let keys = format!(
            "<AccessKeyId>KEY{issued}</AccessKeyId><SecretAccessKey>B</SecretAccessKey>\
             <Expiration>2999-01-01T00:00:00Z</Expiration>"
        );
        failures.pop().or_else(|| Some(Reply(200, keys.into())))
    });
    mock.target_with(&format!("AWS_WEB_IDENTITY_TOKEN_FILE={}/token", dir.display()), false)
}

/// A denial that looked like an outage would stop all uploads.
#[test]
fn a_denial_stays_one_although_each_renewal_gives_other_keys() {
    let (mock, dir) = (MockS3::start(), TestDir::new("denied"));
    let target = with_web_identity(&mock, &dir, Vec::new(), |_| Some(error(403, "AccessDenied")));
    assert!(matches!(target.put("a".into(), "body".into()), Err(BucketError::Refused(_))));
    assert_eq!(mock.state().requests.len(), 2);
}

#[test]
fn temporary_keys_that_have_expired_early_are_replaced() {
    let (mock, dir) = (MockS3::start(), TestDir::new("expired"));
    let expire_first =
        |request: &str| request.contains("KEY1/").then(|| error(400, "ExpiredToken"));
    assert_eq!(put(&with_web_identity(&mock, &dir, Vec::new(), expire_first)), Ok(()));
}

#[test]
fn passing_errors_of_sts_are_retried_and_others_are_not() {
    let (mock, dir) = (MockS3::start(), TestDir::new("sts"));
    let passing =
        vec![error(400, "IDPCommunicationError"), error(400, "Throttling"), error(503, "")];
    assert_eq!(put(&with_web_identity(&mock, &dir, passing, |_| None)), Ok(()));

    let denied = with_web_identity(&mock, &dir, vec![error(403, "AccessDenied")], |_| None);
    assert_eq!(put(&denied), Err("no credentials from STS: 403 AccessDenied".to_owned()));
}

#[test]
fn a_container_gets_keys_from_its_endpoint_unless_others_are_set() {
    let (mock, dir) = (MockS3::start(), TestDir::new("container"));
    fs::write(dir.join("token"), "from-file\n").unwrap();
    mock.set_fault(|request| {
        let keys = r#"{"AccessKeyId":"OF-POD","SecretAccessKey":"s","Token":"t"}"#;
        let status = if request.contains("authorization: from-file") { 200 } else { 401 };
        request.starts_with("GET /v1/credentials").then(|| Reply(status, keys.into()))
    });
    let container = format!(
        "AWS_CONTAINER_CREDENTIALS_FULL_URI={}/v1/credentials AWS_CONTAINER_AUTHORIZATION_TOKEN=unused \
         AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE={}/token",
        mock.url,
        dir.display()
    );

    for (more, key) in [("", "OF-POD/"), (" AWS_ACCESS_KEY_ID=OWN AWS_SECRET_ACCESS_KEY=s", "OWN/")]
    {
        put(&mock.target_with(&(container.clone() + more), false)).unwrap();
        assert!(mock.state().requests.last().unwrap().contains(key));
    }
}

#[test]
fn listings_are_read_in_any_namespace() {
    let mock = MockS3::start();
    for namespace in [" xmlns='http://doc.s3.amazonaws.com/2006-03-01'", ""] {
        let listing = format!(
            "<?xml version='1.0' encoding='UTF-8'?><ListBucketResult{namespace}><Name>b</Name><Prefix>p/</Prefix>\
             <KeyCount>2</KeyCount><IsTruncated>false</IsTruncated><Contents><Key>p/a</Key><Generation>17</Generation>\
             <MetaGeneration>1</MetaGeneration><Size>4</Size></Contents>\
             <CommonPrefixes><Prefix>p/folder/</Prefix></CommonPrefixes></ListBucketResult>"
        );
        mock.set_fault(move |_| Some(Reply(200, listing.clone().into())));
        assert_eq!(mock.target().list("").unwrap(), [("a".into(), 4), ("folder".into(), 0)].into());
    }
}

#[test]
fn instance_metadata_is_asked_only_if_enabled() {
    let mock = MockS3::start();
    assert!(put(&mock.target_with("", false)).unwrap_err().starts_with("no S3 credentials"));
    assert!(mock.state().requests.is_empty());

    mock.set_fault(|request| {
        let body = match request.split(' ').nth(1)?.strip_prefix("/latest/")? {
            "api/token" => "imds",
            _ if !request.contains("metadata-token: imds") => return Some(error(401, "")),
            "meta-data/iam/security-credentials/" => "role",
            _ => r#"{"AccessKeyId":"FROM-ROLE","SecretAccessKey":"s","Token":"t"}"#,
        };
        Some(Reply(200, body.into()))
    });
    put(&mock.target_with("", true)).unwrap();
    assert!(mock.state().requests[3].contains("FROM-ROLE/"));
}

#[test]
fn credential_files_are_read_as_people_write_them() {
    for text in [
        "[other]\naws_session_token=x\n[ default ] # mine\r\naws_access_key_id = K ; new\r\n#aws_access_key_id=old\r\naws_secret_access_key=S/+=\r\n",
        "export AWS_ACCESS_KEY_ID=\"K\"\nAWS_SECRET_ACCESS_KEY='S/+='\nAWS_SESSION_TOKEN=",
    ] {
        assert_eq!(
            parse_file(text, "default"),
            Some(rusty_s3::Credentials::new("K", "S/+=")),
            "{text}"
        );
    }
}

#[test]
fn mistyped_addresses_are_not_taken_for_directories() {
    for text in [
        "",
        "s3://",
        "s3:/b",
        "gs://b",
        "https://host/b",
        "s3://key:secret@b",
        "s3://b/../a",
        "s3://b/a?region=x",
    ] {
        assert!(text.parse::<TargetAddress>().is_err(), "{text}");
    }
    assert_eq!(
        "s3://b//a b/c/".parse(),
        Ok(TargetAddress::S3 { bucket: "b".into(), prefix: "a b/c/".into() })
    );
}

proptest! {
    #[test]
    fn a_snapshot_is_accepted_only_with_paths_below_its_directory(path in "[a./]{0,6}") {
        let content = content::ContentId::of(b"");
        let file = snapshot::ArchivedFile { content, home: FolderId(1), stub: None, last_ms: 0, identity: [0; 2] };
        let snapshot = Snapshot { version: 1, files: [(path.clone(), file)].into(), ..Snapshot::default() };
        let is_below = !matches!(path.split('/').next(), Some("" | ".")) && !path.split('/').any(|part| part == "..");
        prop_assert_eq!(Snapshot::decode("", &snapshot.encode()).is_ok(), is_below);
    }
}
