//! Sums up calls that anybody can repeat at will, so that a flood neither wears the disk nor pushes changes out
//! of the log. It reads no clock: [`RepeatTally::end_minute`] tells it the time.
//!
//! Each account has an allowance of entries, and all strangers share one. Within it, the first [`SINGLES_MAX`]
//! equal calls of a minute get entries of their own. Every other call is counted in a sum.

use super::record::AuditRecord;
use std::collections::BTreeMap;

/// The calls of this minute, by account.
#[derive(Debug, Default)]
pub(crate) struct RepeatTally {
    accounts: BTreeMap<String, AccountTally>,
}

#[derive(Debug, Default)]
struct AccountTally {
    /// How much of [`ALLOWANCE`] is used up. It bounds the number of kinds too.
    spent: u32,
    kinds: BTreeMap<CallKind, KindTally>,
}

/// What calls have in common that count as equal.
#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct CallKind {
    from: Option<String>,
    what: String,
    on: String,
    has_failed: bool,
}

#[derive(Debug, Default)]
struct KindTally {
    singles: u32,
    /// The last call that got no entry, with the number of those.
    sum: Option<AuditRecord>,
}

impl RepeatTally {
    /// Returns the record if it is to be written now, and counts it otherwise. `account` is empty for a stranger.
    pub(crate) fn admit(&mut self, account: &str, mut record: AuditRecord) -> Option<AuditRecord> {
        let AccountTally { spent, kinds } = self.accounts.entry(account.to_owned()).or_default();
        record.shorten();

        // Calls that all differ would each get a sum, so beyond the allowance they share one.
        let mut kind = CallKind::of(&record);
        if *spent == ALLOWANCE && !kinds.contains_key(&kind) {
            let from = record.from.take().map(|from| format!(" from {from}")).unwrap_or_default();
            record.on = format!("the last: {}{from} {}", record.what, record.on);
            VARIOUS.clone_into(&mut record.what);
            kind = CallKind { on: String::new(), ..CallKind::of(&record) };
        }

        let tally = kinds.entry(kind).or_default();
        if *spent < ALLOWANCE && tally.singles < SINGLES_MAX {
            *spent += 1;
            tally.singles += 1;
            return Some(record);
        }
        record.count = Some(tally.sum.take().and_then(|sum| sum.count).unwrap_or(0) + 1);
        tally.sum = Some(record);
        None
    }

    /// Returns the sums so far.
    pub(crate) fn take_sums(&mut self) -> Vec<AuditRecord> {
        let kinds = self.accounts.values_mut().flat_map(|account| account.kinds.values_mut());
        kinds.filter_map(|kind| kind.sum.take()).collect()
    }

    /// Returns the sums, and begins a new minute.
    pub(crate) fn end_minute(&mut self) -> Vec<AuditRecord> {
        let sums = self.take_sums();
        self.accounts.retain(|_, account| {
            account.kinds.clear();
            account.spent = account.spent.saturating_sub(REGAINED_A_MINUTE);
            0 < account.spent
        });
        sums
    }
}

impl CallKind {
    fn of(record: &AuditRecord) -> Self {
        let (from, what, on) = (record.from.clone(), record.what.clone(), record.on.clone());
        Self { from, what, on, has_failed: record.has_failed() }
    }
}

const SINGLES_MAX: u32 = 10;
const ALLOWANCE: u32 = 300;
const REGAINED_A_MINUTE: u32 = 2;
const VARIOUS: &str = "various";
