//! A webhook on loopback that notes each message and when it came.

use super::programs::{items, now_ms, sleep_ms};
use serde_json::Value;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

/// Listens until the process ends.
pub(super) struct WebhookReceiver {
    address: SocketAddr,
    messages: Arc<Mutex<Vec<Arc<WebhookMessage>>>>,
}

pub(super) struct WebhookMessage {
    pub(super) at_ms: i64,
    pub(super) body: Value,
}

impl WebhookReceiver {
    /// Starts a receiver that answers `delay_ms` after it has noted a message.
    pub(super) fn start(delay_ms: i64) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let receiver = Self { address: listener.local_addr()?, messages: Arc::default() };

        let messages = Arc::clone(&receiver.messages);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let messages = Arc::clone(&messages);
                thread::spawn(move || serve(&stream, &messages, delay_ms));
            }
        });
        Ok(receiver)
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}/", self.address)
    }

    /// Returns all messages so far, in the order of their arrival.
    pub(super) fn messages(&self) -> Vec<Arc<WebhookMessage>> {
        self.messages.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl WebhookMessage {
    /// Returns the labels of its alerts that are `firing`, or `resolved`.
    pub(super) fn alerts(&self, status: &str) -> impl Iterator<Item = &Value> {
        let all = items(&self.body["alerts"]).iter();
        all.filter(move |alert| alert["status"] == status).map(|alert| &alert["labels"])
    }
}

/// Answers requests until the connection ends. A message that was cut off is not noted.
fn serve(
    mut stream: &TcpStream,
    messages: &Mutex<Vec<Arc<WebhookMessage>>>,
    delay_ms: i64,
) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let mut length = 0;
        for line in reader.by_ref().lines() {
            let line = line?.to_ascii_lowercase();
            if line.is_empty() {
                break;
            }
            if let Some(value) = line.strip_prefix("content-length:") {
                length = value.trim().parse().map_err(io::Error::other)?;
            }
        }

        let mut body = Vec::new();
        reader.by_ref().take(length).read_to_end(&mut body)?;
        // A closed connection leaves an empty body, which is not JSON and so ends the loop.
        let message = WebhookMessage { at_ms: now_ms(), body: serde_json::from_slice(&body)? };
        messages.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::new(message));

        sleep_ms(delay_ms);
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")?;
    }
}
