//! A notification to send, and a folder for the files of its configuration.

use crate::notify::{ChartData, SendRequest, send};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use strobe_rules::alert::{ReportedAlert, RuleOrigin};
use strobe_rules::channels::ChannelSet;
use strobe_rules::labels::LabelSet;
use strobe_rules::message_template::{AnnotationAuthors, MessageLinks};
use strobe_rules::notification::{
    DeliveryOutcome, DeliveryStatus, Notification, NotificationContext,
};
use strobe_rules::routing::RoutingConfig;

pub(super) struct SendFixture {
    pub dir: PathBuf,
    pub notification: Notification,
    pub chart: Option<ChartData>,
}

impl SendFixture {
    pub(super) fn new() -> Self {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let name = format!(
            "strobe-notify-{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        );
        let dir = std::env::temp_dir().join(name);
        std::fs::create_dir_all(&dir).unwrap();

        let notification = Notification {
            id: "5f0c".to_owned(),
            group_key: r#"{}:{alertname="DiskFull"}"#.to_owned(),
            group_labels: LabelSet::from_iter([("alertname", "DiskFull")]),
            alerts: vec![alert("db-1")],
            decided_ms: NOW_MS,
            ..Notification::default()
        };
        Self { dir, notification, chart: None }
    }

    /// Returns a configuration with one channel, which the notification is then for.
    pub(super) fn channels(&mut self, kind: &str, keys: &str) -> ChannelSet {
        let timeout = if keys.contains("timeout:") { "" } else { "timeout: 2m, " };
        let keys = keys.replace('\n', " ");
        let file = format!(
            "route: {{receiver: ops}}\nreceivers: [{{name: ops, {kind}_configs: [{{{timeout}{keys}}}]}}]"
        );
        let mut channels = RoutingConfig::parse("am.yml", file.as_bytes()).unwrap().channels;
        channels.set_directory(&self.dir);
        self.notification.channel = channels.of_receiver("ops")[0].id.clone();
        channels
    }

    pub(super) fn send(&mut self, kind: &str, keys: &str) -> DeliveryOutcome {
        let channels = self.channels(kind, keys);
        self.send_through(&channels)
    }

    pub(super) fn send_through(&self, channels: &ChannelSet) -> DeliveryOutcome {
        let link = |token| format!("{EXTERNAL_URL}/#/alerts/link?token={token}");
        send(&SendRequest {
            channels,
            notification: &self.notification,
            context: &NotificationContext::default(),
            authors: &AnnotationAuthors::default(),
            external_url: EXTERNAL_URL,
            links: &MessageLinks { acknowledge: link("acktoken"), silence: link("silencetoken") },
            chart: self.chart.as_ref(),
            now_ms: self.notification.decided_ms,
        })
    }

    pub(super) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.dir.join(name), content).unwrap();
    }

    /// Writes `ca.pem`, and a `.pem` and a `.key` that it has signed for `server` and for `client`.
    pub(super) fn write_certificates(&self) {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        self.write("ca.pem", params.self_signed(&key).unwrap().pem());

        let issuer = Issuer::new(params, key);
        for name in ["server", "client"] {
            let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
            params.distinguished_name.push(DnType::CommonName, name);
            let key = KeyPair::generate().unwrap();
            self.write(&format!("{name}.pem"), params.signed_by(&key, &issuer).unwrap().pem());
            self.write(&format!("{name}.key"), key.serialize_pem());
        }
    }
}

impl Drop for SendFixture {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

pub(super) fn alert(host: &str) -> ReportedAlert {
    let starts_ms = NOW_MS - 249_750;
    ReportedAlert {
        labels: LabelSet::from_iter([
            ("alertname", "DiskFull"),
            ("host", host),
            ("mountpoint", "/var"),
            ("severity", "critical"),
        ]),
        annotations: LabelSet::from_iter([
            ("summary", "/var is 93% full"),
            ("action", "Delete old logs, or grow the volume."),
            ("runbook_url", "/#/alerts/runbook?name=DiskFull"),
        ]),
        starts_ms,
        ends_ms: None,
        generator_url: format!("{EXTERNAL_URL}/graph?a=1&b=2"),
        origin: Some(RuleOrigin {
            active_ms: starts_ms,
            value: "93.1234".to_owned(),
            series: LabelSet::from_iter([("host", host)]),
            chart_expression: "used".to_owned(),
            threshold: Some(90.0),
            ..RuleOrigin::default()
        }),
    }
}

#[track_caller]
pub(super) fn assert_outcome(outcome: &DeliveryOutcome, status: DeliveryStatus, words: &str) {
    assert!(
        outcome.status == status && outcome.answer.contains(words),
        "not {status:?} {words:?}: {outcome:?}"
    );
}

#[track_caller]
pub(super) fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

pub(super) const NOW_MS: i64 = 1_700_000_000_000;
pub(super) const EXTERNAL_URL: &str = "http://strobe.example";
