//! Servers on loopback, among them one that records HTTP requests and gives prepared answers.

use serde_json::Value;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

/// Serves one connection after another until it is dropped.
pub(super) struct LoopbackServer {
    pub address: SocketAddr,
    is_stopped: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

pub(super) struct MockService {
    pub url: String,
    requests: mpsc::Receiver<RecordedRequest>,
    _server: LoopbackServer,
}

pub(super) struct RecordedRequest {
    pub head: String,
    pub body: String,
}

impl LoopbackServer {
    pub(super) fn start(mut serve: impl FnMut(TcpStream) + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let is_stopped = Arc::new(AtomicBool::new(false));
        let stop = Arc::clone(&is_stopped);
        let thread = std::thread::spawn(move || {
            listener
                .incoming()
                .flatten()
                .take_while(|_| !stop.load(Ordering::SeqCst))
                .for_each(&mut serve);
        });
        Self { address, is_stopped, thread: Some(thread) }
    }
}

impl Drop for LoopbackServer {
    fn drop(&mut self) {
        // The connection wakes the thread.
        self.is_stopped.store(true, Ordering::SeqCst);
        let _ = TcpStream::connect(self.address);
        let _ = self.thread.take().unwrap().join();
    }
}

impl MockService {
    /// Gives `answers` in turn, and the last one from then on. See [`serve_http`] for their form.
    pub(super) fn start(answers: &[&str]) -> Self {
        let mut answers: Vec<_> = answers.iter().map(|answer| (*answer).to_owned()).collect();
        let (recorded, requests) = mpsc::channel();
        let server = LoopbackServer::start(move |stream| {
            let answer = if 1 < answers.len() { answers.remove(0) } else { answers[0].clone() };
            let _ = serve_http(stream, &answer).map(|request| recorded.send(request));
        });
        Self { url: format!("http://{}", server.address), requests, _server: server }
    }

    pub(super) fn next(&self) -> RecordedRequest {
        self.requests.recv_timeout(strobe_test_support::WAIT_LIMIT).expect("a request")
    }
}

impl RecordedRequest {
    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }

    /// Returns the method and the path.
    pub(super) fn target(&self) -> &str {
        self.head.split(" HTTP/").next().unwrap()
    }
}

/// Reads one request. `answer` is `STATUS|BODY`, with any headers after the status; without `|` none is given.
pub(super) fn serve_http(stream: impl Read + Write, answer: &str) -> io::Result<RecordedRequest> {
    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    while 2 < reader.read_line(&mut head)? {}
    let length = head
        .to_lowercase()
        .lines()
        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = String::new();
    reader.by_ref().take(length.unwrap_or(0)).read_to_string(&mut body)?;

    if let Some((status, text)) = answer.split_once('|') {
        let whole = format!(
            "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{text}",
            text.len()
        );
        reader.get_mut().write_all(whole.as_bytes())?;
    }
    Ok(RecordedRequest { head, body })
}

pub(super) const OK: &str = "200 OK|ok";
