//! Runs commands on their schedules. Each gets its own process group, which is killed at its deadline, and
//! is not started again until it has been reaped.
//!
//! A group's id can be reused once its leader is reaped, so the group is always killed first. A child's
//! environment has only PATH and LANG, because the agent's may contain its token.

use super::config::ExecConfig;
use super::output::{CommandExit, ExecInput};
use crate::inputs::InputsConfig;
use crate::inputs::context::{EXEC, InputContext, InputCounts, token};
use crate::inputs::schedule::{first_due_ns, next_due_ns};
use crate::inputs::series_budget::SeriesBudget;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use mio::Interest;
use mio::unix::pipe::Receiver;
use nix::sys::signal::{Signal, killpg};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;
use std::io::{ErrorKind, Read};
use std::os::unix::process::CommandExt;
use std::process::{Child, Stdio};
use std::sync::Arc;

/// All configured commands and their processes.
pub(crate) struct CommandRunner(Vec<ScheduledCommand>);

struct ScheduledCommand {
    command: ExecInput,
    due_ns: u64,
    state: CommandState,
}

enum CommandState {
    Idle,
    /// Due, but too many others run.
    Waiting,
    Alive(Box<ChildProcess>),
    /// Killed and already reported, but its process has not exited yet.
    Dying(Box<Child>),
}

struct ChildProcess {
    child: Child,
    group: Pid,
    /// The pipe from its standard output, until that is closed.
    output: Option<Receiver>,
    bytes: Vec<u8>,
    began: TickTime,
    ready: bool,
}

impl CommandRunner {
    pub(crate) fn new(
        inputs: &InputsConfig,
        budget: &SeriesBudget,
        schemas: &Arc<SchemaTableState>,
        now_ns: u64,
    ) -> Self {
        let scheduled = |config: &ExecConfig| ScheduledCommand {
            due_ns: first_due_ns(&config.name, config.interval_ms, now_ns),
            command: ExecInput::new(config.clone(), budget.clone(), Arc::clone(schemas)),
            state: CommandState::Idle,
        };
        Self(inputs.execs.iter().map(scheduled).collect())
    }

    pub(crate) fn mark_ready(&mut self, index: usize) {
        if let Some(ScheduledCommand { state: CommandState::Alive(alive), .. }) =
            self.0.get_mut(index)
        {
            alive.ready = true;
        }
    }

    pub(crate) fn turn(&mut self, context: &mut InputContext<'_>) -> Option<u64> {
        let is_alive =
            |state: &CommandState| matches!(state, CommandState::Alive(_) | CommandState::Dying(_));
        let mut alive = self.0.iter().filter(|scheduled| is_alive(&scheduled.state)).count();

        let mut next_ns = None;
        for (index, scheduled) in self.0.iter_mut().enumerate() {
            let was = is_alive(&scheduled.state);
            let due_ns = scheduled.turn(index, alive < RUNNING_MAX, context);

            // Keep the count current, so that the limit also holds for commands that start in this turn.
            match (was, is_alive(&scheduled.state)) {
                (false, true) => alive += 1,
                (true, false) => alive -= 1,
                _ => {}
            }
            next_ns = Some(next_ns.map_or(due_ns, |next: u64| next.min(due_ns)));
        }
        next_ns
    }

    /// Kills every running command. Called when the agent stops.
    pub(crate) fn kill_all(&mut self) {
        for scheduled in &mut self.0 {
            if let CommandState::Alive(alive) = &mut scheduled.state {
                kill(alive.group);
                drop(alive.child.try_wait());
            }
        }
    }

    pub(crate) fn counts(&self) -> Vec<InputCounts> {
        let counted = |ScheduledCommand { command, .. }: &ScheduledCommand| InputCounts {
            input: format!("exec/{}", command.config.name),
            accepted: None,
            refused: vec![
                ("failed", command.failed),
                ("series", command.refused()),
                ("queue", command.dropped),
                ("malformed", command.oversized()),
            ],
        };
        self.0.iter().map(counted).collect()
    }
}

