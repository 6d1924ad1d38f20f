//! The kmsg input's thread: wait, read, send, and store the position that has been acknowledged.

use super::config::KmsgConfig;
use super::record::KernelMessage;
use super::streams::{KernelStreams, KmsgPosition};
use crate::clock;
use crate::kernel::text::lines;
use crate::logs::context::{self, LogContext};
use crate::logs::queue::BatchNumber;
use mio::unix::SourceFd;
use mio::{Events, Interest, Token};
use std::fs::File;
use std::io::{self, ErrorKind, Read as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::thread::JoinHandle;
use std::time::Duration;
use strobe_wire::{at_rest, pki};

struct KmsgInput {
    context: LogContext,
    device: File,
    streams: KernelStreams,
    /// Whether the last reading ended because there was nothing more. What comes next is then new.
    is_caught_up: bool,
    last_batch: BatchNumber,
    saved: KmsgPosition,
    /// The position to store once its batch is acknowledged.
    checkpoint: Option<KmsgCheckpoint>,
    checkpoint_at_ns: u64,
}

struct KmsgCheckpoint {
    batch: BatchNumber,
    position: KmsgPosition,
}

/// Opens the device. An error says how to get the right to.
pub(crate) fn open(config: &KmsgConfig) -> io::Result<File> {
    let path = config.path();
    File::options().read(true).custom_flags(libc::O_NONBLOCK).open(&path).map_err(|error| {
        let is_denied = error.kind() == ErrorKind::PermissionDenied;
        let advice =
            if is_denied { "; it needs CAP_SYSLOG, or kernel.dmesg_restrict=0" } else { "" };
        io::Error::new(error.kind(), format!("cannot open {}: {error}{advice}", path.display()))
    })
}

/// Starts reading the kernel's log.
pub(in crate::logs) fn start(
    config: &KmsgConfig,
    context: LogContext,
) -> io::Result<JoinHandle<()>> {
    let device = open(config)?;
    let kernel_boot = clock::kernel_boot(&config.procfs)
        .ok_or_else(|| io::Error::other("cannot read /proc/sys/kernel/random/boot_id"))?;
    context.poll.registry().register(
        &mut SourceFd(&device.as_raw_fd()),
        Token(0),
        Interest::READABLE,
    )?;

    let saved = at_rest::read(&context.dir.join(POSITION_FILE)).ok();
    let saved = saved.and_then(|bytes| KmsgPosition::decode(&bytes));
    let streams = KernelStreams::new(saved, kernel_boot, clock::wall_ns());
    let input = KmsgInput {
        context,
        device,
        saved: streams.position,
        streams,
        is_caught_up: false,
        last_batch: BatchNumber::default(),
        checkpoint: None,
        checkpoint_at_ns: 0,
    };

    // After a crash the sources must have the same ids, or their messages would be stored twice.
    if saved != Some(input.saved) {
        input.save();
    }
    context::spawn("strobe-kmsg", move || input.run())
}

impl KmsgInput {
    fn run(mut self) {
        let mut events = Events::with_capacity(4);
        while !self.context.sender.is_stopping() {
            let has_room = self.context.sender.has_room();
            if has_room {
                self.read();
            } else {
                self.is_caught_up = false;
            }
            self.advance_checkpoint(clock::monotonic_ns());
            if self.is_caught_up || !has_room {
                self.wait(&mut events);
            }
        }

        while !self.context.sender.is_settled() {
            self.wait(&mut events);
        }
        if self.context.sender.acknowledged() == self.last_batch
            && self.saved != self.streams.position
        {
            self.saved = self.streams.position;
            self.save();
        }
    }

    fn wait(&mut self, events: &mut Events) {
        let timeout =
            (self.saved != self.streams.position).then_some(Duration::from_nanos(CHECKPOINT_NS));
        if let Err(error) = self.context.poll.poll(events, timeout)
            && error.kind() != ErrorKind::Interrupted
        {
            log::error!("cannot wait for the kernel's log: {error}");
        }
    }

    /// Sends one batch. The queue has room.
    fn read(&mut self) {
        let is_new = std::mem::take(&mut self.is_caught_up);
        let mut buffer = [0; RECORD_BYTES_MAX];
        while !self.is_caught_up && !self.streams.batch.is_full() {
            match self.device.read(&mut buffer) {
                Ok(0) => self.is_caught_up = true,
                Ok(length) => lines(&buffer[..length]).for_each(|line| self.take(line, is_new)),
                // The kernel has overwritten messages. The next one's number shows how many.
                Err(error)
                    if matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::Interrupted) => {}
                Err(error) => {
                    self.is_caught_up = true;
                    if error.kind() != ErrorKind::WouldBlock {
                        self.context.counters.add_error(error);
                    }
                }
            }
        }

        let batch = std::mem::take(&mut self.streams.batch);
        if !batch.is_empty() {
            self.last_batch =
                self.context.sender.try_send(batch.batch()).expect("the queue had room");
        }
    }

    fn take(&mut self, line: &[u8], is_new: bool) {
        let Some(message) = KernelMessage::parse(line) else { return };

        // The kernel's times drift by minutes in months, so they date only the messages that had to wait.
        let age_ns = if is_new { 0 } else { clock::monotonic_ns().saturating_sub(message.time_ns) };
        let lost = self.streams.push(&message, clock::wall_ns().saturating_sub_unsigned(age_ns));
        self.context.counters.lost_records.add(lost);
    }

    fn advance_checkpoint(&mut self, now_ns: u64) {
        let acknowledged = self.context.sender.acknowledged();
        if let Some(checkpoint) =
            self.checkpoint.take_if(|checkpoint| checkpoint.batch <= acknowledged)
        {
            self.saved = checkpoint.position;
            self.save();
        }

        let position = self.streams.position;
        if self.checkpoint.is_none() && position != self.saved && now_ns >= self.checkpoint_at_ns {
            self.checkpoint = Some(KmsgCheckpoint { batch: self.last_batch, position });
            self.checkpoint_at_ns = now_ns + CHECKPOINT_NS;
        }
    }

    /// A failure costs only a second reading after a restart, so reading goes on.
    fn save(&self) {
        if let Err(error) =
            pki::write_private(&self.context.dir, POSITION_FILE, &self.saved.encode())
        {
            self.context.counters.add_error(error);
        }
    }
}

const POSITION_FILE: &str = "kmsg";
/// The kernel refuses a read that is too short for its next message.
const RECORD_BYTES_MAX: usize = 8192;
const CHECKPOINT_NS: u64 = 10_000_000_000;
