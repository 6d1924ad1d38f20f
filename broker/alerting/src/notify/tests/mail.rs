//! Mail to Debian's Exim, read back from its spool by Python's mail parser.

use super::chart::chart_of;
use super::fixture::{SendFixture, alert, assert_has, assert_outcome};
use super::mock_service::LoopbackServer;
use std::io::{BufRead, BufReader, Write};
use std::os::fd::OwnedFd;
use std::process::Command;
use std::time::Duration;
use strobe_broker_base::system::clock::{monotonic, sleep_until};
use strobe_rules::notification::DeliveryOutcome;
use strobe_rules::notification::DeliveryStatus::{Deferred, Delivered, Rejected, Unanswered};

pub(super) fn mail_fixture() -> SendFixture {
    let fixture = SendFixture::new();
    fixture.write_certificates();

    // Exim works as a user of its own, and refuses a configuration that others can write.
    let chmod = |args: &[&str]| {
        Command::new("chmod").args(args).current_dir(&fixture.dir).status().unwrap()
    };
    fixture.write(
        "exim.conf",
        include_str!("exim.conf").replace("FOLDER", fixture.dir.to_str().unwrap()),
    );
    assert!(chmod(&["-R", "a+rwX", "."]).success() && chmod(&["644", "exim.conf"]).success());
    fixture
}

/// Starts Exim for each connection, as inetd would, so that no free port has to be guessed.
pub(super) fn send_to_exim(fixture: &mut SendFixture, keys: &str) -> DeliveryOutcome {
    let config = fixture.dir.join("exim.conf");
    let tls_flag = keys.contains("force_implicit_tls").then_some("-tls-on-connect");
    let server = LoopbackServer::start(move |stream| {
        let mut exim = Command::new("/usr/sbin/exim4");
        exim.arg("-C").arg(&config).arg("-bs").args(tls_flag);
        exim.stdin(OwnedFd::from(stream.try_clone().unwrap())).stdout(OwnedFd::from(stream));
        exim.status().expect("Exim is installed: run scripts/setup test");
    });
    send_to(fixture, &server, keys)
}

fn send_to(fixture: &mut SendFixture, server: &LoopbackServer, keys: &str) -> DeliveryOutcome {
    let to = if keys.starts_with("to:") { "" } else { "to: ops@example.org, " };
    let from = if keys.contains("from:") { "" } else { "from: Strobe <strobe@example.org>, " };
    fixture.send("email", &format!("smarthost: {}, {from}{to}{keys}", server.address))
}