impl ScheduledCommand {
    /// Starts, reads or reaps the command. Returns when it needs another turn.
    fn turn(&mut self, index: usize, may_start: bool, context: &mut InputContext<'_>) -> u64 {
        let now_ns = context.now.boottime_ns;

        // A run that falls due while the last one is still alive is skipped.
        if self.due_ns <= now_ns {
            self.due_ns = next_due_ns(self.due_ns, self.command.config.interval_ms, now_ns);
            if matches!(self.state, CommandState::Idle) {
                self.state = CommandState::Waiting;
            }
        }

        if matches!(self.state, CommandState::Waiting) && may_start {
            match start(&self.command.config.command, index, context) {
                Ok(alive) => self.state = CommandState::Alive(Box::new(alive)),
                Err(why) => self.finish_run(&CommandExit::Failed(why), &[], context.now, context),
            }
        }

        if let CommandState::Dying(child) = &mut self.state
            && !matches!(child.try_wait(), Ok(None))
        {
            self.state = CommandState::Idle;
        }
        self.poll_child(context);

        match &self.state {
            CommandState::Idle => self.due_ns,
            // Check again later whether another command has made room.
            CommandState::Waiting => now_ns + EXIT_CHECK_NS,
            CommandState::Alive(alive) if alive.ready => 0,
            CommandState::Alive(alive) => {
                // The exit of a process is not an event of the poll, so it has to be checked for.
                let look_ns =
                    if alive.output.is_none() { EXIT_CHECK_SOON_NS } else { EXIT_CHECK_NS };
                (now_ns + look_ns).min(self.deadline_ns(alive.began))
            }
            CommandState::Dying(_) => now_ns + EXIT_CHECK_NS,
        }
    }

    fn poll_child(&mut self, context: &mut InputContext<'_>) {
        let CommandState::Alive(alive) = &mut self.state else { return };
        let bytes_max = self.command.config.bytes_max;
        if alive.ready {
            alive.read(context.buffer, bytes_max);
        }

        let code = alive.exit();
        // The leader may have written more between the read above and its exit.
        if code.is_some() {
            alive.read(context.buffer, bytes_max);
        }

        let (began, too_much) = (alive.began, bytes_max < alive.bytes.len());
        let late = self.deadline_ns(began) <= context.now.boottime_ns;

        // Output over the limit has been cut off, so it is a failure even after a clean exit.
        let ended = match code {
            _ if too_much => CommandExit::Failed(format!("the output exceeds {bytes_max} bytes")),
            Some(ended) => ended,
            None if late => {
                CommandExit::Failed(format!("killed after {} ms", self.command.config.timeout_ms))
            }
            None => return,
        };

        let CommandState::Alive(alive) = std::mem::replace(&mut self.state, CommandState::Idle)
        else {
            return;
        };
        let ChildProcess { mut child, group, bytes, .. } = *alive;
        // Kill any children that it left behind before reaping it frees the group's id.
        kill(group);
        if matches!(child.try_wait(), Ok(None)) {
            // A kill is not instant, and this thread must not wait. A later turn reaps the process.
            self.state = CommandState::Dying(Box::new(child));
        }
        self.finish_run(&ended, &bytes, began, context);
    }

    fn finish_run(
        &mut self,
        ended: &CommandExit,
        output: &[u8],
        began: TickTime,
        context: &InputContext<'_>,
    ) {
        if matches!(self.state, CommandState::Waiting) {
            self.state = CommandState::Idle;
        }

        let took_ns = context.now.boottime_ns.saturating_sub(began.boottime_ns);
        let was_up = self.command.last_error.is_none();
        self.command.finish_run(context.now, ended, output, took_ns, context.outbox);

        // Only a change is logged, not every failed run.
        let name = &self.command.config.name;
        match &self.command.last_error {
            Some(why) if was_up => log::warn!("exec {name}: {why}"),
            None if !was_up => log::info!("exec {name}: recovered"),
            _ => {}
        }
    }

    fn deadline_ns(&self, began: TickTime) -> u64 {
        began.boottime_ns.saturating_add(self.command.config.timeout_ms * 1_000_000)
    }
}

