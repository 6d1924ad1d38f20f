//! `strobe dashboards import` and `export`.

use super::files::DashboardFileArgs;
use crate::ask::{BrokerTarget, call_with_body, percent_encode};
use crate::client::{BrokerRequest, cell, parse_answer};
use crate::error::CliError;
use crate::output::print;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use strobe_broker::answers::{DashboardList, SavedDashboard};
use strobe_broker::dashboard_files::{DashboardFile, DashboardPath, indent, member};
use strobe_wire::foreign;

/// `strobe dashboards import`.
#[derive(Debug, clap::Args)]
pub(crate) struct DashboardImportArgs {
    #[command(flatten)]
    to: BrokerTarget,
    #[command(flatten)]
    files: DashboardFileArgs,
    /// Import into this folder, such as Team/Databases. Subdirectories become subfolders.
    #[arg(long)]
    folder: Option<String>,
    /// Replace dashboards that have the same uid. Their earlier versions stay in the history.
    #[arg(long)]
    overwrite: bool,
}

/// `strobe dashboards export`.
#[derive(Debug, clap::Args)]
pub(crate) struct DashboardExportArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// The dashboard's uid, as shown by `strobe dashboards list`.
    #[arg(required_unless_present = "output")]
    uid: Option<String>,
    /// Write to DIRECTORY/FOLDER/UID.json instead. Without a uid, all dashboards are written.
    #[arg(long, short, value_name = "DIRECTORY")]
    output: Option<PathBuf>,
}

pub(super) fn import(args: &DashboardImportArgs) -> Result<(), CliError> {
    // A broker that cannot be reached is reported once, and not for each file.
    BrokerRequest::to("whoami").text(&args.to)?;

    match args.files.visit(|place, file| import_file(args, place, &file)) {
        0 => Ok(()),
        1 => Err(CliError::Unsuccessful("1 file was not imported".to_owned())),
        count => Err(CliError::Unsuccessful(format!("{count} files were not imported"))),
    }
}

pub(super) fn export(args: &DashboardExportArgs) -> Result<(), CliError> {
    let Some(directory) = &args.output else {
        print(&fetch(&args.to, args.uid.as_deref().unwrap_or_default())?.json);
        return Ok(());
    };

    let uids = match &args.uid {
        Some(uid) => vec![uid.clone()],
        None => {
            let list: DashboardList =
                parse_answer(&BrokerRequest::to("dashboards").text(&args.to)?)?;
            list.dashboards.into_iter().map(|dashboard| dashboard.uid).collect()
        }
    };

    let mut written = BTreeSet::new();
    for uid in &uids {
        let ExportedDashboard { folder, json } = fetch(&args.to, uid)?;
        let parent =
            folder.split('/').fold(directory.clone(), |path, name| path.join(file_name(name)));
        let mut name = file_name(uid);
        while !written.insert(parent.join(&name)) {
            name.push('_');
        }
        write_file(&parent, &format!("{name}.json"), &json)?;
    }

    let plural = if uids.len() == 1 { "" } else { "s" };
    print(&format!("Exported {} dashboard{plural} to {}.", uids.len(), directory.display()));
    Ok(())
}

struct ExportedDashboard {
    folder: String,
    json: String,
}

fn import_file(
    args: &DashboardImportArgs,
    place: &DashboardPath,
    file: &DashboardFile,
) -> Result<(), CliError> {
    let folder = match &args.folder {
        Some(folder) => format!("{folder}/{}", place.folder),
        None if place.folder.is_empty() => file.folder.clone().unwrap_or_default(),
        None => place.folder.clone(),
    };
    let query = format!("folder={}&overwrite={}", percent_encode(&folder), args.overwrite);

    let answer = call_with_body(&args.to, "POST", IMPORT_PATH, &query, &file.json);
    let answer = answer.map_err(|why| match why.request() {
        Some(crate::request_error::RequestError::Refused { status: 409, .. }) => {
            why.advise("use --overwrite to replace it")
        }
        _ => why,
    });

    let SavedDashboard { uid, version } = parse_answer(&answer?)?;
    print(&foreign::line(&format!(
        "Imported {} as {uid}, version {version}.",
        place.path.display()
    )));
    Ok(())
}

fn fetch(to: &BrokerTarget, uid: &str) -> Result<ExportedDashboard, CliError> {
    let body = BrokerRequest::to("dashboards/get").with("uid", [uid]).text(to)?;
    let field = |name| member(&body, name).ok_or(CliError::AnswerLacks(name));
    let folder = cell(&parse_answer(field("folder")?)?);
    Ok(ExportedDashboard { folder, json: indent(field("dashboard")?) })
}

/// Somebody else has chosen `name`, so it must neither leave its directory nor hide the file.
fn file_name(name: &str) -> String {
    let mut safe = name.replace(['/', '\\', '\0'], "_");
    if safe.starts_with('.') {
        safe.replace_range(..1, "_");
    }
    safe.truncate(safe.floor_char_boundary(FILE_NAME_BYTES_MAX));
    safe
}

fn write_file(directory: &Path, name: &str, json: &str) -> Result<(), CliError> {
    let path = directory.join(name);
    std::fs::create_dir_all(directory)
        .and_then(|()| std::fs::write(&path, format!("{json}\n")))
        .map_err(CliError::action(format!("write {}", foreign::line(&path.to_string_lossy()))))
}

const IMPORT_PATH: &str = "/api/strobe/v1/dashboards/import";

/// File systems allow 255 bytes, and a suffix may be added.
const FILE_NAME_BYTES_MAX: usize = 200;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_within_their_directory() {
        assert_eq!(["..", "../a", "/etc", "a.b"].map(file_name), ["_.", "_._a", "_etc", "a.b"]);
    }

    #[test]
    fn a_long_name_is_cut_between_characters() {
        assert_eq!(file_name(&"日".repeat(100)), "日".repeat(66));
    }
}
