//! TLS, authentication and redirects.

use super::support::{ScrapeSite, await_series, await_text, job, mock, query, respond};
use std::sync::atomic::{AtomicU32, Ordering};

#[test]
fn certificates_are_checked_presented_and_read_again() {
    let mut site = ScrapeSite::new("tls");
    let [_, client_pem] = ["server", "client"].map(|name| {
        let made = rcgen::generate_simple_self_signed([name.to_owned()]).expect("a certificate");
        site.write(&format!("{name}.crt"), &made.cert.pem());
        site.write(&format!("{name}.key"), &made.signing_key.serialize_pem());
        made.cert.pem()
    });
    site.write("web.yml", "tls_server_config: {cert_file: server.crt, key_file: server.key, client_auth_type: RequireAnyClientCert}");
    let node = site
        .serve("prometheus-node-exporter --collector.disable-defaults --web.config.file=web.yml");
    std::fs::copy(site.folder.path().join("server.crt"), site.folder.path().join("ca.crt"))
        .expect("a copy");
    let with = |name, tls: &str| {
        job(
            name,
            &node.address,
            &format!(
                "scheme: https, tls_config: {{{}}}",
                tls.replace("OWN", "cert_file: client.crt, key_file: client.key")
            ),
        )
    };
    site.write_jobs(&[
        with("good", "ca_file: ca.crt, server_name: server, OWN"),
        with("good_unchecked", "insecure_skip_verify: true, OWN"),
        with("misnamed", "ca_file: ca.crt, OWN"),
        with("untrusted", "server_name: server, OWN"),
        with("anonymous", "insecure_skip_verify: true"),
    ]);

    let (_strobe, client) = site.strobe("scrape-tls");
    await_series(&client, r#"up{job=~"good.*"} == 1 or up{job!~"good.*"} == 0"#, 5);
    await_text(&client, "targets?pool=untrusted", "tls_config.ca_file");
    site.write("ca.crt", &client_pem);
    await_text(&client, "targets?pool=good", "certificate");
}

#[test]
fn logins_reach_only_their_own_host_and_no_answer() {
    static TOKENS: AtomicU32 = AtomicU32::new(0);
    let site = ScrapeSite::new("logins");
    let server = mock(|head, stream| match head.split(' ').nth(1) {
        Some("/token") => respond(
            stream,
            "200 OK",
            &format!(
                r#"{{"access_token":"t{}","expires_in":600}}"#,
                TOKENS.fetch_add(1, Ordering::Relaxed)
            ),
        ),
        Some("/near") => respond(stream, "302 Found\r\nLocation: metrics", ""),
        Some("/far") => respond(
            stream,
            &format!("302 Found\r\nLocation: http://localhost:{}/", stream.local_addr()?.port()),
            "",
        ),
        _ => respond(
            stream,
            "200 OK",
            &format!(
                "seen{{login={:?}}} 1",
                head.lines().find_map(|it| it.strip_prefix("authorization: ")).unwrap_or("none")
            ),
        ),
    });
    site.write("token", "first\r\n");
    let jobs = [
        ["basic", "basic_auth: {username: a, password: hunter2}", "basic ytpodw50zxiy"],
        ["file", "authorization: {type: Key, credentials_file: token}", "key first"],
        ["near", "bearer_token: hunter2, metrics_path: /near", "bearer hunter2"],
        ["far", "bearer_token: hunter2, metrics_path: /far", "none"],
        [
            "oauth",
            &format!(
                "oauth2: {{client_id: a, client_secret: hunter2, token_url: 'http://{server}/token'}}"
            ),
            "bearer t[0-9]",
        ],
    ];
    site.write_jobs(&jobs.map(|[name, options, _]| job(name, &server, options)));
    let (strobe, client) = site.strobe("scrape-logins");
    for [name, _, login] in jobs {
        await_series(
            &client,
            &format!("count_over_time(seen{{job='{name}',login=~'{login}'}}[1m]) > 1"),
            1,
        );
    }

    site.write("token", "second");
    await_series(&client, "seen{login='key second'}", 1);
    assert!(query(&client, "seen{login='key first'}").is_empty());
    let shown = ["targets", "/api/v1/targets", "/api/v1/status/config", "/api/v1/status/flags"]
        .map(|path| client.json(path).to_string());
    assert!(!(shown.concat() + &strobe.output()).contains("hunter2"));
}

#[test]
fn the_check_names_each_missing_file() {
    let site = ScrapeSite::new("missing");
    site.write_jobs(&[
        job("a", "h", "bearer_token_file: lost1, tls_config: {ca_file: lost2}"),
        job("b", "h", "http_sd_configs: [{url: 'http://h', basic_auth: {password_file: lost3}}]"),
        job("c", "h", "file_sd_configs: [{files: [lost4.yml]}]"),
    ]);
    let (_, printed, _) = strobe_tests::run("strobe", &["config", "check", &site.file]);
    assert_eq!(printed.matches("/lost").count(), 4, "{printed}");
}
