//! Passes one agent's datagrams on to a broker, and counts their bytes.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// Its thread ends soon after it is dropped.
#[derive(Debug)]
pub(super) struct CountingRelay {
    pub(super) address: SocketAddr,
    sent_bytes: Arc<AtomicU64>,
}

impl CountingRelay {
    pub(super) fn start(broker: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.set_read_timeout(Some(Duration::from_secs(1)))?;
        let relay = Self { address: socket.local_addr()?, sent_bytes: Arc::default() };

        let counter = Arc::downgrade(&relay.sent_bytes);
        std::thread::spawn(move || {
            let (mut agent, mut datagram) = (broker, vec![0; 1 << 16]);
            while let Some(sent_bytes) = counter.upgrade() {
                let Ok((length, from)) = socket.recv_from(&mut datagram) else { continue };
                if from != broker {
                    agent = from;
                    sent_bytes.fetch_add(length as u64, Relaxed);
                }

                // QUIC sends again what is lost here.
                let _ = socket
                    .send_to(&datagram[..length], if from == broker { agent } else { broker });
            }
        });
        Ok(relay)
    }

    /// Returns what the agent has sent so far, with QUIC's headers.
    pub(super) fn sent_bytes(&self) -> u64 {
        self.sent_bytes.load(Relaxed)
    }
}
