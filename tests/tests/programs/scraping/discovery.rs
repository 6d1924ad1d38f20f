//! Targets that come and go, reloads, and who may see them.

use super::support::{ScrapeSite, await_series, await_text, job, mock, operator, page, respond};
use crate::access::support::{StrobeSetup, TestStrobe};
use nix::sys::signal::Signal;
use serde_json::json;

#[test]
fn a_broken_source_keeps_its_targets_and_a_removed_target_goes_stale() {
    let site = ScrapeSite::new("sources");
    let path = site.folder.path().join("t.json");
    let lister = mock(move |_, stream| {
        respond(
            stream,
            "200 OK\r\nContent-Type: application/json",
            &std::fs::read_to_string(&path)?,
        )
    });
    site.write_jobs(&[
        "job_name: file, file_sd_configs: [{files: ['*.json']}]".to_owned(),
        format!(
            "job_name: http, http_sd_configs: [{{url: 'http://{lister}', refresh_interval: 1s}}]"
        ),
    ]);
    let (strobe, client) = site.strobe("scrape-sources");
    site.write(
        "t.json",
        &json!([{ "Targets": [page("m 1")], "LABELS": { "team": "red" } }]).to_string(),
    );
    await_series(&client, "m{team='red'}", 2);
    await_text(&client, "targets?search=t.json", "__meta_filepath");

    site.write("t.json", "[{\"targ");
    client.wait_for("targets", |it| {
        it["problems"][1].is_string() && it["targets"][1]["state"] == "up"
    });
    assert!(
        strobe
            .command(&["status"])
            .expect_err("it has a problem")
            .contains("its last targets are kept")
    );
    site.write("t.json", "[]");
    await_series(&client, "{team='red'}", 0);
}

#[test]
fn dns_records_become_targets() {
    let mut site = ScrapeSite::new("dns");
    let port = page("m 1").replace("127.0.0.1:", "");
    site.start(&format!("/usr/sbin/dnsmasq -d -C /dev/null -R -h -z -a 127.0.48.1 --local=/#/ --host-record=one.test,127.0.0.1 --srv-host=_m._tcp.test,one.test,{port}"), "127.0.48.1:53");
    site.write("resolv.conf", "nameserver 127.0.48.1\nsearch test\n");

    // The mount is seen only by this thread and the programs that it starts.
    nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNS).expect("the tests run as root");
    for line in ["mount --make-rprivate /", "mount --bind resolv.conf /etc/resolv.conf"] {
        assert!(site.command(line).status().expect("mount runs").success());
    }
    site.write_jobs(&[format!("job_name: dns, dns_sd_configs: [{{names: [_m._tcp.test, none.test]}}, {{names: [one], type: A, port: {port}}}]")]);
    let (_strobe, client) = site.strobe("scrape-dns");
    await_series(&client, &format!("m{{instance=~'(one.test|127.0.0.1):{port}'}}"), 2);
    await_text(&client, "targets", r#""__meta_dns_srv_record_target":"one.test.""#);
    assert_eq!(client.json("targets")["problems"], json!([]));
}

#[test]
fn a_reload_applies_a_valid_file_only_and_a_scope_hides_other_targets() {
    let site = ScrapeSite::new("reload");
    site.write_jobs(&[job("old", &page("m 1"), "")]);
    let setup = StrobeSetup {
        args: &["--prometheus-config", &site.file],
        viz_args: Some(&[]),
        ..StrobeSetup::default()
    };
    let strobe = TestStrobe::start_with("scrape-reload", &setup);
    let client = operator(&strobe);
    await_series(&client, "m", 1);

    site.write("prometheus.yml", "scrape_config: []");
    assert_eq!(client.post("/-/reload", &[]).status, 422);
    assert_eq!(client.json("/api/v1/status/runtimeinfo")["data"]["reloadConfigSuccess"], false);
    await_series(&client, "count_over_time(m[1m]) > 2", 1);

    let hidden = page("# HELP hidden Hidden.\nhidden 1");
    let jobs = [
        job("red", &page("m 1"), ""),
        job("hidden", &hidden, ""),
        job(
            "hidden_too",
            &hidden,
            "relabel_configs: [{target_label: a, replacement: b}, {action: drop}]",
        ),
    ];
    site.write("jobs.yml", &format!("scrape_configs: [{{{}}}]", jobs.join("}, {")));
    site.write("prometheus.yml", "global: {scrape_interval: 1s}\nscrape_config_files: [j*.yml]");
    strobe.broker.signal(Signal::SIGHUP);
    await_series(&client, "hidden or m{job='red'}", 2);
    await_series(&client, "{job='old'}", 0);
    let steps = strobe.command(&["targets", "--steps", "--state", "dropped"]).expect("a list");
    assert!(steps.ends_with("    + a=\"b\"\n  line 1: action: drop\n      dropped"), "{steps}");

    let red = strobe.with_key(&strobe.create_key("red", "viewer", r#"{job="red"}"#));
    await_text(&red, "targets", "\"red\"");
    for path in [
        "strobe/v1/targets",
        "v1/targets",
        "v1/targets/metadata",
        "v1/metadata",
        "v1/scrape_pools",
        "v1/status/config",
    ] {
        assert_eq!(
            [&client, &red].map(|it| it.get(&format!("/api/{path}")).text.contains("hidden")),
            [true, false],
            "{path}"
        );
    }
}
