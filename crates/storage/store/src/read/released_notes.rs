//! A page's notes as version 0.1.3 sends and expects them: sentences, which it parses. Nothing else knows these forms.
//!
//! They repeat the texts of [`Note`] on purpose, so that those may change.

use super::page_format::PageNotes;
use crate::{Note, TimeRange};
use strobe_wire::utc::rfc3339;

pub(super) fn write(notes: &PageNotes) -> Vec<String> {
    let horizon =
        |from_ms: Option<i64>, ending| Some(format!("{HORIZON}{}{ending}", from_ms? / 1000));
    let horizons =
        [horizon(notes.raw_from_ms, RAW_ENDING), horizon(notes.minutes_from_ms, MINUTES_ENDING)];
    horizons.into_iter().flatten().chain(notes.others.iter().map(write_note)).collect()
}

pub(super) fn read(sentences: Vec<String>) -> PageNotes {
    let mut notes = PageNotes::default();
    for sentence in sentences {
        if let Some(from_ms) = read_horizon(&sentence, RAW_ENDING) {
            notes.raw_from_ms = Some(from_ms);
        } else if let Some(from_ms) = read_horizon(&sentence, MINUTES_ENDING) {
            notes.minutes_from_ms = Some(from_ms);
        } else {
            notes.others.push(read_notice(&sentence).unwrap_or(Note::Incomplete(sentence)));
        }
    }
    notes
}

fn write_note(note: &Note) -> String {
    match note {
        Note::RetentionCut { removed, largest } if largest.is_empty() => format!("{CUT}{removed}"),
        Note::RetentionCut { removed, largest } => format!("{CUT}{removed}{CUT_CAUSE}{largest}"),
        Note::RestoreGap(span) => {
            format!("{GAP}{} to {}{GAP_ENDING}", rfc3339(span.start_ms), rfc3339(span.end_ms))
        }
        Note::LateSamples => LATE.to_owned(),
        other => other.to_string(),
    }
}

fn read_horizon(sentence: &str, ending: &str) -> Option<i64> {
    let seconds: i64 = sentence.strip_prefix(HORIZON)?.strip_suffix(ending)?.parse().ok()?;

    // A horizon is the millisecond after a rollup's row.
    seconds.checked_mul(1000)?.checked_add(1)
}

fn read_notice(sentence: &str) -> Option<Note> {
    if sentence == LATE {
        return Some(Note::LateSamples);
    }
    if let Some(cut) = sentence.strip_prefix(CUT) {
        let (removed, largest) = cut.split_once(CUT_CAUSE).unwrap_or((cut, ""));
        return Some(Note::RetentionCut { removed: removed.into(), largest: largest.into() });
    }

    let (start, end) = sentence.strip_prefix(GAP)?.strip_suffix(GAP_ENDING)?.split_once(" to ")?;
    let time_ms = |text: &str| Some(text.parse::<jiff::Timestamp>().ok()?.as_millisecond());
    Some(Note::RestoreGap(TimeRange::new(time_ms(start)?, time_ms(end)?)))
}

const HORIZON: &str = "samples before ";
const RAW_ENDING: &str = " s are kept as rollups there, which cannot answer this";
const MINUTES_ENDING: &str = " s are kept only as rollups of hours there";
const CUT: &str = "broker.size_max has cut into the retention, and removed ";
const CUT_CAUSE: &str = "; the most space goes to ";
const GAP: &str = "data from ";
const GAP_ENDING: &str = " may be missing: the broker was restored from an earlier state";
const LATE: &str =
    "recent samples may be missing: after an interruption, some agents have not delivered them yet";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read::page_format::{PeerPage, RELEASED_VERSION, VERSION};

    #[test]
    fn every_note_keeps_its_meaning_in_a_page_of_either_version() {
        let cut = |largest: &str| Note::RetentionCut {
            removed: "raw samples up to noon".to_owned(),
            largest: largest.to_owned(),
        };
        let notes = PageNotes {
            raw_from_ms: Some(60_001),
            minutes_from_ms: Some(3_600_001),
            others: vec![
                cut(""),
                cut("up (90 %)"),
                Note::RestoreGap(TimeRange::new(1000, 90_000)),
                Note::LateSamples,
                Note::Incomplete("a block is damaged".to_owned()),
            ],
        };

        for version in [RELEASED_VERSION, VERSION] {
            let page = PeerPage { notes: notes.clone(), ..PeerPage::default() };
            assert_eq!(PeerPage::read(&page.write(version, 0, &[])).unwrap().notes, notes);
        }
        assert_eq!(
            write(&notes)[0],
            "samples before 60 s are kept as rollups there, which cannot answer this"
        );
    }

    #[test]
    fn a_warning_that_quotes_a_notice_stays_a_warning() {
        let others = vec![Note::Incomplete(LATE.to_owned())];
        let page =
            PeerPage { notes: PageNotes { others, ..PageNotes::default() }, ..PeerPage::default() };

        assert!(!PeerPage::read(&page.write(VERSION, 0, &[])).unwrap().notes.others[0].is_notice());
    }
}
