//! Waits for a broker's response: for long if the broker is busy, but not if it hangs.

use crate::error::CliError;
use crate::output::complain;
use crate::request_error::RequestError;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

/// Runs `ask` on a thread and returns its result. If that takes more than a moment, the user is told, and
/// `is_alive` decides whether to go on waiting. It may take up to [`HEALTH_TIMEOUT`].
///
/// # Errors
/// The error of `ask`, or that `whom` does not answer.
pub(crate) fn wait_for<T: Send + 'static>(
    whom: &str,
    ask: impl FnOnce() -> Result<T, CliError> + Send + 'static,
    is_alive: impl Fn() -> bool,
) -> Result<T, CliError> {
    let (answer, answered) = sync_channel(1);
    // The thread is never joined. If it gets no response, it ends with the process.
    std::thread::spawn(move || drop(answer.send(ask())));

    let (quiet_s, hung_s, max_s) =
        (CHECK_INTERVAL.as_secs(), (CHECK_INTERVAL + HEALTH_TIMEOUT).as_secs(), WAIT_MAX.as_secs());
    let mut waited = Duration::ZERO;
    while waited < WAIT_MAX {
        match answered.recv_timeout(CHECK_INTERVAL) {
            Ok(result) => return result,
            Err(RecvTimeoutError::Disconnected) => {
                return Err(RequestError::NotSent(whom.to_owned()).into());
            }
            Err(RecvTimeoutError::Timeout) => {}
        }

        if waited.is_zero() {
            complain(&format!(
                "no response from {whom} for {quiet_s} s; waiting up to {hung_s} s for a sign of life, \
                 then up to {max_s} s in total"
            ));
        }
        waited += CHECK_INTERVAL;

        if !is_alive() {
            // The response may have arrived while the health check was timing out.
            return answered.try_recv().unwrap_or_else(|_| {
                Err(RequestError::Hung {
                    server: whom.to_owned(),
                    waited: CHECK_INTERVAL + HEALTH_TIMEOUT,
                }
                .into())
            });
        }
    }

    Err(RequestError::Slow { server: whom.to_owned(), waited: WAIT_MAX }.into())
}

/// How long to wait before telling the user, and between health checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// How long to wait for the response to a health check.
pub(crate) const HEALTH_TIMEOUT: Duration = Duration::from_secs(3);
/// How long to wait in all for a broker that passes its health checks.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::channel;

    #[test]
    fn who_is_at_work_is_waited_for_and_who_hangs_is_not() {
        let (work, done) = channel();
        let alive = || work.send("done").is_ok();
        let at_work = wait_for(
            "it",
            move || done.recv().map_err(|why| why.to_string()).map_err(CliError::library),
            alive,
        );
        assert_eq!(at_work.unwrap(), "done");
        let (_never, hangs) = channel::<()>();
        let hung = wait_for(
            "it",
            move || hangs.recv().map_err(|why| why.to_string()).map_err(CliError::library),
            || false,
        );
        assert!(hung.unwrap_err().to_string().starts_with("it is unresponsive: no reply for 5 s"));
    }
}
