//! The threads of `strobe top`, and its loop: draw, wait for events, apply them.

use super::client::TopClient;
use super::model::{DataRequest, DataSnapshot};
use super::state::TopState;
use super::{TopArgs, screens, terminal};
use crate::ask::{self, BrokerTarget, PollingClient};
use crate::error::CliError;
use nix::sys::signal::{SigSet, Signal};
use ratatui::crossterm::event::{self, Event, KeyEvent};
use std::io::{self, IsTerminal};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, channel, sync_channel};
use std::time::{Duration, Instant};

enum TopEvent {
    Key(KeyEvent),
    Resized,
    Polled(DataRequest, Result<DataSnapshot, String>),
    Quit,
}

/// Ends the program when its thread ends, however that happens.
struct EventSender(SyncSender<TopEvent>);

pub(crate) fn run(args: TopArgs) -> Result<(), CliError> {
    if !io::stdin().is_terminal() || !io::stdout().is_terminal() {
        return Err(CliError::usage("`strobe top` needs a terminal; over ssh, use `ssh -t`"));
    }

    // A wrong address or key is reported as by any other command. Later failures are shown on the screen.
    let TopArgs { to, host, interval } = args;
    ask::call(&to, "GET", "/api/strobe/v1/hosts", "")?;

    // Threads inherit the mask, so only the one that waits for these signals gets them.
    let signals =
        SigSet::from_iter([Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT]);
    signals.thread_block().map_err(CliError::action("handle signals"))?;

    // A full queue makes its senders wait. Requests are as rare as key presses, and the poller takes all at once.
    let (event_sender, events) = sync_channel(EVENTS_MAX);
    let (request_sender, requests) = channel();
    let mut state = TopState::new(host);
    let first = state.request.clone();
    spawn(&event_sender, move |_| _ = signals.wait());
    spawn(&event_sender, move |events| poll(&to, interval, first, &requests, events));

    let outcome = terminal::with_screen(|screen| {
        spawn(&event_sender, read_keys);
        while !state.has_quit {
            screen.draw(|frame| screens::draw(frame, &state))?;

            for event in events.recv().into_iter().chain(events.try_iter().take(EVENTS_MAX)) {
                let before = state.request.clone();
                match event {
                    TopEvent::Key(key) => state.press(key),
                    TopEvent::Polled(request, outcome) => state.update(&request, outcome),
                    TopEvent::Resized => {}
                    TopEvent::Quit => state.has_quit = true,
                }
                if state.request != before {
                    drop(request_sender.send(state.request.clone()));
                }
            }
        }
        Ok(())
    });
    outcome.map_err(CliError::action("draw on the terminal"))
}

/// The thread is never joined: it may be waiting for a key or for the broker when the program ends.
fn spawn(events: &SyncSender<TopEvent>, work: impl FnOnce(&EventSender) + Send + 'static) {
    let events = EventSender(events.clone());
    std::thread::spawn(move || work(&events));
}

fn read_keys(events: &EventSender) {
    while let Ok(event) = event::read() {
        match event {
            Event::Key(key) => events.send(TopEvent::Key(key)),
            Event::Resize(..) => events.send(TopEvent::Resized),
            _ => {}
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "the loop is where time comes from")]
fn poll(
    to: &BrokerTarget,
    interval: Duration,
    mut request: DataRequest,
    requests: &Receiver<DataRequest>,
    events: &EventSender,
) {
    let Ok(mut client) = PollingClient::new(to).map(TopClient::new) else { return };
    let mut reported = None;
    loop {
        let started_at = Instant::now();
        let outcome = client.poll(&request).map_err(|why| why.to_string());
        let took = started_at.elapsed();
        if reported.as_ref() != Some(&outcome) {
            events.send(TopEvent::Polled(request.clone(), outcome.clone()));
        }

        // A large fleet is polled less often, so that a terminal never keeps its broker busy.
        let backoff =
            if outcome.is_ok() { (took * IDLE_FACTOR).min(BACKOFF_MAX) } else { Duration::ZERO };
        reported = Some(outcome);
        match requests.recv_timeout(interval.saturating_sub(took).max(backoff)) {
            Ok(next) => {
                request = requests.try_iter().last().unwrap_or(next);
                reported = None;
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}

impl EventSender {
    /// A failure means that the program is ending.
    fn send(&self, event: TopEvent) {
        drop(self.0.send(event));
    }
}

impl Drop for EventSender {
    fn drop(&mut self) {
        self.send(TopEvent::Quit);
    }
}

const EVENTS_MAX: usize = 16;
const IDLE_FACTOR: u32 = 4;
const BACKOFF_MAX: Duration = Duration::from_secs(30);
