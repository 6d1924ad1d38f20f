//! Certificates of dashboards and of people, judged by curl, whose TLS is not Strobe's.

use crate::access::client::{HttpClient, repeat};
use crate::access::support::{PASSWORD, StrobeSetup, TestStrobe, now_ms};
use serde_json::Value;
use std::fs;
use std::process::Command;
use strobe_tests::namespace::Segment;
use strobe_tests::{Folder, Process, binary, wait};
use strobe_wire::ids::HostId;
use strobe_wire::pki::{
    CertificateAuthority, CertificateRequest, CertificateRole, CertificateSubject, pem,
};

/// Returns the body, or nothing if the connection fails.
fn curl(authority: &str, url: &str, args: &[&str]) -> String {
    let mut curl = Command::new("curl");
    curl.args(["-qs", "--noproxy", "*", "--max-time", "60", "--cacert", authority, url]);
    String::from_utf8_lossy(&curl.args(args).output().expect("curl runs").stdout).into_owned()
}

/// Returns the name under which a client certificate is let in.
fn identity(strobe: &TestStrobe, certificate: &str) -> Option<String> {
    let url = format!("{}/api/strobe/v1/whoami", strobe.http.url());
    let answer = curl(&format!("{}/authority.crt", strobe.dir()), &url, &["--cert", certificate]);
    serde_json::from_str::<Value>(&answer).ok()?["identity"].as_str().map(str::to_owned)
}

/// Makes a key, a certificate for loopback that lasts an hour, and the authority's certificate.
fn ending_tonight(authority: &CertificateAuthority) -> [String; 3] {
    let request = CertificateRequest::generate().expect("a key");
    let names = ["localhost", "127.0.0.1", "::1"].map(str::to_owned);
    let certificate = authority.sign_dashboard(&request.csr_der, &names, now_s(), 3600);
    [
        pem("PRIVATE KEY", &request.key_der),
        pem("CERTIFICATE", &certificate.expect("signed")),
        pem("CERTIFICATE", authority.certificate_der()),
    ]
}

fn fleet_authority(strobe: &TestStrobe) -> CertificateAuthority {
    let loaded = CertificateAuthority::load(format!("{}/ca", strobe.dir()).as_ref());
    loaded.expect("readable").expect("the broker has made it")
}

fn now_s() -> u64 {
    now_ms().unsigned_abs() / 1000
}

#[test]
fn beyond_loopback_one_flag_gives_https_sign_in_and_a_link() {
    Segment::with(|segment| {
        let (server, folder) = (segment.machine(2), Folder::new("access-exposed"));
        let (log, state) = (folder.path().join("log"), format!("{}/state", folder.text()));
        let output = || fs::read_to_string(&log).unwrap_or_default();
        let start = |args: &[&str]| {
            drop(fs::remove_file(&log));
            let mut up = Command::new(binary("strobe"));
            up.args(["up", "--no-agent", "--listen", "0.0.0.0:7800", "--dir", &state]).args(args);
            let process = server.run(|| Process::start_logged(&mut up, &log));
            wait("the last line of the start", || output().contains("SHA-256"));
            process
        };
        let (address, authority) =
            (format!("{}:7800", server.address()), format!("{state}/authority.crt"));

        let mut strobe = start(&[]);
        let https = HttpClient::new(&address).trusting(&authority);
        assert_eq!([https.get("/api/v1/labels").status, https.get("/metrics").status], [401; 2]);
        assert_eq!(https.get("/authority.crt").text, fs::read_to_string(&authority).unwrap());
        assert!(
            output().contains(https.json("/-/certificate")["authority_sha256"].as_str().unwrap())
        );

        // The link is used as printed, so its host name has to be served, and to be in the certificate.
        let printed = output();
        let (_, rest) = printed.split_once("strobe user link ").unwrap();
        let dashboard = rest.lines().next().unwrap();
        let (_, link, _) =
            strobe_tests::run("strobe", &["user", "link", dashboard, "--dir", &state]);
        let (url, token) = link.trim().split_once("/#/setup?token=").unwrap();
        let form = format!("token={token}&name=first&password={}", PASSWORD.replace(' ', "+"));
        let args = ["-i", "--connect-to", &format!("::{address}"), "-d", &form];
        let answer = curl(&authority, &format!("{url}/api/strobe/v1/setup"), &args);
        assert!(answer.contains("Set-Cookie: __Host-strobe_session="), "{answer}");
        assert!(strobe.terminate());

        let mut strobe = start(&[]);
        assert!(!output().contains("user link") && !output().contains("is never"), "{}", output());
        assert!(strobe.terminate());

        let _strobe = start(&["--sign-in", "never", "--https", "always"]);
        assert!(output().contains("viz.sign_in is never"), "{}", output());
        https.json("/api/v1/labels");
    });
}

#[test]
fn plain_http_to_the_port_of_https_is_redirected_or_told_to_retry() {
    let strobe = TestStrobe::start("plain", &["--https", "always"]);
    let plain = HttpClient::new(&strobe.http.address);
    let page = plain.get("//other.example/?a=b");
    let location = format!("{}//other.example/?a=b", strobe.http.url());
    assert_eq!((page.status, page.header("Location")), (307, Some(&*location)));
    assert_eq!(plain.with_header("Host", "other.example").get("/").status, 421);

    let with_key = plain.with_key(&strobe.create_key("all", "administrator", ""));
    for answer in [with_key.get("/api/v1/labels"), with_key.write(&[], 1.0), plain.write(&[], 1.0)]
    {
        assert!(answer.status == 503 && answer.text.contains("https://"), "{answer:?}");
    }
}

