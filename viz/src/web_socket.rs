//! A WebSocket over in-memory buffers: the loop moves the bytes, tungstenite speaks the protocol.

use std::io::{self, ErrorKind, Read, Write};
use tungstenite::protocol::frame::coding::CloseCode;
use tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tungstenite::{Bytes, Error, Message, Utf8Bytes, WebSocket};

use crate::live::REQUEST_BYTES_MAX;

/// The server's end of one browser's WebSocket.
#[derive(Debug)]
pub struct BrowserSocket {
    inner: WebSocket<MemoryPipe>,
    state: WebSocketState,
}

/// Whether a WebSocket is still in use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WebSocketState {
    /// Messages go both ways.
    Open,
    /// Send what is left, then close.
    Closing,
}

/// Why a stream may not go on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StreamEnding {
    SignedOut,
    Forbidden,
    Unconfirmed,
    /// The broker will not continue a tail.
    Refused,
}

#[derive(Debug, Default)]
struct MemoryPipe {
    inbox: Vec<u8>,
    outbox: Vec<u8>,
}

impl BrowserSocket {
    /// Creates the socket after the 101 response. `rest` are the bytes that followed the handshake.
    #[must_use]
    pub fn new(rest: Vec<u8>) -> Self {
        // tungstenite needs no write buffer: the pipe is one already.
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER_BYTES)
            .write_buffer_size(0)
            .max_message_size(Some(REQUEST_BYTES_MAX))
            .max_frame_size(Some(REQUEST_BYTES_MAX));
        let pipe = MemoryPipe::default();
        let inner = WebSocket::from_partially_read(pipe, rest, Role::Server, Some(config));
        Self { inner, state: WebSocketState::Open }
    }

    /// Takes the client's bytes, and appends its complete text messages to `texts`.
    pub fn push(&mut self, bytes: &[u8], texts: &mut Vec<Utf8Bytes>) -> WebSocketState {
        self.inner.get_mut().inbox.extend_from_slice(bytes);

        while self.state == WebSocketState::Open {
            match self.inner.read() {
                Ok(Message::Text(text)) => texts.push(text),
                Ok(Message::Binary(_)) => {
                    self.close_for(CloseCode::Unsupported, "only text messages are accepted");
                }
                // tungstenite replies to ping and close frames by itself.
                Ok(_) => {}
                Err(Error::Io(error)) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) => {
                    log::debug!("a WebSocket closed: {error}");
                    let code = match error {
                        Error::Capacity(_) => CloseCode::Size,
                        Error::Utf8(_) => CloseCode::Invalid,
                        _ => CloseCode::Protocol,
                    };
                    self.close_for(code, &error.to_string());
                }
            }
        }

        self.flush();
        self.state
    }

    /// Whether messages may be sent. Queue what [`Self::take`] gives before the bytes of a [`text_frame`].
    pub(crate) fn is_open(&self) -> bool {
        self.state == WebSocketState::Open
    }

    /// Queues a ping, to see whether the client is still there.
    pub fn ping(&mut self) {
        self.send(Message::Ping(Bytes::new()));
    }

    /// Closes the socket of a browser that has been silent for too long.
    pub(crate) fn close(&mut self) {
        self.close_for(CloseCode::Away, "no reply");
    }

    /// Closes the socket of a client whose right to it has ended.
    pub(crate) fn end(&mut self, ending: StreamEnding) {
        // Codes from 4000 on are the application's (RFC 6455, 7.4.2). These end in the matching HTTP status.
        match ending {
            StreamEnding::SignedOut => self.close_for(4401.into(), "sign in again"),
            StreamEnding::Forbidden => self.close_for(4403.into(), "read permission was revoked"),
            StreamEnding::Refused => self.close_for(4400.into(), "the broker rejected the query"),
            StreamEnding::Unconfirmed => {
                self.close_for(CloseCode::Again, "the broker is not responding");
            }
        }
    }

    fn close_for(&mut self, code: CloseCode, why: &str) {
        self.state = WebSocketState::Closing;
        // A control frame holds 125 bytes, two of them the code (RFC 6455, 5.5).
        let why = why.chars().take(60).filter(char::is_ascii).collect::<String>().into();
        if let Err(error) = self.inner.close(Some(CloseFrame { code, reason: why })) {
            log::trace!("error while closing a WebSocket: {error}");
        }
        self.flush();
    }

    /// Appends the pending control frames to `out`.
    pub fn take(&mut self, out: &mut Vec<u8>) {
        out.append(&mut self.inner.get_mut().outbox);
    }

    fn send(&mut self, message: Message) {
        if self.state == WebSocketState::Open && self.inner.send(message).is_err() {
            self.state = WebSocketState::Closing;
        }
    }

    fn flush(&mut self) {
        if self.inner.flush().is_err() {
            self.state = WebSocketState::Closing;
        }
    }
}

