//! A socket that answers as it is told to, and decodes batches with the brokers' own code.

use std::collections::{BTreeMap, HashSet};
use std::io::{Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::sync::{Arc, Mutex};
use strobe_wire::logs::{EntryMarks, LogBatch, LogLevel};

pub(crate) struct FakeAgent(Arc<Mutex<Vec<ReceivedRecord>>>);

#[derive(Clone, Debug)]
pub(crate) struct ReceivedRecord {
    pub(crate) text: String,
    pub(crate) level: LogLevel,
    pub(crate) marks: EntryMarks,
    /// The labels and the metadata.
    pub(crate) fields: BTreeMap<String, String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AgentAction {
    Store,
    StoreAndHangUp,
    Defer,
    Refuse,
}

impl FakeAgent {
    pub(crate) fn start(dir: &Path) -> Self {
        Self::acting(dir, |_| AgentAction::Store)
    }

    /// `action` gets the number of the request.
    pub(crate) fn acting(dir: &Path, action: fn(usize) -> AgentAction) -> Self {
        let listener = UnixListener::bind(dir.join("log.sock")).unwrap();
        let records = Arc::<Mutex<Vec<_>>>::default();
        let agent = Self(Arc::clone(&records));
        let mut known = HashSet::new();

        std::thread::spawn(move || {
            for (number, mut stream) in listener.incoming().flatten().enumerate() {
                let Some(batch) = read_request(&mut stream) else { continue };
                let reply: &[u8] = match action(number) {
                    AgentAction::Store => b"\0\0",
                    AgentAction::StoreAndHangUp => b"",
                    AgentAction::Defer => b"\x01\x04busy",
                    AgentAction::Refuse => b"\x02\x03bad",
                };
                for run in batch.runs.iter().filter(|_| reply.len() <= 2) {
                    for placed in run
                        .placed_entries()
                        .filter(|placed| known.insert((run.source, placed.start)))
                    {
                        let entry = placed.entry;
                        let labels = run
                            .labels
                            .iter()
                            .map(|label| (label.name.clone(), label.value.clone()));
                        let metadata = entry
                            .metadata
                            .fields()
                            .map(|field| (field.name.into(), field.value.into()));
                        records.lock().unwrap().push(ReceivedRecord {
                            text: String::from_utf8_lossy(entry.text).into_owned(),
                            level: entry.level,
                            marks: entry.marks,
                            fields: labels.chain(metadata).collect(),
                        });
                    }
                }
                let _ = stream.write_all(reply);
            }
        });
        agent
    }

    pub(crate) fn records(&self) -> Vec<ReceivedRecord> {
        self.0.lock().unwrap().clone()
    }

    pub(crate) fn texts(&self) -> Vec<String> {
        self.records().into_iter().map(|record| record.text).collect()
    }
}

impl ReceivedRecord {
    /// Returns the fields but the process id, as `name=value …`.
    pub(crate) fn shown_fields(&self) -> String {
        let fields = self.fields.iter().filter(|(name, _)| *name != "pid");
        fields.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
    }
}

fn read_request(stream: &mut UnixStream) -> Option<LogBatch> {
    let mut header = [[0; 4]; 2];
    stream.read_exact(header.as_flattened_mut()).ok()?;
    assert_eq!(&header[0], b"SLG\x01");
    let mut body = vec![0; u32::from_le_bytes(header[1]) as usize];
    stream.read_exact(&mut body).ok()?;
    Some(LogBatch::decode(&body).unwrap())
}