#[test]
fn the_fleets_certificate_is_kept_until_it_is_due_damaged_or_lacks_a_name() {
    let mut strobe = TestStrobe::start("renewal", &["--https", "always"]);
    let file = format!("{}/dashboard.pem", strobe.dir());
    let is_kept = |strobe: &mut TestStrobe, text: &str| {
        assert!(strobe.broker.terminate());
        fs::write(&file, text).unwrap();
        strobe.restart();
        assert_eq!(strobe.http.json("/-/certificate")["ends_soon"], false);
        fs::read_to_string(&file).unwrap() == text
    };

    let first = fs::read_to_string(&file).unwrap();
    let due = ending_tonight(&fleet_authority(&strobe));
    assert!(is_kept(&mut strobe, &first));
    assert!(!is_kept(&mut strobe, &due.concat()));
    let (_, chain) = first.split_once("END PRIVATE KEY-----\n").unwrap();
    assert!(!is_kept(&mut strobe, &format!("{}{chain}", due[0])), "the key is another's");
    strobe.command_line.args(["--names", "strobe.example"]);
    assert!(!is_kept(&mut strobe, &first));
}

#[test]
fn brokers_that_join_take_on_the_clusters_authority() {
    let all = TestStrobe::start_cluster("joined", &["--https", "always"]);
    for strobe in &all {
        strobe.http.trusting(&format!("{}/authority.crt", all[0].dir())).json("whoami");
    }
}

#[test]
fn ones_own_certificate_is_warned_of_and_replaced_without_a_stop() {
    let folder = Folder::new("access-own-files");
    let files = ["key", "chain", "ca"].map(|name| format!("{}/{name}.pem", folder.text()));
    let [old, new] =
        [(); 2].map(|()| ending_tonight(&CertificateAuthority::create(now_s()).unwrap()));
    files.iter().zip(old).for_each(|(file, text)| fs::write(file, text).unwrap());

    let strobe = TestStrobe::start("own", &["--tls-key", &files[0], "--tls-cert", &files[1]]);
    let before = strobe.http.trusting(&files[2]);
    let status = before.json("/-/certificate");
    assert!(status["source"] == "files" && status["ends_soon"] == true, "{status}");
    assert!(strobe.wait_for_line("certificate expires at").contains(&files[1]));
    assert_eq!(before.get("/authority.crt").status, 404);
    let metrics = before.with_key(&strobe.create_key("reader", "viewer", "")).get("/metrics").text;
    assert!(metrics.contains(&format!("_expiry_timestamp_seconds {}\n", status["expires_s"])));

    // Between the two files of a renewal, the old pair stays. The new ones are saved as Windows does.
    let as_on_windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    fs::write(&files[1], as_on_windows(&new[1])).unwrap();
    strobe.wait_for_line("cannot be used with the key");
    before.json("whoami");

    let key: Vec<u8> = as_on_windows(&new[0]).encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(&files[0], key).unwrap();
    fs::write(&files[2], &new[2]).unwrap();
    repeat(|| strobe.http.trusting(&files[2]).get("whoami"), |answer| answer.status == 200);
}

#[test]
fn a_certificate_signs_in_its_user_and_no_namesake() {
    let strobe = TestStrobe::start("certificates", &["--set", "viz.client_ca=fleet"]);
    let [person, brief, host] =
        ["person", "brief", "identity"].map(|name| format!("{}/{name}.pem", strobe.folder.text()));
    let issue = |file, time| {
        strobe.command(&["user", "certificate", "agent", "--out", file, "--for", time])
    };
    assert!(issue(&person, "1d").unwrap_err().contains("no enabled user"));

    strobe.add_user("agent", "viewer", "");
    issue(&person, "1d").unwrap();
    assert!(issue(&person, "1d").unwrap_err().contains("--out"), "no key is overwritten");
    assert_eq!(identity(&strobe, &person).as_deref(), Some("agent"));
    issue(&brief, "1s").unwrap();
    wait("it expires", || identity(&strobe, &brief).is_none());

    // A host's certificate is of the same authority, and its common name is "agent" too.
    let subject = CertificateSubject { role: CertificateRole::Agent, host: HostId(1) };
    fleet_authority(&strobe)
        .issue(&subject, now_s(), 3600)
        .unwrap()
        .save(strobe.folder.path())
        .unwrap();
    assert_eq!(identity(&strobe, &host), None);

    strobe.owner("POST", "users/remove", &[("name", "agent")]).json();
    strobe.add_user("agent", "administrator", "");
    assert_eq!(identity(&strobe, &person), None);
}

#[test]
fn a_companys_authority_counts_for_as_long_as_it_is_in_the_file() {
    let folder = Folder::new("access-company-files");
    let path = |name: &str| format!("{}/{name}", folder.text());
    let make = |name: &str, more: &str| {
        let line = format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} \
             -keyout {name}.pem -out {name}.pem {more}"
        );
        let done = Command::new("openssl")
            .args(line.split_whitespace())
            .current_dir(folder.path())
            .output();
        assert!(done.as_ref().unwrap().status.success(), "{done:?}");
    };
    make("company", "");
    let config = format!("[viz]\nclient_ca = {:?}\n", path("company.pem"));
    let strobe = TestStrobe::start_with(
        "company",
        &StrobeSetup { config: &config, ..StrobeSetup::default() },
    );

    // A certificate has to be younger than its user, and its dates have whole seconds.
    strobe.add_user("reader", "viewer", "");
    let added_s = now_s();
    wait("the next second", || added_s + 1 < now_s());
    make("reader", "-CA company.pem -addext basicConstraints=CA:FALSE");
    assert_eq!(identity(&strobe, &path("reader.pem")).as_deref(), Some("reader"));

    make("company", "");
    wait("it is refused", || identity(&strobe, &path("reader.pem")).is_none());
}
