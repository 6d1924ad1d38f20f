//! `strobe sim`: simulates a cluster with faults from a seed, and shrinks and reports a failure.
//!
//! Each run is a child process, because a failed check panics, and a panic ends the process. A run is
//! identified by its seed, its length and the faults that were kept. The command printed at the end repeats
//! it.

use super::output::print;
use crate::error::CliError;
use nix::sys::signal::{SigSet, Signal};
use std::collections::BTreeMap;
use std::process::{Command, ExitCode, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use strobe_sim::{RunPlan, TROUBLES, TraceSink, shrink};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SimArgs {
    /// The first seed.
    #[arg(long, default_value = "1")]
    seed: u64,
    /// Simulated hours of faults per seed; 30 seconds by default.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=100))]
    hours: Option<u64>,
    /// Number of seeds.
    #[arg(long, default_value = "1")]
    seeds: u64,
    /// Run successive seeds until interrupted or until one fails.
    #[arg(long, conflicts_with = "seeds")]
    forever: bool,
    /// Number of parallel runs.
    #[arg(long, default_value = "1", value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    /// Print events as they happen.
    #[arg(long)]
    trace: bool,
    /// Inject only these of the seed's faults.
    #[arg(long, value_name = "NUMBERS", value_delimiter = ',')]
    only: Option<Vec<usize>>,
    /// Heal all faults after this time.
    #[arg(long, value_name = "MS")]
    until_ms: Option<u64>,
    /// Run in this process.
    #[arg(long, hide = true)]
    here: bool,
}

/// The sums over the runs that have passed so far.
#[derive(Debug, Default)]
struct RunTotals {
    counts: BTreeMap<String, u64>,
    simulated_ms: u64,
    seeds: u64,
}

/// A range of seeds that several threads work through. Its atomics carry no other data, and are `Relaxed`.
struct SeedSweep<'a> {
    args: &'a SimArgs,
    next_seed: AtomicU64,
    has_failed: AtomicBool,
    is_interrupted: &'a AtomicBool,
    began: Instant,
    totals: Mutex<RunTotals>,
    reported_at: Mutex<Instant>,
}

/// A run that failed, and its panic message.
struct FailedRun {
    plan: RunPlan,
    why: String,
}

pub(crate) fn run(args: &SimArgs) -> Result<ExitCode, CliError> {
    if args.here {
        run_here(args);
        return Ok(ExitCode::SUCCESS);
    }

    // These flags describe one particular run, which is shown as it is and not shrunk.
    if args.trace || args.only.is_some() || args.until_ms.is_some() {
        let outcome = run_child(&plan(args), args, true)?;
        return Ok(outcome.map_or_else(|why| failed(&why.to_string()), |_| ExitCode::SUCCESS));
    }

    static INTERRUPTED: AtomicBool = AtomicBool::new(false);
    catch_signals(&INTERRUPTED)?;
    let began = now();
    let sweep = SeedSweep {
        args,
        next_seed: AtomicU64::new(args.seed),
        has_failed: AtomicBool::new(false),
        is_interrupted: &INTERRUPTED,
        began,
        totals: Mutex::default(),
        reported_at: Mutex::new(began),
    };
    let results: Vec<_> = std::thread::scope(|scope| {
        // Collected first, so that all threads run before the first is joined.
        let jobs: Vec<_> = (0..args.jobs).map(|_| scope.spawn(|| sweep.run_seeds())).collect();
        jobs.into_iter()
            .map(|job| job.join().map_err(|_| CliError::Unsuccessful("a thread exited".to_owned())))
            .collect()
    });

    let totals = sweep.totals.into_inner().unwrap_or_else(PoisonError::into_inner);
    print(&totals.report(began));
    for result in results {
        if let Some(FailedRun { plan, why }) = result?? {
            return shrink_and_report(&plan, &why, args);
        }
    }
    Ok(ExitCode::SUCCESS)
}

