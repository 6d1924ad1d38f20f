//! What the library needs from the C library: hooks for exit and fork, signal masks, and standard error.
//!
//! The atomics here publish no other data, so they are `Relaxed`.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI32, AtomicU32};
use std::sync::mpsc::sync_channel;
use std::thread::{self, Thread};

/// A file that a forked child closes. A child that kept it would hold the parent's `flock` beyond the parent's end.
#[derive(Debug)]
pub(crate) struct UninheritedFile {
    pub(crate) file: File,
    slot: Option<&'static AtomicI32>,
}

impl UninheritedFile {
    pub(crate) fn new(file: File) -> Self {
        let descriptor = file.as_raw_fd();
        let claim =
            |slot: &&AtomicI32| slot.compare_exchange(-1, descriptor, Relaxed, Relaxed).is_ok();
        Self { file, slot: UNINHERITED.iter().find(claim) }
    }
}

impl Drop for UninheritedFile {
    fn drop(&mut self) {
        if let Some(slot) = self.slot {
            slot.store(-1, Relaxed);
        }
    }
}

/// Has `at_exit` called by `exit`, and starts to count forks.
pub(crate) fn install_hooks(at_exit: extern "C" fn()) {
    // SAFETY: the function lives as long as the process; the shared library is linked so that it is never unloaded.
    unsafe { libc::atexit(at_exit) };
    // SAFETY: as above. The handler only uses atomics and `close`, which is all that a forked child may do.
    unsafe { libc::pthread_atfork(None, None, Some(after_fork_in_child)) };
}

/// Returns a number that is larger in a forked child than in its parent.
#[inline]
pub(crate) fn fork_generation() -> u32 {
    FORK_GENERATION.load(Relaxed)
}

/// Starts a thread that takes none of the application's signals, and that `SIGPIPE` does not end.
///
/// It returns once the thread runs, so that a fork that follows does not copy a lock that the thread's start holds.
pub(crate) fn spawn(name: &str, body: impl FnOnce() + Send + 'static) -> io::Result<Thread> {
    // SAFETY: a signal set is plain integers.
    let mut all: libc::sigset_t = unsafe { std::mem::zeroed() };
    let mut previous = all;
    // SAFETY: the pointer is to a set on this stack.
    unsafe { libc::sigfillset(&raw mut all) };
    // SAFETY: both pointers are to sets on this stack.
    unsafe { libc::pthread_sigmask(libc::SIG_SETMASK, &raw const all, &raw mut previous) };

    let (started, has_started) = sync_channel::<()>(0);
    let spawned =
        thread::Builder::new().name(name.to_owned()).stack_size(STACK_BYTES).spawn(move || {
            IS_OWN_THREAD.set(true);
            drop(started);
            body();
        });
    // SAFETY: the pointer is to a set on this stack, and the old mask is not asked for.
    unsafe { libc::pthread_sigmask(libc::SIG_SETMASK, &raw const previous, std::ptr::null_mut()) };

    let _ = has_started.recv();
    Ok(spawned?.thread().clone())
}

/// Returns whether this thread is one of the library's. What the HTTP client logs there must not cause more requests.
#[inline]
pub(crate) fn is_own_thread() -> bool {
    IS_OWN_THREAD.get()
}

/// Returns whether the program is set-user-ID or set-group-ID, or has file capabilities. `secure_getenv` tests the same.
pub(crate) fn has_gained_privileges() -> bool {
    #[cfg(target_os = "linux")]
    // SAFETY: it only reads what the kernel passed to the process.
    return unsafe { libc::getauxval(libc::AT_SECURE) } != 0;
    #[cfg(not(target_os = "linux"))]
    false
}

/// Writes a line to standard error, without the lock that a fork might copy while it is held.
pub(crate) fn print_warning(text: &str) {
    let line = format!("strobe-log: {text}\n");
    // SAFETY: the pointer and the length are those of `line`.
    unsafe { libc::write(libc::STDERR_FILENO, line.as_ptr().cast(), line.len()) };
}

#[cfg(feature = "broker")]
pub(crate) fn host_name() -> String {
    let mut buffer = [0_u8; 256];
    // SAFETY: the length is less than the buffer's, so the name stays terminated.
    unsafe { libc::gethostname(buffer.as_mut_ptr().cast(), buffer.len() - 1) };
    let name = std::ffi::CStr::from_bytes_until_nul(&buffer).unwrap_or_default();
    name.to_string_lossy().into_owned()
}

extern "C" fn after_fork_in_child() {
    FORK_GENERATION.fetch_add(1, Relaxed);
    for slot in &UNINHERITED {
        if let descriptor @ 0.. = slot.swap(-1, Relaxed) {
            // SAFETY: its owner is a collector thread, which does not exist in the child and so never uses it again.
            unsafe { libc::close(descriptor) };
        }
    }
}

thread_local! {
    static IS_OWN_THREAD: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

static FORK_GENERATION: AtomicU32 = AtomicU32::new(0);
/// Two for each logger with a spool. A further lock is inherited, which only delays the adoption of its directory.
static UNINHERITED: [AtomicI32; 64] = [const { AtomicI32::new(-1) }; 64];
/// TLS handshakes need the deepest stack. Only pages that are touched cost memory.
const STACK_BYTES: usize = 1 << 20;
