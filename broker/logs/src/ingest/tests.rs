//! Jobs through the queue and the writer into a real store.

use super::counts::LogIngestEvent;
use super::queue::{LogIngest, LogJob, LogPayload, LogReply};
use super::writer::LogWriteLoop;
use crate::reply_gate::LogReplyGate;
use crate::settings::LogSettings;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::channel;
use strobe_formats::log_push::PushedStream;
use strobe_log_store::{LogStore, LogStoreConfig};
use strobe_wire::ids::HostId;
use strobe_wire::logs::*;

const NOW_NS: i64 = 1_800_000_000_000_000_000;
const HOUR_NS: i64 = 3_600_000_000_000;

struct WriterRig {
    _dir: tempfile::TempDir,
    store: LogStore,
    ingest: LogIngest,
    writer: LogWriteLoop,
}

impl WriterRig {
    fn new(streams_max: usize) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let config = LogStoreConfig {
            retention_ms: 86_400_000,
            bytes_max: 1 << 30,
            free_bytes_min: 0,
            retention_rules: Vec::new(),
            streams_max,
        };
        let opened =
            strobe_log_store::open(&dir.path().join("logs"), config.clone(), NOW_NS).unwrap();
        let ingest = LogIngest::default();
        let settings = LogSettings::for_writing(config, 2);
        let writer = LogWriteLoop::new(opened.writer, ingest.clone(), &settings);
        Self { _dir: dir, store: opened.store, ingest, writer }
    }

    fn write(&mut self, payload: LogPayload, now_ns: i64) -> LogReply {
        let (sender, replies) = channel();
        let reply = Box::new(move |reply| sender.send(reply).unwrap());
        self.ingest.try_submit(LogJob { payload, reply }).unwrap();
        self.writer.write_group(now_ns);
        replies.try_recv().unwrap()
    }

    fn push(&mut self, labels: &[(&str, &str)], text: &str, now_ns: i64) -> LogReply {
        let mut stream = PushedStream {
            labels: labelled(labels),
            entries: entries(&[(NOW_NS, text)]),
            keys: vec![0],
        };
        super::admit::fill_levels(&stream.labels, &mut stream.entries);
        self.write(LogPayload::Pushed { streams: vec![stream], known_keys: None }, now_ns)
    }

    fn stored(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let mut visit = |run: LogRun| {
            let labels: String =
                run.labels.iter().map(|it| format!(" {}={}", it.name, it.value)).collect();
            for entry in run.entries.iter() {
                let fields =
                    entry.metadata.fields().map(|it| format!(" | {}={}", it.name, it.value));
                let fields: String = fields.collect();
                let mark = if entry.marks.is_restamped { " restamped" } else { "" };
                let age_ns = NOW_NS - entry.time_ns;
                let text = entry.text.escape_ascii();
                lines
                    .push(format!("{text}: {age_ns}{mark} {}{labels}{fields}", entry.level.name()));
            }
            ControlFlow::Continue(())
        };
        self.store.snapshot().export(&mut visit).unwrap();
        lines.sort();
        lines
    }
}

fn labelled(pairs: &[(&str, &str)]) -> Vec<LogLabel> {
    pairs.iter().map(|&(name, value)| LogLabel::new(name, value)).collect()
}

fn entries(lines: &[(i64, &str)]) -> EntryBuffer {
    let mut entries = EntryBuffer::default();
    lines
        .iter()
        .for_each(|(time_ns, text)| entries.push(&LogEntry::new(*time_ns, text.as_bytes())));
    entries
}

fn from_agent(host: u128, own_labels: &[(&str, &str)], lines: &[(i64, &str)]) -> LogPayload {
    let run = LogRun {
        labels: labelled(own_labels),
        source: LogSourceId::new(1, 1),
        unit: PositionUnit::Records,
        start: 0,
        entries: entries(lines),
    };
    let mut encoded = Vec::new();
    LogBatch { runs: vec![run] }.encode(&mut encoded);
    LogPayload::AgentBatch {
        compressed: zstd::bulk::compress(&encoded, 1).unwrap().into(),
        host: HostId(host),
        clock_ahead_ns: 0,
        labels: labelled(&[("instance", &format!("h{host}"))]).into(),
    }
}

