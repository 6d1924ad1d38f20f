//! Reads the dashboard files that are named on the command line.

use crate::error::CliError;
use crate::output::complain;
use std::collections::BTreeSet;
use strobe_broker::dashboard_files::{DashboardFile, DashboardPath, find_files};
use strobe_wire::foreign;

/// The files of `strobe dashboards check` and `import`.
#[derive(Debug, clap::Args)]
pub(crate) struct DashboardFileArgs {
    /// Dashboard files, directories or glob patterns.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<String>,
}

impl DashboardFileArgs {
    /// Calls `visit` for each valid file. Prints every failure, and returns how many there were.
    pub(super) fn visit(
        &self,
        mut visit: impl FnMut(&DashboardPath, DashboardFile) -> Result<(), CliError>,
    ) -> usize {
        let mut failure_count = 0;
        let mut fail = |name: &str, why: &str| {
            complain(&foreign::line(&format!("{name}: {why}")));
            failure_count += 1;
        };

        // A file that two patterns match is still one file.
        let mut seen = BTreeSet::new();
        for pattern in &self.files {
            let found = find_files(pattern);
            match &found {
                Ok(found) if found.is_empty() => fail(pattern, "no dashboard files found"),
                Ok(_) => {}
                Err(why) => fail(pattern, why),
            }

            for place in found.iter().flatten().filter(|place| seen.insert(place.path.clone())) {
                let file = DashboardFile::read(&place.path).map_err(CliError::library);
                if let Err(why) = file.and_then(|file| visit(place, file)) {
                    fail(&place.path.to_string_lossy(), &why.to_string());
                }
            }
        }
        failure_count
    }
}
