//! `strobe rules test`: runs the unit tests of rules, without a broker.

use super::check::{RuleDialect, expand, read_all};
use crate::error::CliError;
use crate::output::{complain, print};
use std::io::Read;
use std::path::{Path, PathBuf};
use strobe_promql::PromQlVersion;
use strobe_rules::rule_file::RuleFile;
use strobe_rules::unit_test::{RuleTestFile, RuleTestOutcome};
use strobe_wire::foreign;

/// `strobe rules test`.
#[derive(Debug, clap::Args)]
pub(crate) struct RuleTestArgs {
    /// Test files, directories, or glob patterns such as 'tests/*.yml'.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Run only tests whose names match this regular expression. Can be repeated.
    #[arg(long, value_name = "REGEX")]
    run: Vec<String>,
    /// Evaluate as this major version of Prometheus does: 2 or 3.
    #[arg(long, value_name = "VERSION", default_value = "2", env = "STROBE_PROMQL")]
    promql: PromQlVersion,
    #[command(flatten)]
    dialect: RuleDialect,
}

pub(super) fn run(args: &RuleTestArgs) -> Result<(), CliError> {
    // Patterns of labels match a whole text, and promtool's a part of it.
    let chosen = strobe_store::compile_pattern(&format!("(?s).*(?:{}).*", args.run.join("|")));
    let chosen = chosen.map_err(CliError::input("--run"))?;
    let paths = args.files.iter().map(|it| expand(it)).collect::<Result<Vec<_>, _>>()?.concat();

    let (mut failed_files, mut passed_checks) = (0, 0);
    for path in &paths {
        let name = foreign::line(&path.to_string_lossy()).into_owned();
        let Ok(outcome) = run_file(path, args, &|test| chosen.is_match(test)).inspect_err(complain)
        else {
            failed_files += 1;
            continue;
        };

        outcome.warnings.iter().for_each(|warning| complain(&format!("warning: {warning}")));
        outcome.failures.iter().for_each(|failure| print(failure));
        print(&format!("{name}: {} passed, {} failed", outcome.passed, outcome.failures.len()));
        failed_files += usize::from(!outcome.failures.is_empty());
        passed_checks += outcome.passed;
    }

    match failed_files {
        // An empty file or a misspelt name must not look like a success.
        0 if passed_checks == 0 => Err(CliError::Unsuccessful(
            "no checks were run: the files contain none, or --run matches no test".to_owned(),
        )),
        0 => Ok(()),
        _ => Err(CliError::Unsuccessful(format!(
            "{failed_files} of {} test files failed",
            paths.len()
        ))),
    }
}

fn run_file(
    path: &Path,
    args: &RuleTestArgs,
    is_chosen: &dyn Fn(&str) -> bool,
) -> Result<RuleTestOutcome, CliError> {
    let (name, mut bytes) = (path.to_string_lossy(), Vec::new());
    let read = std::fs::File::open(path)
        .and_then(|file| file.take(READ_BYTES_MAX).read_to_end(&mut bytes));
    read.map_err(CliError::input(&name))?;
    let tests = RuleTestFile::parse(&name, &bytes).map_err(CliError::library)?;

    // Groups run in the order of their files, so the patterns are read one by one.
    let mut rules: Vec<RuleFile> = Vec::new();
    for pattern in tests.rule_files() {
        for file in read_all(&[path.with_file_name(pattern)], args.dialect)
            .map_err(CliError::input(&name))?
        {
            if rules.iter().all(|known| known.name != file.parsed.name) {
                rules.push(file.parsed);
            }
        }
    }
    Ok(tests.with_version(args.promql).run(&rules, is_chosen))
}

/// More than the YAML reader takes, so that it is the one to name its limit.
const READ_BYTES_MAX: u64 = 128 << 20;
