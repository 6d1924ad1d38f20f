//! The operator's socket: a Unix socket in the state directory, for the user who owns it (mode 0600).
//!
//! A connection carries one [`ApiRequest`] and its [`ApiResponse`], framed as on QUIC. The routes that only
//! the owner may call, such as making tokens, are served here and nowhere else.

use nix::sys::socket::sockopt::PeerCredentials;
use nix::sys::socket::{Shutdown, getsockopt, shutdown};
use nix::unistd::{Uid, User};
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Duration;
use strobe_wire::message::{
    ApiRequest, ApiResponse, ControlMessage, IncomingMessage, MessageReader, encode,
};

/// The socket's name in the state directory.
pub(crate) const NAME: &str = "control.sock";

/// Asks the broker that runs on the state directory `dir`.
///
/// # Errors
/// No broker runs there, or it does not answer.
pub fn ask(dir: &Path, request: ApiRequest, wait: Duration) -> io::Result<ApiResponse> {
    let mut stream = with_socket_path(dir, |path| UnixStream::connect(path))?;
    stream.set_read_timeout(Some(wait))?;
    stream.set_write_timeout(Some(wait))?;

    stream.write_all(&encode(&ControlMessage::ApiRequest(request)))?;
    match receive(&mut stream)? {
        ControlMessage::ApiResponse(response) => Ok(response),
        _ => Err(io::Error::other("the broker's answer is malformed")),
    }
}

/// Binds the socket in `dir`. The caller must hold the directory's lock.
pub(crate) fn bind(dir: &Path) -> io::Result<UnixListener> {
    // With the lock held, a socket that is there can only be left over from an earlier run.
    match std::fs::remove_file(dir.join(NAME)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }

    let listener = with_socket_path(dir, |path| UnixListener::bind(path))?;

    // The file's mode is the only check: whoever can connect is the owner.
    std::fs::set_permissions(dir.join(NAME), std::fs::Permissions::from_mode(0o600))?;
    Ok(listener)
}

/// Ends a thread's wait for connections, even if the socket's file has been removed.
pub(crate) fn close(listener: &UnixListener) {
    if let Err(error) = shutdown(listener.as_raw_fd(), Shutdown::Both) {
        log::error!("the control socket stays open: {error}");
    }
}

/// Reads one request and writes its answer; `answer` is told which user of this machine asks.
pub(crate) fn serve(
    stream: &mut UnixStream,
    answer: impl FnOnce(ApiRequest, &str) -> ApiResponse,
) -> io::Result<()> {
    // A client that stalls must not hold one of the few connections for ever.
    stream.set_read_timeout(Some(CLIENT_TIMEOUT))?;
    stream.set_write_timeout(Some(CLIENT_TIMEOUT))?;

    match receive(stream)? {
        ControlMessage::ApiRequest(request) => {
            let who = connected_user(stream);
            stream.write_all(&encode(&ControlMessage::ApiResponse(answer(request, &who))))
        }
        _ => Err(io::Error::other("not a request")),
    }
}

/// Returns the user at the other end, as the kernel reports it.
fn connected_user(stream: &UnixStream) -> String {
    let Ok(peer) = getsockopt(stream, PeerCredentials) else { return "unknown".to_owned() };
    let uid = peer.uid();
    match User::from_uid(Uid::from_raw(uid)) {
        Ok(Some(user)) => format!("{} (uid {uid})", user.name),
        _ => format!("uid {uid}"),
    }
}

fn receive(stream: &mut UnixStream) -> io::Result<ControlMessage> {
    let mut reader = MessageReader::default();
    let mut buffer = vec![0; 64 << 10];
    loop {
        match reader.pull().map_err(io::Error::other)? {
            Some(IncomingMessage::Control(message)) => return Ok(*message),
            Some(IncomingMessage::Frame(_)) => {
                return Err(io::Error::other("the broker sent a frame instead of an answer"));
            }
            None => {}
        }

        match stream.read(&mut buffer) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(read) => reader.push(buffer.get(..read).unwrap_or_default()),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// Calls `act` with a path to the socket in `dir` that is short enough for a socket address.
fn with_socket_path<T>(dir: &Path, act: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    let path = dir.join(NAME);
    if path.as_os_str().len() <= ADDRESS_BYTES_MAX {
        return act(&path);
    }

    // A socket address has at most 107 bytes, so a longer path goes through the open directory in /proc.
    let open = std::fs::File::open(dir)?;
    act(&PathBuf::from(format!("/proc/self/fd/{}/{NAME}", open.as_raw_fd())))
}

const ADDRESS_BYTES_MAX: usize = 107;
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_answered_even_in_a_very_long_directory() {
        let top = std::env::temp_dir().join(format!("strobe-control-{}", std::process::id()));
        let dir = top.join("x".repeat(120));
        std::fs::create_dir_all(&dir).unwrap();
        let listener = bind(&dir).unwrap();
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            serve(&mut stream, |request, who| ApiResponse {
                status: 200,
                content_type: String::new(),
                body: format!("{} {who}", request.path).into_bytes(),
            })
        });
        let request = ApiRequest { path: "/x".into(), ..ApiRequest::default() };
        let answer = ask(&dir, request, Duration::from_secs(5)).unwrap();
        let uid = format!("uid {}", nix::unistd::getuid());
        let said = String::from_utf8(answer.body).unwrap();
        assert!(said.starts_with("/x ") && said.contains(&uid), "{said}");
        server.join().unwrap().unwrap();
        std::fs::remove_dir_all(top).unwrap();
    }
}
