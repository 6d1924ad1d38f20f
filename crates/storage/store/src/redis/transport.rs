//! The only place that connects to Redis, and sends and receives bytes.
//!
//! A test can install a hook for its own thread ([`watch`]) that plays all servers. The hook gets the
//! outgoing bytes and returns the answers, so a simulation decides what a server keeps, forgets, refuses or
//! never answers. Without a hook this costs one thread-local lookup for each new connection.

use super::tls_connection::TlsConnection;
use redis::{Client, RedisResult, TlsCertificates, Value};
use std::cell::RefCell;
use std::io;
use std::time::Duration;

/// An operation that the hook carries out in place of a server.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RedisCall<'a> {
    /// Opens a connection with this number to this address.
    Connect(u64, &'a str),
    /// Sends RESP commands on a connection.
    Send(u64, &'a [u8]),
    /// Receives a connection's next answer, which the hook returns as RESP.
    Hear(u64),
}

/// Returns an answer's bytes for [`RedisCall::Hear`], and nothing otherwise.
#[expect(clippy::type_complexity, reason = "read once, here")]
struct TransportHook(Box<dyn FnMut(RedisCall<'_>) -> io::Result<Vec<u8>>>);

thread_local! {
    /// The hook, and the last number that was handed out.
    static WATCHER: RefCell<(Option<TransportHook>, u64)> = const { RefCell::new((None, 0)) };
}

/// Installs this thread's hook, replacing any other. For tests.
pub fn watch(watcher: impl FnMut(RedisCall<'_>) -> io::Result<Vec<u8>> + 'static) {
    WATCHER.set((Some(TransportHook(Box::new(watcher))), 0));
}

/// One connection, with every wait bounded.
pub(super) enum RedisConnection {
    Wire(Box<::redis::Connection>),
    PrivateTls(Box<TlsConnection>),
    Watched(u64),
}

impl RedisConnection {
    pub(super) fn open(
        client: &Client,
        private_tls: Option<&TlsCertificates>,
        timeout: Duration,
    ) -> RedisResult<Self> {
        if let Some(number) = next_hook_number() {
            let address = client.get_connection_info().addr().to_string();
            call_hook(RedisCall::Connect(number, &address))?;
            return Ok(Self::Watched(number));
        }

        if let Some(certificates) = private_tls {
            let connection = TlsConnection::open(client, certificates, timeout)?;
            return Ok(Self::PrivateTls(Box::new(connection)));
        }

        // The first timeout covers only connecting. Without the others, a hung server would block forever.
        let connection = client.get_connection_with_timeout(timeout)?;
        connection.set_read_timeout(Some(timeout))?;
        connection.set_write_timeout(Some(timeout))?;
        Ok(Self::Wire(Box::new(connection)))
    }

    pub(super) fn send(&mut self, packed: &[u8]) -> RedisResult<()> {
        match self {
            Self::Wire(connection) => connection.send_packed_command(packed),
            Self::PrivateTls(connection) => connection.send(packed),
            Self::Watched(number) => Ok(call_hook(RedisCall::Send(*number, packed)).map(drop)?),
        }
    }

    pub(super) fn receive(&mut self) -> RedisResult<Value> {
        match self {
            Self::Wire(connection) => connection.recv_response(),
            Self::PrivateTls(connection) => connection.receive(),
            Self::Watched(number) => {
                ::redis::parse_redis_value(&call_hook(RedisCall::Hear(*number))?)
            }
        }
    }

    /// Sends one command and reads its answer. The `redis` crate's pipelines are avoided: with a server
    /// that hangs they wait out one timeout for each answer.
    pub(super) fn ask(&mut self, cmd: &::redis::Cmd) -> RedisResult<Value> {
        self.send(&cmd.get_packed_command())?;
        match self.receive()? {
            Value::ServerError(refused) => Err(refused.into()),
            answer => Ok(answer),
        }
    }
}

/// Returns a number that is unique under this thread's hook, or `None` without a hook.
pub(super) fn next_hook_number() -> Option<u64> {
    WATCHER.with_borrow_mut(|(watcher, last)| {
        watcher.as_ref()?;
        *last += 1;
        Some(*last)
    })
}

fn call_hook(call: RedisCall<'_>) -> io::Result<Vec<u8>> {
    WATCHER.with_borrow_mut(|(watcher, _)| match watcher {
        Some(watcher) => (watcher.0)(call),

        // This thread does not have the hook that made the connection.
        None => Err(io::ErrorKind::NotConnected.into()),
    })
}
