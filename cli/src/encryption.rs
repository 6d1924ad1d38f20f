//! `strobe encryption`: makes and changes the key file, and gives offline commands their keys.

use crate::ask::LocalBroker;
use crate::error::CliError;
use crate::output;
use serde::Deserialize;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use strobe_store::encryption::{DirectoryKeys, KeyAccess, MasterKeys};
use strobe_wire::replace::replace_file;
use strobe_wire::secret_source::SecretSource;
use strobe_wire::{at_rest, text_file};

/// What to do about the keys.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum EncryptionCommand {
    /// Create a key file for --encryption-key-file.
    Create {
        /// Path of the key file: outside the state directory, preferably on another disk.
        file: PathBuf,
    },
    /// Show the keys that the running broker uses; exit code 1 if any data is unencrypted.
    Status(LocalBroker),
    /// Add a new key to the running broker's key file.
    Rotate(LocalBroker),
    /// Move all but the newest key to FILE.retired, once only backups need them.
    Retire(LocalBroker),
    /// Decrypt and print a text file, such as audit.log, from a state directory or backup.
    Read {
        /// The encrypted file.
        file: PathBuf,
        #[command(flatten)]
        keys: KeyFileArgs,
    },
}

/// The keys for a command that reads a state directory or a backup itself.
#[derive(Debug, clap::Args)]
pub(crate) struct KeyFileArgs {
    /// The key file, if the data is encrypted.
    #[arg(long, value_name = "FILE", env = "STROBE_ENCRYPTION_KEY_FILE")]
    encryption_key_file: Option<String>,
}

/// The broker's answer.
#[derive(Debug, Deserialize)]
struct EncryptionReport {
    keys: Vec<String>,
    key_file: Option<PathBuf>,
    problem: Option<String>,
    older_keys_needed: Option<String>,
    plain: Vec<String>,
}

/// Runs a subcommand.
pub(crate) fn run(command: &EncryptionCommand) -> Result<ExitCode, CliError> {
    output::print(&match command {
        EncryptionCommand::Create { file } => create(file)?,
        EncryptionCommand::Status(broker) => return status(broker),
        EncryptionCommand::Rotate(broker) => rotate(broker)?,
        EncryptionCommand::Retire(broker) => retire(broker)?,
        EncryptionCommand::Read { file, keys } => read(file, keys)?,
    });
    Ok(ExitCode::SUCCESS)
}

impl KeyFileArgs {
    /// Makes `dir` readable for this process, if it is encrypted.
    pub(crate) fn unlock(&self, dir: &Path) -> Result<(), CliError> {
        if !DirectoryKeys::exist_in(dir) {
            return Ok(());
        }

        let source =
            self.encryption_key_file.as_deref().map(SecretSource::parse).ok_or_else(|| {
                CliError::usage({
                    format!(
                        "{} is encrypted; pass its key file with --encryption-key-file",
                        dir.display()
                    )
                })
            })?;
        let unlocked = DirectoryKeys::unlock(
            dir,
            MasterKeys::read(&source).map_err(CliError::library)?,
            KeyAccess::Use,
        );
        unlocked.map(drop).map_err(at(dir))
    }
}

impl EncryptionReport {
    /// Has the broker read its key file. A problem with that is an error.
    fn ask(broker: &LocalBroker, method: &str, path: &str) -> Result<Self, CliError> {
        let report: Self = serde_json::from_str(&broker.call(method, path, "")?)
            .map_err(CliError::MalformedAnswer)?;
        match &report.problem {
            Some(why) => Err(CliError::Unsuccessful(format!(
                "{why}. The broker still has its keys, but a restart would fail"
            ))),
            None => Ok(report),
        }
    }

    fn key_file(&self) -> Result<&Path, CliError> {
        self.key_file.as_deref().ok_or_else(|| CliError::usage("the broker's keys come from the environment or from systemd; change them there and restart \
             the broker"))
    }

    fn newest(&self) -> &str {
        self.keys.last().map_or("", String::as_str)
    }
}

fn create(file: &Path) -> Result<String, CliError> {
    let name = file.display();
    let line = MasterKeys::generate_line().map_err(at(file))?;

    // Overwriting a key file would lose all that it opens.
    match write_new(file, &line).and_then(|_| sync_folder(file)) {
        Err(why) if why.kind() == io::ErrorKind::AlreadyExists => Err(CliError::usage(format!(
            "{name} already exists; use `strobe encryption rotate` to add a key to it"
        ))),
        Err(why) => Err(at(file)(why)),
        Ok(()) => Ok(format!(
            "Wrote a new key to {name}. Start the broker with --encryption-key-file {name}.\n\
             Keep a copy elsewhere: without it, neither the data nor its backups can be read."
        )),
    }
}

