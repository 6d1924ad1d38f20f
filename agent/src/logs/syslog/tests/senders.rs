//! Real senders: logger and rsyslogd.

use super::*;
use crate::clock;
use crate::logs::record_sink::output_of;
use std::fs;
use std::os::unix::net::UnixDatagram;
use std::process::{Command, Stdio};
use strobe_test_support::Process;
use strobe_wire::logs::LogLevel;

#[test]
fn logger_is_understood_on_every_transport() {
    let dir = TestDir::in_memory("syslog");
    let address = free_address();
    let path = dir.join("log");
    let addresses = [
        SyslogAddress::Udp(address),
        SyslogAddress::Tcp(address),
        SyslogAddress::Unix(path.clone()),
    ];
    let input = start(&dir, &config(&addresses));
    let mut sink = RecordSink::default();

    let remote = format!("--server 127.0.0.1 --port {}", address.port());
    let local = format!("--socket {}", path.display());
    for options in [
        format!("{remote} --udp --rfc3164"),
        format!("{remote} --tcp --rfc3164"),
        format!("{local} --rfc3164"),
        local,
        format!("{remote} --udp --rfc5424"),
        format!("{remote} --tcp --octet-count --rfc5424 --msgid M --sd-id a@1 --sd-param b=\"c\""),
    ] {
        let before = sink.records.len();
        let mut logger = Command::new("logger");
        output_of(logger.args(options.split(' ')).args([
            "--id=7",
            "-t",
            "app",
            "-p",
            "local3.err",
            "disk full: sda",
        ]));
        input.deliver_until(&mut sink, |sink| sink.records.len() > before);

        let record = &sink.records[before];
        assert_eq!(record.text, "disk full: sda", "{options}");
        assert_eq!(
            ["service_name", "pid", "facility"].map(|name| &record.fields[name]),
            ["app", "7", "local3"]
        );
        assert_eq!(record.level, LogLevel::Error);
        assert!(!record.marks.is_restamped, "{options}");
        assert!(record.key.time_ns.abs_diff(clock::wall_ns()) < 600_000_000_000, "{options}");
    }
    assert_eq!(
        ["msgid", "sd_a_1_b", "peer"].map(|name| &sink.records[5].fields[name]),
        ["M", "c", "127.0.0.1"]
    );
}

#[test]
fn rsyslog_forwards_over_udp_tcp_and_tls_with_a_client_certificate() {
    let dir = TestDir::in_memory("syslog");
    let plain = free_address();
    let secure = free_address();
    let tls = make_certificates(&dir);
    let addresses =
        [SyslogAddress::Udp(plain), SyslogAddress::Tcp(plain), SyslogAddress::Tls(secure)];
    let input = start(&dir, &SyslogConfig { tls, ..config(&addresses) });

    let forward = |address: SocketAddr, options: &str| {
        format!(
            "action(type=\"omfwd\" target=\"127.0.0.1\" port=\"{}\" {options})\n",
            address.port()
        )
    };
    let here = dir.display();
    let encrypted = r#"protocol="tcp" StreamDriver="gtls" StreamDriverMode="1" StreamDriverAuthMode="x509/certvalid""#;
    let settings = [
        format!(
            "global(workDirectory=\"{here}\" DefaultNetstreamDriverCAFile=\"{here}/ca.pem\" DefaultNetstreamDriverCertFile=\"{here}/peer.pem\" \
             DefaultNetstreamDriverKeyFile=\"{here}/key.pem\")\nmodule(load=\"imuxsock\" SysSock.Use=\"off\")\n\
             input(type=\"imuxsock\" Socket=\"{here}/in\")\nif $programname != \"app\" then stop\n"
        ),
        forward(plain, r#"protocol="udp""#),
        forward(plain, r#"protocol="tcp" template="RSYSLOG_ForwardFormat""#),
        forward(
            plain,
            r#"protocol="tcp" TCP_Framing="octet-counted" template="RSYSLOG_SyslogProtocol23Format""#,
        ),
        forward(secure, encrypted),
        forward(secure, &format!("{encrypted} gnutlsPriorityString=\"NORMAL:-VERS-TLS1.3\"")),
    ];
    fs::write(dir.join("rsyslog.conf"), settings.concat()).unwrap();
    let mut rsyslogd = Command::new("/usr/sbin/rsyslogd");
    let _rsyslogd =
        Process::spawn(rsyslogd.args(["-n", "-iNONE", "-f"]).arg(dir.join("rsyslog.conf")));

    let socket = UnixDatagram::unbound().unwrap();
    wait_until(|| socket.connect(dir.join("in")).is_ok());
    for number in 0..100 {
        socket.send(format!("<14>Jan  2 03:04:05 app[7]: line {number}").as_bytes()).unwrap();
    }
    let mut sink = RecordSink::default();
    input.deliver_until(&mut sink, |sink| sink.records.len() == 500);
    for number in 0..100 {
        assert_eq!(
            sink.texts()
                .iter()
                .filter(|text| text.trim_start() == format!("line {number}"))
                .count(),
            5
        );
    }
    assert!(sink.records.iter().all(|record| record.fields["service_name"] == "app"));
    assert_eq!(input.counters.errors.value(), 0);

    // Neither a sender without a certificate nor one without TLS gets a message in.
    send_tcp(secure, "<14>app: plain text\n");
    fs::write(dir.join("message"), "<14>app: no certificate\n").unwrap();
    let mut client = Command::new("openssl");
    client
        .args(["s_client", "-connect", &secure.to_string()])
        .stdin(Stdio::from(fs::File::open(dir.join("message")).unwrap()));
    client.output().unwrap();
    wait_until(|| input.counters.errors.value() == 2);
    send_tcp(plain, "<14>app: last");
    input.deliver_until(&mut sink, |sink| sink.records.len() > 500);
    assert_eq!(sink.texts()[500..], ["last"]);
}

/// Makes an authority, and one certificate for both sides.
fn make_certificates(dir: &Path) -> SyslogTlsFiles {
    let openssl = |arguments: &str| {
        output_of(Command::new("openssl").args(arguments.split(' ')).current_dir(dir))
    };
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    openssl(&format!("{request} -subj /CN=ca -keyout ca.key -out ca.pem"));
    openssl(&format!(
        "{request} -subj /CN=peer -keyout key.pem -out peer.pem -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:false"
    ));

    SyslogTlsFiles {
        certificate: dir.join("peer.pem"),
        key: dir.join("key.pem"),
        client_ca: Some(dir.join("ca.pem")),
    }
}
