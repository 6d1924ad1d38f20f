//! A mock of S3 on loopback that can misbehave. The tests of whole programs use a real server.

mod protocol;
mod rounds;

use crate::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use tiny_http::{Header, Response, Server};

struct MockS3 {
    url: String,
    server: Arc<Server>,
    state: Arc<Mutex<MockState>>,
}

#[derive(Default)]
struct MockState {
    objects: BTreeMap<String, Vec<u8>>,
    /// Each with its method, decoded URL, headers, and a form's body.
    requests: Vec<String>,
    #[expect(clippy::type_complexity, reason = "it answers in the server's place")]
    fault: Option<Box<dyn FnMut(&str) -> Option<Reply> + Send>>,
    date: Option<&'static str>,
}

struct Reply(u16, Vec<u8>);

fn error(status: u16, code: &str) -> Reply {
    Reply(status, format!("<Error><Code>{code}</Code></Error>").into())
}

impl MockS3 {
    fn start() -> Self {
        let server = Arc::new(Server::http("127.0.0.1:0").unwrap());
        let mock = Self {
            url: format!("http://{}", server.server_addr()),
            server: server.clone(),
            state: Arc::default(),
        };
        let state = mock.state.clone();
        std::thread::spawn(move || {
            for mut request in server.incoming_requests() {
                let mut state = state.lock().unwrap();
                let Reply(status, body) = state.answer(&mut request);
                let mut response = Response::from_data(body).with_status_code(status);
                state.date.into_iter().for_each(|date| {
                    response.add_header(Header::from_bytes("Date", date).unwrap());
                });
                drop(request.respond(response));
            }
        });
        mock
    }

    fn state(&self) -> MutexGuard<'_, MockState> {
        self.state.lock().unwrap()
    }

    fn set_fault(&self, fault: impl FnMut(&str) -> Option<Reply> + Send + 'static) {
        self.state().fault = Some(Box::new(fault));
    }

    fn target(&self) -> ArchiveTarget {
        self.target_with("AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret", false)
    }

    /// The metadata service is always this mock.
    fn target_with(&self, variables: &str, may_use_metadata: bool) -> ArchiveTarget {
        let variables = format!("{variables} AWS_EC2_METADATA_SERVICE_ENDPOINT={}", self.url);
        let environment = variables
            .split(' ')
            .filter_map(|it| it.split_once('='))
            .map(|it| (it.0.into(), it.1.into()))
            .collect();
        let connect = |_: Option<&_>| {
            Ok(ureq::Agent::config_builder()
                .proxy(None)
                .http_status_as_error(false)
                .max_idle_connections(0)
                .build()
                .into())
        };
        let credentials = CredentialSources { file: None, environment, may_use_metadata, connect };
        let options = S3Options {
            endpoint: Some(self.url.clone()),
            region: "here".into(),
            is_path_style: None,
            credentials,
        };
        ArchiveTarget::new(&"s3://b/p".parse().unwrap(), options, Arc::default()).unwrap()
    }
}

impl Drop for MockS3 {
    fn drop(&mut self) {
        self.server.unblock();
    }
}

impl MockState {
    fn answer(&mut self, request: &mut tiny_http::Request) -> Reply {
        let mut body = Vec::new();
        request.as_reader().read_to_end(&mut body).unwrap();
        let url = url::Url::parse(&format!("http://mock{}", request.url())).unwrap();
        let query: BTreeMap<_, _> = url.query_pairs().into_owned().collect();
        let headers = Vec::from_iter(request.headers().iter().map(ToString::to_string));
        let form =
            String::from_utf8_lossy(if request.method().as_str() == "POST" { &body } else { &[] });
        let line = format!("{} {} {query:?} {headers:?} {form}", request.method(), url.path());
        self.requests.push(line.clone());
        if let Some(reply) = self.fault.as_mut().and_then(|fault| fault(&line)) {
            return reply;
        }

        let key = url.path().trim_start_matches("/b/");
        match (request.method().as_str(), self.objects.get(key)) {
            ("PUT", _) => drop(self.objects.insert(key.into(), body)),
            ("DELETE", _) => drop(self.objects.remove(key)),
            _ if key.is_empty() => {
                return self.list(&query["prefix"], query.get("continuation-token"));
            }
            (_, None) => return error(404, "NoSuchKey"),
            (_, Some(object)) => {
                return match headers
                    .iter()
                    .find_map(|it| it.strip_prefix("range: bytes=")?.split_once('-'))
                {
                    Some((first, last)) => {
                        Reply(206, object[first.parse().unwrap()..=last.parse().unwrap()].into())
                    }
                    None => Reply(200, object.clone()),
                };
            }
        }
        Reply(200, Vec::new())
    }

    /// Returns three names a page.
    fn list(&self, prefix: &str, token: Option<&String>) -> Reply {
        let entries = self.objects.iter().filter_map(|(key, body)| {
            Some(match key.strip_prefix(prefix)?.split_once('/') {
                Some((folder, _)) => {
                    format!("<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>")
                }
                None => format!("<Contents><Key>{key}</Key><Size>{}</Size></Contents>", body.len()),
            })
        });
        let entries = BTreeSet::from_iter(entries);
        let next = token.map_or(0, |token| token.parse().unwrap()) + 3;
        let more = format!(
            "<IsTruncated>{}</IsTruncated><NextContinuationToken>{next}</NextContinuationToken>",
            next < entries.len()
        );
        let page = String::from_iter(entries.into_iter().skip(next - 3).take(3));
        Reply(200, format!("<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{page}{more}</ListBucketResult>").into())
    }
}
