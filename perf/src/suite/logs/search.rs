//! Searches for words, and for the newest lines in more and more data.

use super::corpus::LogCorpus;
use super::deployment::LogDeployment;
use super::meters::{self, RequestCost, check_count, memory_mb, time_request};
use super::storage::LoadedSystems;
use super::table::ComparisonTable;
use super::victoria::VICTORIA_LOGS;
use super::words::{self, SearchWord};
use std::io;

pub(super) fn measure_words(
    systems: &LoadedSystems,
    corpus: &LogCorpus,
    turns: u32,
    table: &mut ComparisonTable,
) -> io::Result<()> {
    let LoadedSystems { strobe, victoria, .. } = systems;
    for word in words::pick(&corpus.sample(SAMPLE_ENTRIES)) {
        let SearchWord { kind, text, .. } = &word;
        let expected = corpus.entries().filter(|entry| word.is_in(&entry.text)).count() as u64;
        let check = |system, found| check_count(&format!("`{text}` in {system}"), found, expected);

        let own = time_request(&strobe.server_pids(), turns, || {
            check("Strobe", strobe.count(Some(&word))?)
        })?;
        // It takes 10 times as long when it ignores case, and its regular expressions a minute for each gigabyte.
        let peer_turns = if word.ignores_case { 1 } else { turns };
        let time_peer = |filter: String, expected| {
            let cost = victoria.as_ref().map(|peer| {
                time_request(&[peer.program.pid()], peer_turns, || {
                    check_count(&filter, peer.count(&filter)?, expected)
                })
            });
            cost.transpose()
        };
        let whole_words =
            corpus.entries().filter(|entry| word.is_word_in(&entry.text)).count() as u64;
        let by_word = time_peer(word.word_filter(), whole_words)?;
        let other =
            if word.ignores_case { None } else { time_peer(word.regex_filter(), expected)? };
        let rg = time_request(&[], turns, || run_rg(corpus, &word))?;

        let what = format!("search, {} `{text}`, {expected} matches", kind.replace('_', " "));
        let row =
            table.add(&format!("search_{kind}_ms"), &format!("{what}, ms")).strobe(own.wall_ms);
        row.beside(BY_SUBSTRING, other.map(|cost| cost.wall_ms)).target("ratio ≤ 1 (0.1)");
        let row = table.add(&format!("search_{kind}_ms_rg"), "the same, ms").strobe(own.wall_ms);
        row.beside("rg", Some(rg.wall_ms));
        let row =
            table.add(&format!("search_{kind}_cpu_ms"), "the same, CPU ms").strobe(own.cpu_ms);
        row.beside(BY_SUBSTRING, other.map(|cost| cost.cpu_ms));
        let what = format!("the same, CPU ms; {whole_words} matches are whole words");
        let row = table.add(&format!("search_{kind}_word_cpu_ms"), &what).strobe(own.cpu_ms);
        row.beside(BY_WORD, by_word.map(|cost| cost.cpu_ms)).target(match *kind {
            "common" | "rare" | "absent" | "long_id" => "ratio ≤ 1 (0.3)",
            "address" => "ratio ≤ 0.1 (0.02)",
            _ => "",
        });
    }

    let own = time_newest(strobe, corpus.entry_count())?;
    let other = victoria.as_ref().map(|peer| {
        time_request(&[], turns, || check_newest(peer.newest()?, corpus.entry_count()))
    });
    let row = table.add("newest_ms", "the newest 100 lines, ms").strobe(own.wall_ms);
    row.beside(VICTORIA_LOGS, other.transpose()?.map(|cost| cost.wall_ms));
    Ok(())
}

/// Loads further copies as new streams, and compares the broker with itself.
pub(super) fn measure_scale(
    strobe: &LogDeployment,
    corpus: &LogCorpus,
    copies: u64,
    table: &mut ComparisonTable,
) -> io::Result<()> {
    let newest_before = time_newest(strobe, corpus.entry_count())?;
    let peak_before_mb = memory_mb(strobe.broker.pid(), "VmHWM:")?;

    for copy in 1..copies {
        strobe.stage(corpus, copy)?()?;
        strobe.wait_for_entries(corpus.entry_count() * (copy + 1))?;
    }
    strobe.compact()?;
    strobe.verify(corpus, copies)?;
    let newest = time_newest(strobe, corpus.entry_count() * copies)?;
    let peak_mb = memory_mb(strobe.broker.pid(), "VmHWM:")?;

    let what = format!("at {copies} times the data: the broker's peak memory, MB");
    let row = table.add("scale_memory_mb", &what).strobe(peak_mb);
    row.beside(ONE_COPY, Some(peak_before_mb)).target("ratio about 1");
    let what = format!("at {copies} times the data: the newest 100 lines, ms");
    let row = table.add("scale_newest_ms", &what).strobe(newest.wall_ms);
    row.beside(ONE_COPY, Some(newest_before.wall_ms)).target("ratio about 1");
    Ok(())
}

fn time_newest(strobe: &LogDeployment, stored: u64) -> io::Result<RequestCost> {
    time_request(&[], NEWEST_TURNS, || check_newest(strobe.newest()?, stored))
}

fn check_newest(found: u64, stored: u64) -> io::Result<()> {
    check_count("the newest lines", found, stored.min(100))
}

/// It counts lines where the others count records, so its count is not compared.
fn run_rg(corpus: &LogCorpus, word: &SearchWord) -> io::Result<()> {
    let mut rg = meters::require_program("rg")?;
    rg.args(["--no-config", "-uuu", "--count", "--fixed-strings"]);
    rg.args(word.ignores_case.then_some("--ignore-case")).arg(&word.text).arg(&corpus.dir);

    // 1 means that nothing matched.
    meters::run_command(&mut rg, 1).map(drop)
}

const BY_WORD: &str = "VictoriaLogs, word filter";
const BY_SUBSTRING: &str = "VictoriaLogs, regex filter";
const ONE_COPY: &str = "Strobe, 1 copy";
const SAMPLE_ENTRIES: usize = 10_000;
/// The query takes milliseconds, so a steady median needs many.
const NEWEST_TURNS: u32 = 31;