fn status(broker: &LocalBroker) -> Result<ExitCode, CliError> {
    let report = EncryptionReport::ask(broker, "GET", STATUS)?;
    output::print(&format!("The active key is {}.", report.newest()));

    if let [older @ .., _] = &report.keys[..]
        && !older.is_empty()
    {
        let older = older.join(", ");
        output::print(&match &report.older_keys_needed {
            Some(why) => format!("Older keys ({older}) are still needed: {why}."),
            None => format!(
                "Older keys ({older}) are no longer needed: run `strobe encryption retire`."
            ),
        });
    }

    if report.plain.is_empty() {
        output::print("All stored data is encrypted.");
        return Ok(ExitCode::SUCCESS);
    }
    output::print(&format!("Not encrypted yet:\n  {}", report.plain.join("\n  ")));
    Ok(ExitCode::FAILURE)
}

fn rotate(broker: &LocalBroker) -> Result<String, CliError> {
    let report = EncryptionReport::ask(broker, "GET", STATUS)?;
    let file = report.key_file().map_err(CliError::library)?;
    let line = MasterKeys::generate_line().map_err(at(file))?;
    let text = format!("{}\n{line}", text_file::read(file).map_err(at(file))?.trim_end());

    // One key too many would keep the broker from starting.
    MasterKeys::parse(&text).map_err(at(file))?;
    replace(file, &text).map_err(at(file))?;
    Ok(format!(
        "Added key {} to {}; it is now the active key.\n\
         Back up the file and copy it to any other brokers, then run `strobe encryption retire`.",
        EncryptionReport::ask(broker, "POST", RELOAD)?.newest(),
        file.display()
    ))
}

fn retire(broker: &LocalBroker) -> Result<String, CliError> {
    let report = EncryptionReport::ask(broker, "GET", STATUS)?;
    let (file, newest) = (report.key_file().map_err(CliError::library)?, report.newest());
    if report.keys.len() == 1 {
        return Ok(format!("{newest} is the only key; `strobe encryption rotate` adds one."));
    }
    if let Some(why) = &report.older_keys_needed {
        return Err(CliError::Unsuccessful(format!("the older keys are still needed: {why}")));
    }

    crate::archive::sync_if_uploading(&broker.target()?)
        .map_err(CliError::input("the archive's last snapshot may need the older keys"))?;

    // Only keys that the broker has named go. Comments stay, and so does a key that was added just now.
    let is_older = |line: &&str| {
        let ids = MasterKeys::parse(line).map(|keys| keys.ids()).unwrap_or_default();
        ids.iter().map(ToString::to_string).any(|id| id != newest && report.keys.contains(&id))
    };
    let text = text_file::read(file).map_err(at(file))?;
    let (older, kept): (Vec<&str>, Vec<&str>) = text.lines().partition(is_older);

    // They are durable in their new place first, since older backups need them.
    let retired = file.with_added_extension("retired");
    append(&retired, &format!("\n{}\n", older.join("\n"))).map_err(at(&retired))?;
    replace(file, &(kept.join("\n") + "\n")).map_err(at(file))?;
    EncryptionReport::ask(broker, "POST", RELOAD)?;
    Ok(format!(
        "This broker's data now needs only key {newest}.\n\
         The older keys are in {}: keep that file as long as you keep backups or archived snapshots from before the rotation.",
        retired.display()
    ))
}

fn read(file: &Path, keys: &KeyFileArgs) -> Result<String, CliError> {
    let file = &file.canonicalize().map_err(at(file))?;
    let dir = file.ancestors().find(|dir| DirectoryKeys::exist_in(dir));
    keys.unlock(dir.ok_or_else(|| at(file)("not in an encrypted directory"))?)?;

    if file.extension().is_some_and(|extension| extension == "redb" || extension == "seg") {
        return Err(at(file)("not a text file; use `strobe store check` to verify a store"));
    }

    // A small file is one message. The audit log has one in each line.
    let text = at_rest::read_text(file)
        .map_err(|why| at(file)(format!("not an intact text file ({why})")))?;
    let lines = (1..).zip(text.lines()).map(|(number, line)| {
        match at_rest::decrypt_line(file, line.as_bytes()) {
            Ok(plain) => String::from_utf8_lossy(&plain).into_owned(),
            Err(why) => format!("line {number}: {why}"),
        }
    });
    Ok(lines.collect::<Vec<_>>().join("\n"))
}

/// Replaces the key file atomically, so that the broker never reads half of it.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    let (old, new) = (path.metadata()?, path.with_added_extension(std::process::id().to_string()));
    replace_file(path, &new, 0o600, |mut file| {
        file.write_all(text.as_bytes())?;
        // Root may run this for a broker that has a user of its own.
        fchown(file, Some(old.uid()), Some(old.gid()))?;
        file.set_permissions(old.permissions())
    })
    .map(drop)
}

fn write_new(path: &Path, text: &str) -> io::Result<File> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all().map(|()| file)
}

fn append(path: &Path, text: &str) -> io::Result<()> {
    let mut file = OpenOptions::new().append(true).create(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    sync_folder(path)
}

fn sync_folder(file: &Path) -> io::Result<()> {
    File::open(file.with_file_name("."))?.sync_all()
}

/// Returns a function for `map_err` that names the file.
fn at<E: Into<crate::error::ErrorCause>>(path: &Path) -> impl Fn(E) -> CliError {
    CliError::input(path.display())
}

const STATUS: &str = "/api/strobe/v1/encryption";
const RELOAD: &str = "/api/strobe/v1/encryption/reload";
