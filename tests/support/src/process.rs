//! The processes that tests start. Each is ended by its own pid, and nothing else is ever signalled.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, ChildStdout, Command, Stdio};

/// A child process that does not outlive its test.
#[derive(Debug)]
pub struct Process {
    child: Child,
    stdout: Option<BufReader<ChildStdout>>,
}

impl Process {
    /// Starts `program` of this build (`strobe`, `strobe-broker`, …) with `args`.
    ///
    /// # Panics
    /// If the program has not been built: `make test` builds it first.
    #[must_use]
    pub fn start(program: &str, args: &[&str]) -> Self {
        Self::start_with(program, &[], args)
    }

    /// The same, with these variables.
    ///
    /// # Panics
    /// If the program has not been built.
    #[must_use]
    pub fn start_with(program: &str, env: &[(&str, &str)], args: &[&str]) -> Self {
        let mut command = Command::new(binary(program));
        command
            .args(args)
            .env_remove("STROBE_DIR")
            .env("STROBE_FIND_SERVICES", "false")
            .envs(env.iter().copied());
        Self::spawn(command.stdout(Stdio::piped()))
    }

    /// Starts any command as it is set up.
    ///
    /// # Panics
    /// If the program is missing.
    #[must_use]
    pub fn spawn(command: &mut Command) -> Self {
        let mut child = command.spawn().unwrap_or_else(|why| {
            panic!("cannot start {command:?}: {why}; `make test-all` builds and installs all that tests need")
        });
        let stdout = child.stdout.take().map(BufReader::new);
        Self { child, stdout }
    }

    /// Starts any command, and appends all that it prints to the file `log`.
    ///
    /// # Panics
    /// If the program is missing, or the file cannot be written.
    #[must_use]
    pub fn start_logged(command: &mut Command, log: &Path) -> Self {
        let open = || std::fs::File::options().create(true).append(true).open(log).expect("a log");
        Self::spawn(command.stdin(Stdio::null()).stdout(open()).stderr(open()))
    }

    /// Whether it has not ended yet.
    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// The next line it prints.
    ///
    /// # Panics
    /// If it ends without one.
    pub fn line(&mut self) -> String {
        let mut line = String::new();
        let read = self.stdout.as_mut().expect("piped at start").read_line(&mut line);
        assert!(read.expect("readable") > 0, "the program ended without a line");
        line
    }

    /// Takes the pipe that its command has set up for its errors.
    ///
    /// # Panics
    /// If there is none.
    pub fn take_stderr(&mut self) -> ChildStderr {
        self.child.stderr.take().expect("piped at start")
    }

    /// Sends SIGKILL and waits for the end.
    ///
    /// # Panics
    /// If it cannot be signalled or waited for.
    pub fn kill(&mut self) {
        kill(self.pid(), Signal::SIGKILL).expect("our own child can be killed");
        self.child.wait().expect("our own child can be waited for");
    }

    /// Sends SIGTERM, waits for the end, and says whether it ended well.
    ///
    /// # Panics
    /// If it cannot be signalled or waited for.
    pub fn terminate(&mut self) -> bool {
        kill(self.pid(), Signal::SIGTERM).expect("our own child can be signalled");
        self.child.wait().expect("our own child can be waited for").success()
    }

    /// Waits for its end, and says whether it was a good one.
    ///
    /// # Panics
    /// If it cannot be waited for.
    pub fn ended_well(&mut self) -> bool {
        self.child.wait().expect("our own child can be waited for").success()
    }

    /// Sends `signal`.
    ///
    /// # Panics
    /// If it cannot be signalled.
    pub fn signal(&self, signal: Signal) {
        kill(self.pid(), signal).expect("our own child can be signalled");
    }

    /// Stops it, and waits until none of its threads is in a system call. `SIGCONT` lets it go on.
    ///
    /// # Panics
    /// If it has ended.
    pub fn freeze(&self) {
        self.signal(Signal::SIGSTOP);
        crate::wait("all threads have stopped", || {
            let threads = std::fs::read_dir(format!("/proc/{}/task", self.pid())).expect("it runs");
            threads.flatten().all(|thread| {
                let stat = std::fs::read_to_string(thread.path().join("stat"));
                stat.is_ok_and(|stat| stat.contains(") T "))
            })
        });
    }

    /// Returns its resident memory in KiB, without mapped files.
    ///
    /// # Panics
    /// If it has ended.
    #[must_use]
    pub fn heap_kib(&self) -> usize {
        let status =
            std::fs::read_to_string(format!("/proc/{}/status", self.pid())).expect("it runs");
        let mut words = status.split_whitespace().skip_while(|word| *word != "RssAnon:");
        words.nth(1).and_then(|kib| kib.parse().ok()).expect("Linux reports it")
    }

    /// Returns its process id.
    ///
    /// # Panics
    /// Never on Linux.
    #[must_use]
    pub fn pid(&self) -> Pid {
        Pid::from_raw(i32::try_from(self.child.id()).expect("a pid fits i32"))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Ok(None) = self.child.try_wait() {
            self.kill();
        }
    }
}

/// Where `program` of this build is.
///
/// # Panics
/// If this is no test of a build.
#[must_use]
pub fn binary(program: &str) -> PathBuf {
    // target/<profile>/deps/<test> → target/<profile>/<program>
    let test = std::env::current_exe().expect("a running test has a path");
    let profile = test.parent().and_then(Path::parent).expect("target/<profile>/deps");
    profile.join(program)
}