#[test]
fn hosts_with_the_same_source_id_neither_drop_nor_impersonate_each_other() {
    let mut rig = WriterRig::new(10);
    for host in [1, 2, 1] {
        let batch =
            from_agent(host, &[("instance", "h1"), ("service_name", "s")], &[(NOW_NS, "a")]);
        assert_eq!(rig.write(batch, NOW_NS), LogReply::Stored);
    }
    let expected = [
        "a: 0 unknown exported_instance=h1 instance=h2 service_name=s",
        "a: 0 unknown instance=h1 service_name=s",
    ];
    assert_eq!(rig.stored(), expected);
}

#[test]
fn lines_with_implausible_times_are_kept_at_their_arrival() {
    let mut rig = WriterRig::new(10);
    rig.write(from_agent(1, &[], &[(0, "a"), (NOW_NS - 5, "b"), (NOW_NS + HOUR_NS, "c")]), NOW_NS);
    let expected = ["a: 0 restamped", "b: 5", "c: 0 restamped"];
    let labels = "unknown instance=h1 service_name=unknown_service";
    assert_eq!(rig.stored(), expected.map(|start| format!("{start} {labels}")));
    assert_eq!(rig.ingest.counts().total(LogIngestEvent::Restamped), 2);
}

#[test]
fn a_compression_bomb_is_refused() {
    let mut rig = WriterRig::new(10);
    let bomb = zstd::bulk::compress(&vec![1; 2 * BATCH_BYTES_MAX], 1).unwrap();
    let reply = rig.write(LogPayload::Handover(bomb.into()), NOW_NS);
    assert!(matches!(&reply, LogReply::Refused(why) if why.contains("decompress")), "{reply:?}");
}

#[test]
fn new_values_of_a_crowded_label_become_metadata_until_old_ones_are_forgotten() {
    let mut rig = WriterRig::new(10);
    let pushes =
        [("1", "a", 0), ("2", "b", 0), ("3", "c level=error", 0), ("1", "d", 1), ("4", "e", 2)];
    for (user, text, hours) in pushes {
        let reply =
            rig.push(&[("service_name", "s"), ("user", user)], text, NOW_NS + hours * HOUR_NS);
        assert_eq!(reply, LogReply::Stored);
    }
    let expected = [
        "a: 0 unknown service_name=s user=1",
        "b: 0 unknown service_name=s user=2",
        "c level=error: 0 error service_name=s strobe_demoted=user | user=3",
        "d: 0 unknown service_name=s user=1",
        "e: 0 unknown service_name=s user=4",
    ];
    assert_eq!(rig.stored(), expected);
}

