//! A webhook on loopback that notes the time and text of every request, and answers as it is told.

use super::now_ms;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use strobe_tests::wait;

/// Listens until it is dropped. Each path is a webhook of its own.
pub(crate) struct WebhookReceiver {
    address: SocketAddr,
    state: Arc<Mutex<ReceiverState>>,
}

/// One request.
#[derive(Clone, Debug)]
pub(crate) struct ReceivedMessage {
    pub(crate) at_ms: i64,
    /// By their names in lower case.
    pub(crate) headers: BTreeMap<String, String>,
    /// A body that is not JSON is one string.
    pub(crate) json: Value,
    pub(crate) reply: WebhookReply,
}

/// What the receiver does with a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WebhookReply {
    Status(u16),
    /// Keeps the connection open and says nothing.
    Never,
}

#[derive(Default)]
struct ReceiverState {
    messages: BTreeMap<String, Vec<ReceivedMessage>>,
    replies: BTreeMap<String, WebhookReply>,
    unanswered: Vec<TcpStream>,
    is_closed: bool,
}

impl WebhookReceiver {
    pub(crate) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let address = listener.local_addr().expect("it is bound");
        let state = Arc::<Mutex<ReceiverState>>::default();

        let shared = Arc::clone(&state);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten().take_while(|_| !lock(&shared).is_closed) {
                let shared = Arc::clone(&shared);
                std::thread::spawn(move || serve(stream, &shared));
            }
        });
        Self { address, state }
    }

    /// Returns `http://127.0.0.1:PORT`.
    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Sets the reply to later requests for `path`. It is 200 at first.
    pub(crate) fn reply(&self, path: &str, reply: WebhookReply) {
        lock(&self.state).replies.insert(path.to_owned(), reply);
    }

    /// Returns the requests for `path`, oldest first.
    pub(crate) fn messages(&self, path: &str) -> Vec<ReceivedMessage> {
        lock(&self.state).messages.get(path).cloned().unwrap_or_default()
    }

    /// Waits for the first request for `path` that is wanted.
    pub(crate) fn wait_for(
        &self,
        path: &str,
        is_wanted: impl Fn(&ReceivedMessage) -> bool,
    ) -> ReceivedMessage {
        let find = || self.messages(path).into_iter().find(&is_wanted);
        wait(&format!("the message at {path}"), || find().is_some());
        find().expect("messages are kept")
    }
}

impl Drop for WebhookReceiver {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let received = format!("{:?}", lock(&self.state).messages);
            strobe_wire::program::complain(&format!("the webhook has received: {received:.6000}"));
        }

        // The accepting thread looks at the flag only when a connection comes.
        lock(&self.state).is_closed = true;
        drop(TcpStream::connect(self.address));
    }
}

impl ReceivedMessage {
    /// Whether it tells of an alert of this name that is firing.
    pub(crate) fn fires(&self, name: &str) -> bool {
        self.alerts()
            .iter()
            .any(|alert| alert["labels"]["alertname"] == name && alert["status"] == "firing")
    }

    /// Whether it tells of an alert of this name that has ended.
    pub(crate) fn resolves(&self, name: &str) -> bool {
        self.alerts()
            .iter()
            .any(|alert| alert["labels"]["alertname"] == name && alert["status"] == "resolved")
    }

    pub(crate) fn alerts(&self) -> &[Value] {
        self.json["alerts"].as_array().map_or(&[], Vec::as_slice)
    }
}

/// A request that breaks off is not noted.
fn serve(mut stream: TcpStream, state: &Mutex<ReceiverState>) -> Option<()> {
    let mut reader = BufReader::new(&stream);
    let mut head =
        reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let path = head.next()?.split(' ').nth(1)?.to_owned();
    let headers: BTreeMap<String, String> = head
        .filter_map(|line| {
            line.split_once(':').map(|(name, value)| (name.to_lowercase(), value.trim().to_owned()))
        })
        .collect();

    let mut body = vec![0; headers.get("content-length")?.parse().ok()?];
    reader.read_exact(&mut body).ok()?;
    let at_ms = now_ms();
    let json =
        serde_json::from_slice(&body).unwrap_or_else(|_| String::from_utf8_lossy(&body).into());

    let mut state = lock(state);
    let reply = state.replies.get(&path).copied().unwrap_or(WebhookReply::Status(200));
    state.messages.entry(path).or_default().push(ReceivedMessage { at_ms, headers, json, reply });
    match reply {
        WebhookReply::Status(status) => {
            let answer = format!(
                "HTTP/1.1 {status} Test\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok"
            );
            stream.write_all(answer.as_bytes()).ok()?;
        }
        WebhookReply::Never => state.unanswered.push(stream),
    }
    Some(())
}

fn lock(state: &Mutex<ReceiverState>) -> MutexGuard<'_, ReceiverState> {
    state.lock().expect("nothing panics under the lock")
}