impl SeedSweep<'_> {
    /// Runs seed after seed until none is left, a run fails on any thread, or a signal arrives.
    fn run_seeds(&self) -> Result<Option<FailedRun>, CliError> {
        let args = self.args;
        let end = if args.forever { u64::MAX } else { args.seed.saturating_add(args.seeds) };
        let is_interrupted = || self.is_interrupted.load(Ordering::Relaxed);
        let totals = || self.totals.lock().unwrap_or_else(PoisonError::into_inner);

        while !self.has_failed.load(Ordering::Relaxed) && !is_interrupted() {
            let seed = self.next_seed.fetch_add(1, Ordering::Relaxed);
            if end <= seed {
                break;
            }

            let plan = RunPlan::of(seed, args.hours);
            match run_child(&plan, args, false)? {
                Ok(text) => totals().add(&text),
                // A terminal's Ctrl-C reaches the children too. That is not a failure of their seeds.
                Err(_) if is_interrupted() => return Ok(None),
                Err(why) => {
                    self.has_failed.store(true, Ordering::Relaxed);
                    return Ok(Some(FailedRun { plan, why: why.to_string() }));
                }
            }

            let mut reported_at = self.reported_at.lock().unwrap_or_else(PoisonError::into_inner);
            if PROGRESS_INTERVAL <= reported_at.elapsed() {
                *reported_at = now();
                print(&totals().line(self.began));
            }
        }
        Ok(None)
    }
}

/// Shrinks a failed plan, shows its trace, and prints the command that repeats it.
fn shrink_and_report(plan: &RunPlan, why: &str, args: &SimArgs) -> Result<ExitCode, CliError> {
    print(&format!("seed {} failed: {why}", plan.seed));
    print(&format!("minimising its {} faults ...", plan.troubles.len()));

    // A smaller plan counts only if it fails in the same way. Otherwise shrinking could drift to another
    // bug.
    let kind = failure_signature(why);
    let small = shrink(
        plan,
        SHRINK_RUNS_MAX,
        &mut |plan| matches!(run_child(plan, args, false), Ok(Err(why)) if failure_signature(&why.to_string()) == kind),
    );

    print(&format!("with {} of them:", small.troubles.len()));
    let outcome = run_child(&small, args, true)?;

    let numbers = small.troubles.iter().map(|trouble| trouble.number.to_string());
    let numbers = numbers.collect::<Vec<_>>().join(",");
    let hours = args.hours.map_or(String::new(), |hours| format!(" --hours {hours}"));
    let (seed, until_ms) = (small.seed, small.suffering_ms);
    // A flag's value cannot be empty. Faults are numbered from 1, so 0 selects none.
    let only = if numbers.is_empty() { "0".to_owned() } else { numbers };
    print(&format!(
        "to reproduce: strobe sim --seed {seed}{hours} --only {only} --until-ms {until_ms}"
    ));
    Ok(failed(
        &outcome
            .err()
            .map_or_else(|| "the failure did not recur".to_owned(), |why| why.to_string()),
    ))
}

fn failed(why: &str) -> ExitCode {
    super::output::complain(why);
    ExitCode::FAILURE
}

/// The plan that the arguments name.
fn plan(args: &SimArgs) -> RunPlan {
    let plan = RunPlan::of(args.seed, args.hours);
    let until_ms = args.until_ms.unwrap_or(plan.suffering_ms);
    let all: Vec<usize> = plan.troubles.iter().map(|trouble| trouble.number).collect();
    plan.only(args.only.as_deref().unwrap_or(&all), until_ms)
}

/// Runs what the arguments name in this process.
fn run_here(args: &SimArgs) {
    let trace = if args.trace { TraceSink::to(print) } else { TraceSink::default() };
    let stats = strobe_sim::run(plan(args), &strobe_sim::keys(), trace);

    // The parent process parses these lines in `RunTotals::add`.
    let counts = stats.counts().chain([(SIMULATED, stats.simulated_ms)]);
    counts.for_each(|(what, count)| print(&format!("{count} {what}")));
}

/// Runs a plan in a child process. The inner result is its output, or why it failed.
fn run_child(
    plan: &RunPlan,
    args: &SimArgs,
    is_traced: bool,
) -> Result<Result<String, CliError>, CliError> {
    let program =
        std::env::current_exe().map_err(CliError::action("find the path of this executable"))?;
    let mut command = Command::new(program);
    command.args(["sim", "--here", "--seed", &plan.seed.to_string()]);
    command.args(["--until-ms", &plan.suffering_ms.to_string()]);
    if let Some(hours) = args.hours {
        command.args(["--hours", &hours.to_string()]);
    }

    // The child draws the whole plan from the seed again, so it only needs to know which faults to keep.
    let whole = RunPlan::of(plan.seed, args.hours).troubles.len();
    if plan.troubles.len() < whole {
        let numbers = plan.troubles.iter().map(|trouble| trouble.number.to_string());
        let numbers: Vec<String> = std::iter::once("0".to_owned()).chain(numbers).collect();
        command.args(["--only", &numbers.join(",")]);
    }

    if is_traced {
        command.arg("--trace").stdout(Stdio::inherit());
    }
    command.env("RUST_BACKTRACE", "0").stdin(Stdio::null()).stderr(Stdio::piped());
    if !is_traced {
        command.stdout(Stdio::piped());
    }

    let child = command.spawn().map_err(CliError::action("start a run"))?;
    let done = child.wait_with_output().map_err(CliError::action("wait for a run"))?;
    if done.status.success() {
        return Ok(Ok(String::from_utf8_lossy(&done.stdout).into_owned()));
    }
    Ok(Err(CliError::Unsuccessful(panic_message(&String::from_utf8_lossy(&done.stderr)))))
}