#[test]
fn a_crowded_label_stays_where_a_rule_or_a_reader_depends_on_it() {
    let mut rig = WriterRig::new(100);
    let matchers = strobe_logql::syntax::parse_selector(r#"{tenant="bank"}"#).unwrap();
    let retention_rules = vec![strobe_log_store::RetentionRule { matchers, retention_ms: 0 }];
    let config = rig.store.snapshot().config().clone();
    rig.store.set_config(LogStoreConfig { retention_rules, ..config });
    rig.writer.scopes.all = [r#"tenant="shop""#, r#"user!="secret""#]
        .map(|scope| strobe_promql::LabelScope::parse(scope).unwrap())
        .into();

    for tenant in ["1", "2", "3", "bank", "shop"] {
        let labels = [("service_name", "s"), ("tenant", tenant), ("user", tenant)];
        assert_eq!(rig.push(&labels, tenant, NOW_NS), LogReply::Stored);
    }
    let expected = [
        "3: 0 unknown service_name=s strobe_demoted=tenant,user | tenant=3 | user=3",
        "bank: 0 unknown service_name=s strobe_demoted=user tenant=bank | user=bank",
        "shop: 0 unknown service_name=s strobe_demoted=user tenant=shop | user=shop",
    ];
    assert_eq!(rig.stored()[2..], expected);
}

#[test]
fn a_limited_writer_gets_only_its_own_labels_demoted() {
    let mut rig = WriterRig::new(10);
    rig.writer.scopes.writers = vec![strobe_promql::LabelScope::parse(r#"team="shop""#).unwrap()];
    for (team, user) in [("shop", "1"), ("shop", "2"), ("shop", "3"), ("bank", "4")] {
        let labels = [("service_name", "s"), ("team", team), ("user", user)];
        assert_eq!(rig.push(&labels, user, NOW_NS), LogReply::Stored);
    }
    let expected = [
        "3: 0 unknown service_name=s strobe_demoted=user team=shop | user=3",
        "4: 0 unknown service_name=s team=bank user=4",
    ];
    assert_eq!(rig.stored()[2..], expected);
}

#[test]
fn a_sender_over_the_limit_on_streams_keeps_its_lines() {
    let mut rig = WriterRig::new(1);
    assert_eq!(rig.push(&[("service_name", "s")], "a", NOW_NS), LogReply::Stored);
    for (host, file) in [(1, "d"), (2, "e"), (3, "f"), (3, "f")] {
        let labels = [("filename", file), ("service_name", "s"), ("team", "t")];
        assert_eq!(
            rig.write(from_agent(host, &labels, &[(NOW_NS, file)]), NOW_NS),
            LogReply::Stored
        );
    }
    assert_eq!(
        rig.stored()[3..],
        ["f: 0 unknown instance=h3 service_name=s strobe_demoted=filename team=t | filename=f"]
    );

    let reply = rig.push(&[("service_name", "t")], "c", NOW_NS);
    assert!(matches!(&reply, LogReply::Retry(why) if why.contains("streams_max")), "{reply:?}");
}

#[test]
fn a_backlog_beyond_the_retention_is_skipped_unless_its_clock_is_wrong() {
    let mut rig = WriterRig::new(10);
    let old_ns = NOW_NS - 200 * 24 * HOUR_NS;
    rig.write(
        from_agent(1, &[], &[(old_ns, "x"), (NOW_NS, "a"), (old_ns, "x"), (NOW_NS, "b")]),
        NOW_NS,
    );
    rig.write(from_agent(2, &[("input", "syslog")], &[(old_ns, "c")]), NOW_NS);
    let mut behind = from_agent(3, &[], &[(old_ns - 25 * HOUR_NS, "x"), (old_ns, "d")]);
    if let LogPayload::AgentBatch { clock_ahead_ns, .. } = &mut behind {
        *clock_ahead_ns = old_ns - NOW_NS;
    }
    rig.write(behind, NOW_NS);

    let stored = rig.stored();
    let starts = Vec::from_iter(stored.iter().map(|line| line.split(" unknown").next().unwrap()));
    assert_eq!(starts, ["a: 0", "b: 0", "c: 0 restamped", "d: 0 restamped"]);
    assert_eq!(rig.ingest.counts().total(LogIngestEvent::TooOld), 3);
}

#[test]
fn a_push_that_must_be_repeated_stores_no_entry_without_a_key() {
    let mut rig = WriterRig::new(1);
    for _ in 0..3 {
        let streams = [("s", "keyed", 7), ("s", "unkeyed", 0), ("refused", "other", 0)].map(
            |(service, text, key)| PushedStream {
                labels: labelled(&[("service_name", service)]),
                entries: entries(&[(NOW_NS, text)]),
                keys: vec![key],
            },
        );
        let reply =
            rig.write(LogPayload::Pushed { streams: streams.into(), known_keys: None }, NOW_NS);
        assert!(matches!(reply, LogReply::Retry(_)), "{reply:?}");
    }
    assert_eq!(rig.stored(), ["keyed: 0 unknown service_name=s"]);
}

#[test]
fn a_missing_copy_counts_as_a_refusal_only_once_it_lasts() {
    let mut rig = WriterRig::new(10);
    let gate = Arc::new(LogReplyGate::for_peer());
    rig.writer.wait_for_peer(Arc::default(), Arc::clone(&gate));
    gate.set_trouble("this broker has no partner yet".to_owned());

    for (second, deferred) in [(0, 0), (30, 0), (600, 0), (630, 0), (660, 1), (690, 2)] {
        let held_ns = NOW_NS + second * 1_000_000_000;
        gate.hold(Box::new(|reply| assert!(matches!(reply, LogReply::Uncopied(_)))), held_ns);
        rig.writer.on_tick(held_ns + 1_000_000_000);
        assert_eq!(gate.held_count(), 0);
        assert_eq!(rig.ingest.counts().total(LogIngestEvent::Deferred), deferred, "at {second} s");
    }
}
