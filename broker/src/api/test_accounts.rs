//! Users, keys and their requests, for tests on a broker in this process.

use super::dispatch::answer_http;
use super::route_tests::TestBroker;
use serde_json::Value;
use strobe_broker_base::http::requester::RequesterRole;
use strobe_promql::CallerHandle;
use strobe_wire::message::{ApiRequest, ApiResponse, HttpAnswer, RequestOrigin};

impl TestBroker {
    /// Sends `METHOD URL`. A URL without a leading slash is below `/api/strobe/v1/`.
    pub(super) fn http(&self, origin: &RequestOrigin, request: &str) -> HttpAnswer {
        let (method, url) = request.split_once(' ').unwrap();
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let path = [if path.starts_with('/') { "" } else { "/api/strobe/v1/" }, path].concat();
        let request =
            ApiRequest { method: method.into(), path, query: query.into(), ..Default::default() };
        answer_http(&self.0.services, &request, &origin.clone().into(), &CallerHandle::default())
    }

    pub(crate) fn status(&self, origin: &RequestOrigin, request: &str) -> u16 {
        self.http(origin, request).response.status
    }

    pub(crate) fn get(&self, origin: &RequestOrigin, url: &str) -> Value {
        success(&self.http(origin, &format!("GET {url}")).response)
    }

    /// Makes a change as the owner.
    pub(crate) fn change(&self, url: &str) -> Value {
        success(&self.ask(RequesterRole::Owner, "POST", &format!("/api/strobe/v1/{url}")))
    }

    pub(super) fn add_user(&self, name: &str, role: &str) {
        self.change(&format!("users/add?name={name}&role={role}&password={PASSWORD}"));
    }

    pub(super) fn create_key(&self, params: &str) -> RequestOrigin {
        with_key(self.change(&format!("keys/create?{params}"))["secret"].as_str().unwrap())
    }

    /// Returns the request that redeems a new local link.
    pub(super) fn local_link(&self) -> String {
        let link = self.change("local-sign-in/link");
        format!("POST {}", link["path"].as_str().unwrap().trim_start_matches("/#/"))
    }

    pub(super) fn redeem(&self, link: &str) -> RequestOrigin {
        let answer = success(&self.http(&local_browser(), link).response);
        let authorization = format!("Bearer {}", answer["credential"].as_str().unwrap());
        RequestOrigin { authorization, ..local_browser() }
    }

    pub(crate) fn sign_in(&self, name: &str) -> RequestOrigin {
        let request = format!("POST sign-in?name={name}&password={PASSWORD}");
        with_cookies(&self.http(&stranger(), &request))
    }
}

pub(super) fn stranger() -> RequestOrigin {
    RequestOrigin { asks_sign_in: true, address: "127.0.0.1:1".into(), ..RequestOrigin::default() }
}

pub(super) fn local_browser() -> RequestOrigin {
    RequestOrigin { asks_sign_in: false, ..stranger() }
}

pub(super) fn with_key(secret: &str) -> RequestOrigin {
    RequestOrigin { authorization: format!("Bearer {secret}"), ..stranger() }
}

pub(super) fn with_cookies(answer: &HttpAnswer) -> RequestOrigin {
    success(&answer.response);
    let pairs = answer.headers.iter().filter_map(|header| header.value.split(';').next());
    RequestOrigin { cookie: pairs.collect::<Vec<_>>().join("; "), ..stranger() }
}

fn success(response: &ApiResponse) -> Value {
    assert_eq!(response.status, 200, "{}", String::from_utf8_lossy(&response.body));
    serde_json::from_slice(&response.body).unwrap()
}

pub(crate) const PASSWORD: &str = "only-for-tests";
