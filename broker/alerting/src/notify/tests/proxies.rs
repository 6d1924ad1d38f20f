//! Requests through HTTP and SOCKS5 proxies. Each mock plays both the proxy and the server behind it.

use super::certificates::{tls_server, write_self_signed};
use super::fixture::{SendFixture, assert_has, assert_outcome};
use super::mock_service::{LoopbackServer, MockService, OK, serve_http};
use rustls::{ServerConnection, StreamOwned};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::{Arc, mpsc};
use strobe_rules::notification::DeliveryOutcome;
use strobe_rules::notification::DeliveryStatus::{Deferred, Delivered};

fn send(fixture: &mut SendFixture, url: &str, http_config: &str) -> DeliveryOutcome {
    fixture.send("webhook", &format!("url: '{url}', http_config: {{{http_config}}}"))
}

/// Squid's default rules deny CONNECT for every port but 443.
#[test]
fn plain_http_is_forwarded_in_absolute_form() {
    let proxy = MockService::start(&[OK]);
    let keys = format!("proxy_url: '{}'", proxy.url.replace("//", "//ops:s3%63ret@"));
    for (url, target, host) in [
        ("http://u:p@hooks.invalid:81/a?b=c d", "hooks.invalid:81/a?b=c%20d", "hooks.invalid:81"),
        ("http://hooks.invalid", "hooks.invalid/", "hooks.invalid"),
        ("http://[::1]:81/a", "[::1]:81/a", "[::1]:81"),
    ] {
        assert_outcome(&send(&mut SendFixture::new(), url, &keys), Delivered, "200");
        let request = proxy.next();
        assert_eq!(request.target(), format!("POST http://{target}"));
        assert_has(&request.head, &format!("host: {host}\r\n"));
        assert_has(&request.head, "proxy-authorization: Basic b3BzOnMzY3JldA==\r\n");
        assert_eq!(request.json()["status"], "firing");
    }
}

#[test]
fn a_refusal_of_the_proxy_is_named_and_tried_again() {
    for (url, answer, words) in [
        ("http://hooks.invalid", "407 Login|", "credentials in the proxy URL"),
        ("http://hooks.invalid", "503 Down|got b3BzOnMzY3JldA==", "got ***"),
        ("http://hooks.invalid", "503 Down|<html><title>No route</title>", "Unavailable No route"),
        ("https://hooks.invalid", "403 Forbidden|", "CONNECT returned status 403"),
        ("https://hooks.invalid", "hangs up", "cannot connect: proxy 127.0.0.1:"),
    ] {
        let proxy = MockService::start(&[answer]);
        let keys = format!("proxy_url: '{}'", proxy.url.replace("//", "//ops:s3cret@"));
        assert_outcome(&send(&mut SendFixture::new(), url, &keys), Deferred, words);
    }
}

#[test]
fn loopback_goes_around_the_proxy_only_with_no_proxy() {
    let service = MockService::start(&[OK]);
    let proxy = MockService::start(&["202 Accepted|"]);
    for (more, status) in [("", "202"), ("no_proxy: other.invalid", "200")] {
        let keys = format!("proxy_url: {}, {more}", proxy.url);
        assert_outcome(&send(&mut SendFixture::new(), &service.url, &keys), Delivered, status);
    }
}

#[test]
fn https_is_tunnelled_and_the_server_sees_nothing_meant_for_the_proxy() {
    let mut fixture = SendFixture::new();
    write_self_signed(&fixture, |_| ());
    let tls = tls_server(&fixture);
    let (heads, head) = mpsc::channel();
    let proxy = LoopbackServer::start(move |stream| {
        let session = || ServerConnection::new(Arc::clone(&tls)).unwrap();
        let mut outer = StreamOwned::new(session(), stream);
        let Ok(connect) = serve_http(&mut outer, "no response") else { return };
        outer.write_all(b"HTTP/1.0 200 Connection established\r\nVia: mock\r\n\r\n").unwrap();
        let request = serve_http(StreamOwned::new(session(), outer), OK).unwrap();
        heads.send([connect.head, request.head]).unwrap();
    });

    let keys = format!(
        "proxy_url: 'https://ops:s3cret@{}', proxy_connect_header: {{X-Team: [a, b]}},
         tls_config: {{ca_file: ca.pem}}",
        proxy.address
    );
    assert_outcome(&send(&mut fixture, "https://hooks.invalid/a", &keys), Delivered, "200");
    let [connect, request] = head.recv().unwrap();
    assert_eq!(
        connect,
        "CONNECT hooks.invalid:443 HTTP/1.1\r\nHost: hooks.invalid:443\r\n\
         Proxy-Authorization: Basic b3BzOnMzY3JldA==\r\nX-Team: a\r\nX-Team: b\r\n\r\n"
    );
    assert_has(&request, "POST /a HTTP/1.1\r\n");
    assert!(!request.to_lowercase().contains("proxy"), "{request}");
}

#[test]
fn a_socks5_proxy_gets_the_login_and_the_name() {
    let greeting: [&[u8]; 2] = [b"\x05\x01\x00", b"\x05\x00"];
    let offer: [&[u8]; 2] = [b"\x05\x02\x00\x02", b"\x05\x02"];
    let login: &[u8] = b"\x01\x03ops\x04p@ss";
    let by_name: &[u8] = b"\x05\x01\x00\x03\x0dhooks.invalid\x00\x51";
    let by_address: &[u8] = b"\x05\x01\x00\x01\x7f\x00\x00\x01\x00\x51";
    let granted: &[u8] = b"\x05\x00\x00\x03\x01p\x00\x00";
    let cases: [(_, _, Vec<[&[u8]; 2]>, _); 5] = [
        ("socks5://", "127.0.0.1", vec![greeting, [by_address, granted]], "200"),
        (
            "socks5h://ops:p%40ss@",
            HOST,
            vec![offer, [login, b"\x01\x00"], [by_name, granted]],
            "200",
        ),
        ("socks5://ops:p%40ss@", HOST, vec![offer, [login, b"\x01\x01"]], "password was rejected"),
        ("socks5://", HOST, vec![[greeting[0], b"\x05\xff"]], "authentication required"),
        ("socks5://", HOST, vec![greeting, [by_name, b"\x05\x02\x00\x01"]], "rules do not allow"),
    ];
    for (scheme, host, steps, words) in cases {
        let proxy = LoopbackServer::start(move |stream| drop(play(stream, &steps)));
        let keys = format!("proxy_url: '{scheme}{}'", proxy.address);
        let outcome = send(&mut SendFixture::new(), &format!("http://{host}:81/a"), &keys);
        assert_outcome(&outcome, if words == "200" { Delivered } else { Deferred }, words);
    }
}

/// Expects the first bytes of each step and answers with the second, then serves a request. Hangs up on a mismatch.
fn play(mut stream: TcpStream, steps: &[[&[u8]; 2]]) -> io::Result<()> {
    for [expected, answer] in steps {
        let mut received = vec![0; expected.len()];
        stream.read_exact(&mut received)?;
        if received != *expected {
            return Ok(());
        }
        stream.write_all(answer)?;
    }
    serve_http(stream, OK).map(drop)
}

const HOST: &str = "hooks.invalid";
