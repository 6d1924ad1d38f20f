//! The thread that checks new patterns with the other brokers, announces them, and saves what is known.

use crate::LogServices;
use crate::analysis::sharing::{MESSAGE_PATTERNS_MAX, PatternMessage, SHARING_PATH};
use crate::analysis::state::{LogAnalysis, SharedPattern};
use crate::analysis::state_file::SavedAnalysis;
use crate::series::writer::LogSeriesSource;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::PeerWatch;
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::StopFlag;

struct SharingLoop {
    analysis: Arc<LogAnalysis>,
    news: Arc<LogSeriesSource>,
    watch: PeerWatch,
    stopping: StopFlag,
    state_dir: PathBuf,
    members: BTreeSet<u64>,
    /// The members that need all patterns.
    catch_ups: BTreeMap<u64, PatternCatchUp>,
    saved_at: Instant,
    has_save_failed: bool,
}

/// What remains to be sent to one member.
struct PatternCatchUp {
    due_at: Instant,
    /// `None` until the first attempt.
    services: Option<Vec<String>>,
    patterns: Vec<SharedPattern>,
    /// The last deletion that was applied to `patterns`.
    deletion_id: String,
}

pub(super) fn start(parts: &BrokerParts, services: &LogServices) -> Result<(), BrokerError> {
    let analysis = Arc::clone(&services.analysis);
    let mut sharing = SharingLoop {
        analysis: Arc::clone(&analysis),
        news: services.series.add_source(move |batch| analysis.lock().collect_news(batch)),
        watch: PeerWatch::new(parts.peers.clone()),
        stopping: parts.threads.stop_flag(),
        state_dir: services.state_dir.clone(),
        members: BTreeSet::new(),
        catch_ups: BTreeMap::new(),
        saved_at: monotonic(),
        has_save_failed: false,
    };
    parts.threads.spawn("strobe-log-share", move || {
        while !sharing.stopping.is_set() {
            sharing.update_members();
            let is_busy = sharing.share_outbox() || sharing.catch_up();
            if sharing.is_save_due() {
                sharing.save();
            }
            sharing.analysis.sharing_work.wait(if is_busy { BUSY_WAIT } else { IDLE_WAIT });
        }
        sharing.save();
    })
}

impl SharingLoop {
    fn update_members(&mut self) {
        let members = BTreeSet::from_iter(self.watch.client.members().into_keys());
        self.catch_ups.retain(|id, _| members.contains(id));
        for &id in members.difference(&self.members) {
            self.catch_ups.insert(id, PatternCatchUp::at(monotonic()));
        }
        self.members = members;
    }

    /// Returns whether there was anything to send.
    fn share_outbox(&mut self) -> bool {
        let outbox = self.analysis.lock().take_outbox();
        if outbox.message.patterns.is_empty() {
            return false;
        }

        // A member that does not answer counts as not knowing the pattern: a false alert is better than a lost one.
        let replies = self.send(&self.members, &outbox.message);
        for &id in
            self.members.iter().filter(|id| outbox.is_incomplete || !replies.contains_key(id))
        {
            let due_at =
                self.catch_ups.get(&id).map_or_else(|| monotonic() + RETRY_PAUSE, |it| it.due_at);
            self.catch_ups.insert(id, PatternCatchUp::at(due_at));
        }
        if self.analysis.lock().settle(outbox.candidates, &Vec::from_iter(replies.into_values())) {
            self.news.request_write();
        }
        true
    }

    /// Sends one message to a member that needs all patterns. Returns whether any such member was due.
    fn catch_up(&mut self) -> bool {
        let mut due = self.catch_ups.iter_mut().filter(|(_, it)| it.due_at <= monotonic());
        let Some((&id, catch_up)) = due.next() else { return false };

        let state = self.analysis.lock();
        if catch_up.deletion_id != state.deletion_id {
            let deletion_id = state.deletion_id.clone();
            *catch_up = PatternCatchUp { deletion_id, ..PatternCatchUp::at(catch_up.due_at) };
        }
        let services = catch_up.services.get_or_insert_with(|| state.services());
        while catch_up.patterns.len() < MESSAGE_PATTERNS_MAX
            && let Some(service) = services.pop()
        {
            catch_up.patterns.extend(state.patterns_of(&service));
        }
        let kept = catch_up.patterns.len().saturating_sub(MESSAGE_PATTERNS_MAX);
        let message = state.message_of(catch_up.patterns.split_off(kept));
        drop(state);

        if message.patterns.is_empty() {
            self.catch_ups.remove(&id);
        } else if self.send(&BTreeSet::from([id]), &message).is_empty() {
            self.catch_ups.insert(id, PatternCatchUp::at(monotonic() + RETRY_PAUSE));
        }
        true
    }

    /// Returns the replies of the members that have learned the patterns.
    fn send(&self, to: &BTreeSet<u64>, message: &PatternMessage) -> BTreeMap<u64, Vec<bool>> {
        let mut round = self.watch.begin(SHARING_PATH, &Arc::default());
        for &id in to {
            round.ask(id, serde_json::to_vec(message).expect("strings and numbers are valid JSON"));
        }
        let outcomes = round.wait(REPLY_TIMEOUT_MS, || !self.stopping.is_set());
        let replies = outcomes.into_iter().filter_map(|(id, outcome)| {
            let response = outcome.ok().filter(|response| response.status == 200)?;
            Some((id, serde_json::from_slice(&response.body).ok()?))
        });
        replies.collect()
    }

    fn is_save_due(&self) -> bool {
        let has_changed = self.has_save_failed || self.analysis.lock().has_unsaved_patterns;
        self.saved_at + if has_changed { SAVE_INTERVAL } else { REFRESH_INTERVAL } <= monotonic()
    }

    fn save(&mut self) {
        let mut state = self.analysis.lock();
        let has_changed = std::mem::take(&mut state.has_unsaved_patterns) || self.has_save_failed;

        // A broker without logs has no file.
        let saved = (has_changed || state.counts.lines > 0).then(|| SavedAnalysis::of(&state));
        drop(state);

        let written = saved.map_or(Ok(()), |saved| saved.write(&self.state_dir));
        if let Err(why) = &written
            && !self.has_save_failed
        {
            log::warn!(
                "cannot save the log patterns: {why}; after a restart, known ones may be reported as new"
            );
        }
        // The copy of all patterns would stay in this thread's heap.
        hugepage_config::resident::give_back_heap();
        self.has_save_failed = written.is_err();
        self.saved_at = monotonic();
    }
}

impl PatternCatchUp {
    fn at(due_at: Instant) -> Self {
        Self { due_at, services: None, patterns: Vec::new(), deletion_id: String::new() }
    }
}

const IDLE_WAIT: Duration = Duration::from_secs(2);
const BUSY_WAIT: Duration = Duration::from_millis(20);
/// A new pattern is announced within 2 seconds even if a member hangs.
const REPLY_TIMEOUT_MS: u64 = 600;
const RETRY_PAUSE: Duration = Duration::from_secs(10);
const SAVE_INTERVAL: Duration = Duration::from_secs(30);
/// Without a new pattern, a miner still learns which words vary.
const REFRESH_INTERVAL: Duration = Duration::from_secs(3600);
