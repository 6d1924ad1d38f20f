//! Flushes the open loggers when the process exits or a thread panics.

use crate::level::Level;
use crate::record::MESSAGE;
use crate::session::LogSession;
use crate::{clock, process, run};
use std::panic::{self, PanicHookInfo};
use std::sync::{Arc, Mutex, Once, PoisonError};
use std::thread;
use std::time::Duration;

/// Installs the hooks, unless that has been done. The panic hook calls the one that it replaces.
pub(crate) fn install(captures_panics: bool) {
    static PROCESS_HOOKS: Once = Once::new();
    static PANIC_HOOK: Once = Once::new();
    PROCESS_HOOKS.call_once(|| process::install_hooks(at_exit));

    // A thread that is panicking may not change the hook.
    if captures_panics && !thread::panicking() {
        PANIC_HOOK.call_once(|| {
            let previous = panic::take_hook();
            panic::set_hook(Box::new(move |info| {
                // The previous hook may end the process, or log something itself.
                let sessions = capturing_sessions();
                sessions
                    .iter()
                    .for_each(|first| log_panic(first.current(run::start_after_fork), info));
                previous(info);
                for session in sessions.iter().filter_map(|first| first.of_this_process()) {
                    session.flush_before_end();
                }
            }));
        });
    }
}

pub(crate) fn register(session: &Arc<LogSession>) {
    OPEN_SESSIONS.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::clone(session));
}

pub(crate) fn unregister(session: &Arc<LogSession>) {
    with_open_sessions(|open| open.retain(|other| !Arc::ptr_eq(other, session)));
}

extern "C" fn at_exit() {
    let mut sessions = Vec::new();
    with_open_sessions(|open| sessions.clone_from(open));
    sessions.iter().filter_map(|first| first.of_this_process()).for_each(LogSession::flush_at_exit);
}

fn capturing_sessions() -> Vec<Arc<LogSession>> {
    let mut sessions = Vec::new();
    if !process::is_own_thread() {
        with_open_sessions(|open| sessions.clone_from(open));
    }
    sessions.retain(|session| session.config.captures_panics);
    sessions
}

fn log_panic(session: &LogSession, info: &PanicHookInfo<'_>) {
    let thread = thread::current();
    let name = thread.name().unwrap_or("<unnamed>");
    let message = info.payload_as_str().unwrap_or("(no message)");

    let mut record = session.begin(Level::Critical);
    record.add_formatted(MESSAGE, format_args!("thread '{name}' panicked: {message}"));
    if let Some(location) = info.location() {
        record.add_formatted(b"location", format_args!("{location}"));
    }
    session.submit(&record);
}

/// Gives up after a while: a fork may have copied the lock while another thread held it.
fn with_open_sessions(mut visit: impl FnMut(&mut Vec<Arc<LogSession>>)) {
    clock::wait_until(LOCK_WAIT_MAX, || {
        OPEN_SESSIONS.try_lock().map(|mut open| visit(&mut open)).is_ok()
    });
}

/// For each logger, the session of the process that built it.
static OPEN_SESSIONS: Mutex<Vec<Arc<LogSession>>> = Mutex::new(Vec::new());
const LOCK_WAIT_MAX: Duration = Duration::from_secs(1);