/// Extracts the location and message of a panic.
fn panic_message(stderr: &str) -> String {
    let lines = stderr.lines().skip_while(|line| !line.contains(" panicked at "));
    let lines = lines.take_while(|line| !line.starts_with("note: "));
    let text = lines.collect::<Vec<_>>().join("\n");
    let place = text.split_once(" panicked at ").map(|(_, rest)| rest.to_owned());
    place.unwrap_or_else(|| format!("the run exited: {}", stderr.trim()))
}

/// A failure's message without its numbers, by which the same failure is recognised in another run.
fn failure_signature(why: &str) -> String {
    let first = why.lines().take(2).collect::<String>();
    first.chars().filter(|c| !c.is_ascii_hexdigit()).take(120).collect()
}

impl RunTotals {
    fn add(&mut self, text: &str) {
        self.seeds += 1;
        for line in text.lines() {
            let Some((count, what)) = line.split_once(' ') else { continue };
            let count = count.parse().unwrap_or(0);
            if what == SIMULATED {
                self.simulated_ms += count;
            } else {
                *self.counts.entry(what.to_owned()).or_default() += count;
            }
        }
    }

    fn line(&self, began: Instant) -> String {
        let hours = Duration::from_millis(self.simulated_ms).as_secs_f64() / 3_600.0;
        let taken = began.elapsed().as_secs_f64();
        let troubles: u64 = TROUBLES.iter().filter_map(|what| self.counts.get(*what)).sum();

        format!(
            "{hours:.2} hours simulated in {taken:.0} s ({:.0} times real time), {} seeds, {troubles} \
             faults survived",
            hours * 3_600.0 / taken.max(0.001),
            self.seeds
        )
    }

    fn report(&self, began: Instant) -> String {
        let trouble = |what: &str| TROUBLES.contains(&what);
        let lines = |of: bool| {
            let counts = self.counts.iter().filter(move |(what, _)| trouble(what) == of);
            let lines = counts.map(|(what, count)| format!("\n  {count:>9} {what}"));
            lines.collect::<String>()
        };
        let (faults, rest) = (lines(true), lines(false));
        format!("{}\nfaults:{faults}\nand:{rest}", self.line(began))
    }
}

/// Makes SIGINT and SIGTERM set `ended`, so that no further seed is begun and the totals are still printed.
/// Call it before any thread is started. Child processes do not inherit it.
fn catch_signals(ended: &'static AtomicBool) -> Result<(), CliError> {
    let mut signals = SigSet::empty();
    signals.add(Signal::SIGINT);
    signals.add(Signal::SIGTERM);
    signals.thread_block().map_err(CliError::action("block signals"))?;
    std::thread::spawn(move || {
        // Relaxed: the flag carries no other data.
        ended.store(signals.wait().is_ok(), Ordering::Relaxed);
        print("starting no more seeds; waiting for the running ones ...");
    });
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "says how fast the simulation is")]
fn now() -> Instant {
    Instant::now()
}

const SIMULATED: &str = "ms simulated";
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
/// The most runs spent on shrinking one failure.
const SHRINK_RUNS_MAX: usize = 300;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_known_again_without_its_numbers() {
        let said = |host: u64, seq: u64| {
            panic_message(&format!(
                "noise\n\nthread 'main' (17) panicked at tests/sim/src/ledger.rs:140:17:\nId {{ host: {host}, seq: \
                 {seq} }} was acknowledged and is nowhere\nnote: run with"
            ))
        };
        assert!(said(1, 2).starts_with("tests/sim/src/ledger.rs:140:17:\nId"));
        assert_eq!(failure_signature(&said(1, 2)), failure_signature(&said(3, 456)));
        assert_ne!(
            failure_signature(&said(1, 2)),
            failure_signature("tests/sim/src/ledger.rs:9:9:\nit is stored twice")
        );
        assert_eq!(panic_message("killed\n"), "the run exited: killed");
    }
}
