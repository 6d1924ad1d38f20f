//! An epoll registration that mio cannot express.

use mio::net::UdpSocket;
use mio::{Registry, Token};
use nix::sys::epoll::{EpollEvent, EpollFlags, EpollOp};
use std::io;
use std::os::fd::AsRawFd;

/// Leaves a registered socket only its errors, which epoll always reports.
///
/// mio requires some interest. Even one in urgent data, which UDP never has, makes the kernel wake the waiting thread
/// for every datagram, although `epoll_wait` does not return.
#[expect(deprecated, reason = "its replacement has to own the descriptor, which is mio's")]
pub(crate) fn watch_errors_only(
    registry: &Registry,
    socket: &UdpSocket,
    token: Token,
) -> io::Result<()> {
    let mut event = EpollEvent::new(EpollFlags::EPOLLET, token.0 as u64);
    let (epoll, socket) = (registry.as_raw_fd(), socket.as_raw_fd());
    Ok(nix::sys::epoll::epoll_ctl(epoll, EpollOp::EpollCtlMod, socket, &mut event)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use mio::{Events, Interest, Poll};
    use nix::sys::resource::{UsageWho, getrusage};
    use std::time::Duration;

    #[test]
    #[expect(
        clippy::disallowed_methods,
        reason = "the waiter has to fall asleep between datagrams"
    )]
    fn datagrams_do_not_wake_the_thread_but_an_error_does() {
        let peer = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let mut socket = UdpSocket::bind("127.0.0.1:0".parse().unwrap()).unwrap();
        socket.connect(peer.local_addr().unwrap()).unwrap();
        let mut poll = Poll::new().unwrap();
        poll.registry().register(&mut socket, Token(7), Interest::READABLE).unwrap();
        watch_errors_only(poll.registry(), &socket, Token(7)).unwrap();

        let wake_ups = std::thread::scope(|scope| {
            let waiter = scope.spawn(|| {
                let mut events = Events::with_capacity(1);
                poll.poll(&mut events, Some(Duration::from_secs(60))).unwrap();
                let event = events.iter().next().unwrap();
                assert!(event.is_error() && event.token() == Token(7));
                getrusage(UsageWho::RUSAGE_THREAD).unwrap().voluntary_context_switches()
            });
            for _ in 0..100 {
                peer.send_to(b"x", socket.local_addr().unwrap()).unwrap();
                std::thread::sleep(Duration::from_millis(1));
            }
            drop(peer);

            // A child that another test is starting may still hold the closed socket.
            while !waiter.is_finished() {
                drop(socket.send(b"x"));
                std::thread::sleep(Duration::from_millis(100));
            }
            waiter.join()
        });
        assert!(wake_ups.unwrap() < 20);
    }
}