impl ChildProcess {
    /// Reads the available output. Keeps up to one byte more than the limit, so that an excess shows.
    fn read(&mut self, buffer: &mut [u8], bytes_max: usize) {
        let Some(output) = &mut self.output else { return };

        // If the bound ends this loop, `ready` stays set and the next turn continues.
        for _ in 0..READS_MAX {
            match output.read(buffer) {
                Ok(0) => {
                    // A closed pipe does not mean that the process has exited. That is checked separately.
                    (self.output, self.ready) = (None, false);
                    return;
                }
                Ok(length) => {
                    let kept = (bytes_max + 1).saturating_sub(self.bytes.len()).min(length);
                    self.bytes.extend_from_slice(buffer.get(..kept).unwrap_or(&[]));
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => {
                    self.ready = false;
                    if error.kind() != ErrorKind::WouldBlock {
                        self.output = None;
                    }
                    return;
                }
            }
        }
    }

    /// Returns how the group's leader ended, if it has, without reaping it.
    fn exit(&self) -> Option<CommandExit> {
        let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
        match waitid(Id::Pid(self.group), flags) {
            Ok(WaitStatus::StillAlive) => None,
            Ok(WaitStatus::Exited(_, code)) => Some(CommandExit::Code(code)),
            Ok(WaitStatus::Signaled(_, signal, _)) => {
                Some(CommandExit::Failed(format!("terminated by {signal}")))
            }
            Ok(_) => None,
            Err(why) => Some(CommandExit::Failed(format!("cannot wait for the command: {why}"))),
        }
    }
}

fn start(
    command: &[String],
    index: usize,
    context: &InputContext<'_>,
) -> Result<ChildProcess, String> {
    let [program, arguments @ ..] = command else { return Err("no command".to_owned()) };
    let mut process = std::process::Command::new(program);
    process
        .args(arguments)
        .env_clear()
        .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
        .env("LANG", "C")
        .current_dir("/")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .process_group(0);

    let mut child = strobe_wire::program::spawn(&mut process)
        .map_err(|why| format!("cannot start {program}: {why}"))?;

    // `process_group(0)` has made the child's pid the id of its group.
    let group = Pid::from_raw(i32::try_from(child.id()).unwrap_or(i32::MAX));
    let pipe = child.stdout.take().ok_or("the command has no output pipe")?;
    let mut output = Receiver::from(pipe);
    let registered = output.set_nonblocking(true).and_then(|()| {
        context.registry.register(&mut output, token(EXEC, index), Interest::READABLE)
    });
    if let Err(why) = registered {
        kill(group);

        // Nothing else knows this child, so it has to be reaped here.
        drop(child.wait());
        return Err(format!("cannot poll the command's output: {why}"));
    }

    let output = Some(output);
    Ok(ChildProcess { child, group, output, bytes: Vec::new(), began: context.now, ready: true })
}

fn kill(group: Pid) {
    // It may have ended by itself.
    let _ = killpg(group, Signal::SIGKILL);
}

const RUNNING_MAX: usize = 8;
const READS_MAX: usize = 16;
/// The time between two checks whether a silent command has exited.
const EXIT_CHECK_NS: u64 = 250_000_000;
/// The same after it has closed its output, when it is about to exit.
const EXIT_CHECK_SOON_NS: u64 = 5_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::exec::config::parse_command;
    use crate::inputs::test_support::with_context;

    /// The output may pass the limit only in the read after the exit.
    #[test]
    fn too_much_output_just_before_the_exit_is_a_failure() {
        with_context(|context| {
            let config = parse_command("n", "/bin/echo a 123456").unwrap();
            let config = ExecConfig { bytes_max: 4, ..config };
            let mut child = start(&config.command, 0, context).unwrap();
            waitid(Id::Pid(child.group), WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT).unwrap();
            // The poll has not reported the output yet.
            child.ready = false;

            let schemas = Arc::new(SchemaTableState::new());
            let mut scheduled = ScheduledCommand {
                command: ExecInput::new(config, SeriesBudget::new(10), schemas),
                due_ns: u64::MAX,
                state: CommandState::Alive(Box::new(child)),
            };
            scheduled.poll_child(context);
            assert_eq!(scheduled.command.last_error.as_deref(), Some("the output exceeds 4 bytes"));
        });
    }
}