/// Frames a text message. A server's frames are not masked (RFC 6455, 5.1), so all recipients can share
/// one.
#[must_use]
pub fn text_frame(text: &str) -> Bytes {
    let mut frame = Vec::with_capacity(text.len() + 10);
    frame.push(0x81); // FIN, and the opcode of a text.

    // The length takes 7 bits; 126 announces 16 bits and 127 announces 64 (RFC 6455, 5.2).
    match (u16::try_from(text.len()), u64::try_from(text.len())) {
        (Ok(length @ 0..126), _) => frame.push(length.to_le_bytes()[0]),
        (Ok(length), _) => {
            frame.push(126);
            frame.extend_from_slice(&length.to_be_bytes());
        }
        (Err(_), length) => {
            frame.push(127);
            frame.extend_from_slice(&length.unwrap_or(u64::MAX).to_be_bytes());
        }
    }

    frame.extend_from_slice(text.as_bytes());
    frame.into()
}

impl Read for MemoryPipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // `Ok(0)` would tell tungstenite that the connection has ended.
        if self.inbox.is_empty() {
            return Err(ErrorKind::WouldBlock.into());
        }
        let taken = self.inbox.len().min(buffer.len());
        buffer[..taken].copy_from_slice(&self.inbox[..taken]);
        self.inbox.drain(..taken);
        Ok(taken)
    }
}

impl Write for MemoryPipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.outbox.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

const READ_BUFFER_BYTES: usize = 4 << 10;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn masked(opcode: u8, payload: &[u8]) -> Vec<u8> {
        let mut frame =
            vec![0x80 | opcode, 0x80 | u8::try_from(payload.len()).unwrap(), 0, 0, 0, 0];
        frame.extend_from_slice(payload);
        frame
    }

    fn fate(bytes: &[u8]) -> (WebSocketState, usize, Vec<u8>) {
        let mut socket = BrowserSocket::new(Vec::new());
        let mut texts = Vec::new();
        let state = socket.push(bytes, &mut texts);
        let mut out = Vec::new();
        socket.take(&mut out);
        (state, texts.len(), out)
    }

    #[test]
    fn good_frames_are_read_and_bad_ones_end_it() {
        assert_eq!(fate(&masked(1, b"hello")), (WebSocketState::Open, 1, vec![]));
        assert_eq!(fate(&masked(9, b"p")), (WebSocketState::Open, 0, vec![0x8a, 1, b'p']));
        // With the code of the goodbye (RFC 6455, 7.4.1).
        let bad: &[(&[u8], u16)] = &[
            (&masked(2, b"binary"), 1003),
            (&masked(3, b"reserved opcode"), 1002),
            (&masked(1, b"\xff\xfe"), 1007),
            (b"\x81\x05hello", 1002),    // not masked
            (b"\xf1\x80\0\0\0\0", 1002), // reserved bits
            (b"\x81\xff\xff\xff\xff\xff\xff\xff\xff\xff\0\0\0\0", 1009), // 2^64 - 1 bytes
            (b"\x81\xff\0\0\0\0\x10\0\0\0\0\0\0\0", 1009), // 256 MiB
        ];
        for (bytes, code) in bad {
            let (state, texts, out) = fate(bytes);
            assert_eq!((state, texts), (WebSocketState::Closing, 0), "{bytes:?}");
            assert_eq!((out[0], &out[2..4]), (0x88, &code.to_be_bytes()[..]), "{bytes:?}");
        }
        assert_eq!(fate(&masked(8, b"")), (WebSocketState::Closing, 0, vec![0x88, 0]));
    }

    /// tungstenite's client reads what we frame ourselves, at each form of the length.
    #[test]
    fn our_frames_are_read_by_the_other_side() {
        for length in [0, 1, 125, 126, 65_535, 65_536, 200_000] {
            let text = "x".repeat(length);
            let mut pipe = MemoryPipe::default();
            pipe.inbox.extend_from_slice(&text_frame(&text));
            pipe.inbox.extend_from_slice(&text_frame("next"));
            let mut client = WebSocket::from_raw_socket(pipe, Role::Client, None);
            assert_eq!(client.read().unwrap(), Message::text(text), "{length}");
            assert_eq!(client.read().unwrap(), Message::text("next"), "{length}");
        }
    }

    proptest! {
        #[test]
        fn any_bytes_are_survived(parts in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..80), 0..9)) {
            let mut socket = BrowserSocket::new(Vec::new());
            for part in &parts {
                socket.push(part, &mut Vec::new());
                socket.ping();
            }
            prop_assert!(socket.inner.get_ref().inbox.len() <= 80 * 9);
        }
    }
}