/// Sends a mail, and returns the decoded headers and texts of all its parts.
fn received(fixture: &mut SendFixture, keys: &str) -> String {
    let outcome = send_to_exim(fixture, keys);
    assert_outcome(&outcome, Delivered, "250 OK id=");
    let id = outcome.answer.split(['=', ';']).nth(1).unwrap();
    let output = Command::new("python3")
        .args(["-Xutf8", "-c", READ_MAIL, id])
        .arg(fixture.dir.join("exim.conf"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn the_default_mail_has_text_html_and_the_chart() {
    let mut fixture = mail_fixture();
    fixture.chart = chart_of(|step| Some(f64::from(step)));
    let mail = received(&mut fixture, "require_tls: false, threading: {enabled: true}");
    for part in [
        "Subject: [FIRING:1] DiskFull on db-1: /var is 93% full\n",
        "Message-ID: <5f0c@example.org>\n",
        "In-Reply-To: <group-",
        "\nWhat to do: Delete old logs",
        "<a href=\"http://strobe.example/#/alerts/link?token=acktoken\"",
        "<img src=\"cid:chart@strobe\"",
        "Content-ID: <chart@strobe>",
        "x89PNG",
    ] {
        assert_has(&mail, part);
    }
    assert!(!received(&mut fixture, "require_tls: false, html: ''").contains("text/html"));
}

#[test]
fn exim_sees_tls_a_login_and_a_client_certificate() {
    let mut fixture = mail_fixture();
    let login = "tls_config: {ca_file: ca.pem}, auth_username: strobe, auth_password: s3cret";
    for (keys, seen) in [
        ("require_tls: false", "esmtp "),
        (
            "tls_config: {insecure_skip_verify: true, server_name: other.example}",
            "esmtps certificate=0",
        ),
        (
            "tls_config: {ca_file: ca.pem, cert_file: client.pem, key_file: client.key}",
            "esmtps certificate=1",
        ),
        (login, "esmtpsa "),
        (&format!("{login}, hello: login.example.org"), "esmtpsa "),
        (&format!("{login}, force_implicit_tls: true"), "esmtpsa "),
    ] {
        assert_has(&received(&mut fixture, keys), &format!("X-Seen: {seen}"));
    }
    assert_outcome(&send_to_exim(&mut fixture, ""), Deferred, "set the CA");
    assert_outcome(&send_to_exim(&mut fixture, &login.replace("s3cret", "wrong")), Rejected, "535");
}

#[test]
fn refused_addresses_are_told_apart() {
    let mut fixture = mail_fixture();
    for (to, status, words) in [
        ("busy@example.org", Deferred, "451"),
        ("gone@example.org", Rejected, "550"),
        (
            "gone@example.org, \"Ops, night\" <ops@example.org>,",
            Delivered,
            "not sent to gone@example.org",
        ),
        ("root@localhost,Ops Team Nr. 2 <ops+2@example.org>", Delivered, "250"),
        ("{{ .CommonLabels.absent }}", Rejected, "`to` is not a mail address"),
    ] {
        assert_outcome(
            &send_to_exim(&mut fixture, &format!("to: '{to}', require_tls: false")),
            status,
            words,
        );
    }
}

/// A name may have a comment, and a list an empty entry. What passes `strobe alerts check` must also be deliverable.
#[test]
fn every_form_of_address_that_alertmanager_takes_is_delivered() {
    let mut fixture = mail_fixture();
    for (text, shown, recipients) in [
        (
            "Alertmanager (prod) <a@b.example>",
            r#""Alertmanager (prod)" <a@b.example>"#,
            "a@b.example",
        ),
        ("a@b.example,, ,c@d.example", "a@b.example, c@d.example", "a@b.example, c@d.example"),
        ("a@b.example (Ops)", "Ops <a@b.example>", "a@b.example"),
        ("ops: a@b.example, <c@d>;", "a@b.example, c@d", "a@b.example, c@d"),
        (r#""a \"b\" \\" <"c d"@e>, f@g"#, r#""a \"b\" \\" <"c d"@e>, f@g"#, "\"c d\"@e, f@g"),
        ("Jörg Größe <a@b.example>", "Jörg Größe <a@b.example>", "a@b.example"),
        ("=?iso-8859-1?q?J=F6rg?= <a@b.example>", "Jörg <a@b.example>", "a@b.example"),
    ] {
        let mail =
            received(&mut fixture, &format!("to: '{text}', from: '{text}', require_tls: false"));
        assert_has(&mail, &format!("\nFrom: {}\n", shown.split(", ").next().unwrap()));
        assert_has(&mail, &format!("\nTo: {shown}\n"));
        assert_has(&mail, &format!("to={recipients}\n"));
    }
}

#[test]
fn labels_stay_text_in_headers_and_html() {
    let mut fixture = mail_fixture();
    fixture.notification.alerts = vec![alert("ü<i>\r\nCc: other@example.org\r\n.\r\nend")];
    let keys = "require_tls: false, headers: {subject: '{{ .CommonLabels.host }}', X-Bad: '{{ .Absent }}'},
        html: '<body>{{ .CommonLabels.host }}', text: ''";
    let mail = received(&mut fixture, keys);
    assert_has(&mail, "Subject: ü<i>  Cc: other@example.org  .  end\n");
    assert_has(&mail, "to=ops@example.org\n");
    assert_has(
        &mail,
        "no field .Absent in this context</p>\nü&lt;i&gt;\nCc: other@example.org\n.\nend",
    );
}

#[test]
fn a_server_that_answers_a_byte_at_a_time_is_given_up() {
    let (running, stopped) = std::sync::mpsc::channel::<()>();
    let server = LoopbackServer::start(move |mut stream| {
        while stopped.try_recv().is_err() && stream.write_all(b"2").is_ok() {
            sleep_until(monotonic() + Duration::from_millis(20));
        }
    });
    let outcome = send_to(&mut SendFixture::new(), &server, "require_tls: false, timeout: 300ms");
    running.send(()).unwrap();
    assert_outcome(&outcome, Deferred, "no response within 300ms");
}

#[test]
fn a_mail_whose_receipt_is_lost_may_have_arrived() {
    let server = LoopbackServer::start(|mut stream| {
        let mut lines = BufReader::new(stream.try_clone().unwrap()).lines();
        for reply in ["220 hello", "250 hello", "250 sender", "250 recipient", "354 go on"] {
            let _ = write!(stream, "{reply}\r\n");
            lines.next();
        }
    });
    assert_outcome(
        &send_to(&mut SendFixture::new(), &server, "require_tls: false"),
        Unanswered,
        "",
    );
    assert_outcome(
        &send_to(&mut SendFixture::new(), &server, ""),
        Deferred,
        "does not offer STARTTLS",
    );
}

const READ_MAIL: &str = "
import email, email.policy, subprocess, sys
spooled = subprocess.check_output(['/usr/sbin/exim4', '-C', sys.argv[2], '-Mvc', sys.argv[1]])
for part in email.message_from_bytes(spooled, policy=email.policy.strict).walk():
    for name, value in part.items():
        print(f'{name}: {value}')
    if not part.is_multipart():
        content = part.get_content()
        print(content.replace('\\r', '') if isinstance(content, str) else content[:4])
";
