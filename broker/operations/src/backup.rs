//! Backups: making a snapshot of a running broker in a folder with a manifest, checking one, and restoring
//! a state directory from it.
//!
//! ```text
//! TO/manifest.json        last: what is here, with a CRC32C each; without it this is no backup
//!    version, ca/, link.secret, shared-store, agent/,
//!    viz.pem, agreed.state, audit.log, log-patterns      copied as they are
//!    store/, registry.redb                               as at the snapshot (`WriteCommand::Link`)
//!    logs/                                               all log entries that were committed then
//!    agent/logs/                                         how far the built-in agent had read for those entries
//!    cluster.image                                       what the cluster had agreed on
//!    keyring, keyring.copy                               if the directory is encrypted
//! ```
//!
//! A backup is made by `begin`, the writer's snapshot, `gather`, `save_cluster_image` and `seal`, in this order.
//! Meanwhile TO has `manifest.part`, and `backup.part/` in the state directory has `to` (the destination)
//! and `names/` (hard links to the files). `clear` runs afterwards, whatever the result, and at a broker's
//! start.
//!
//! Everything acknowledged before the snapshot is in the backup. Two files are left out on purpose.
//! `store/store-id`: what the original store goes on writing to Redis is not what the restored one will
//! write. `cluster.redb`: an old vote must not be cast again, so a restored broker forms a cluster of its
//! own from the agreed state.

use super::expiry_guard;
use super::read_positions::ReadPositions;
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Component, Path, PathBuf};
use strobe_broker_alerting::documents::{has_audience, mark_restored};
use strobe_broker_base::cluster::run::formation::FoundPlace;
use strobe_broker_base::cluster::{ALONE_FILE, RESTORED_MEMBER_FILE};
use strobe_broker_base::storage::bucket::PAUSED_FILE;
use strobe_broker_base::storage::encryption::plain_files;
use strobe_broker_base::storage::state_dir::StateDir;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::state_errors::DirError;
use strobe_broker_logs::analysis::state_file::PATTERNS_FILE;
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::copies::await_other_members;
use strobe_store::encryption::{DirectoryKeys, KEYRING_FILES};
use strobe_store::redis::{RESTORED, RESTORING};
use strobe_wire::at_rest;

/// The list of a backup's contents.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BackupManifest {
    /// The version of the backup format.
    pub version: u32,
    /// When it was made, ms since 1970.
    pub made_ms: i64,
    /// The cluster that the broker belonged to, if any.
    pub cluster: Option<BackupOrigin>,
    /// Every file.
    pub files: Vec<BackupFile>,
}

/// The cluster member that a backup was made of.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BackupOrigin {
    /// The cluster's id, as 32 hexadecimal digits.
    pub cluster: String,
    /// The broker's number.
    pub broker: u64,
    /// The address at which it was reached.
    pub address: String,
}

/// A file of a backup, with its length and checksum.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BackupFile {
    /// Its path relative to the backup's folder.
    pub path: String,
    /// Its length.
    pub bytes: u64,
    /// The checksum of its contents.
    pub crc32c: u32,
}

/// When a state directory was restored, and from which member's data. The field names are a format.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RestoreRecord {
    pub(crate) at_ms: i64,
    pub(crate) member: Option<BackupOrigin>,
    /// When the backup was made, until the first start has noted the time since as lost.
    #[serde(default)]
    pub(crate) backup_ms: Option<i64>,
}

impl RestoreRecord {
    pub(crate) fn replace_in(&self, dir: &Path) -> io::Result<()> {
        let path = dir.join(RECORD_FILE);
        strobe_journal::disk::replace(
            &path,
            &path.with_extension("part"),
            &serde_json::to_vec(self)?,
        )
    }

    pub(crate) fn of(dir: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(dir.join(RECORD_FILE)).ok()?).ok()
    }
}

/// What a restored broker is meant to be.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RestoreMode<'a> {
    /// A cluster of its own, at the given address or its old one. It neither uploads nor notifies until it is told to.
    Held(Option<&'a str>),
    /// Likewise, but outside any cluster.
    Alone,
    /// It takes the place of the original; see [`super::restore`].
    Replacement,
}

/// Why a backup could not be made, checked or restored.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// A file operation failed.
    #[error("cannot {doing} {}: {source}", path.display())]
    Io {
        /// What was being done.
        doing: &'static str,
        /// The file or folder concerned.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The destination is not empty.
    #[error("{} is not empty: specify an empty or new directory", .0.display())]
    NotEmpty(PathBuf),
    /// No manifest, or one that cannot be read.
    #[error("{} is not a complete backup: {why}", path.display())]
    NoBackup {
        /// The folder that was named as a backup.
        path: PathBuf,
        /// What is missing.
        why: String,
    },
    /// The backup has a newer format.
    #[error("the backup has format {0}, but this program supports {VERSION}: use a newer version")]
    Version(u32),
    /// Files differ from the manifest, or cannot be read.
    #[error("the backup is damaged: {}", .0.join("; "))]
    Damaged(Vec<String>),
    /// The restored state directory cannot be opened.
    #[error(transparent)]
    Dir(#[from] DirError),
    /// The cluster's agreed state cannot be restored.
    #[error(transparent)]
    Cluster(#[from] strobe_cluster::StoreError),
}

#[derive(PartialEq, Eq)]
struct FileChecksum {
    bytes: u64,
    crc32c: u32,
}

/// Creates the backup's folder and the staging folder. Returns the folder for the hard links.
pub(crate) fn begin(dir: &Path, to: &Path) -> Result<PathBuf, BackupError> {
    create_empty_dir(to)?;
    let staging = dir.join(STAGING);
    let names = staging.join(NAMES);
    create_dir(&names)?;

    // These two files let `clear` find an unfinished backup, even after a crash.
    write(&staging.join(DESTINATION), to.as_os_str().as_encoded_bytes())?;
    write(&to.join(UNSEALED), b"")?;
    Ok(names)
}

/// Copies the files that need no snapshot, and moves the hard links from `names` to `to`.
pub(crate) fn gather(dir: &Path, names: &Path, to: &Path) -> Result<(), BackupError> {
    // Only files are moved below, and a store without any segment or log file needs its folders too.
    for folder in ["store/segments", "store/wal"] {
        create_dir(&to.join(folder))?;
    }

    for name in FILES {
        copy_if_file(&dir.join(name), &to.join(name))?;
    }
    for folder in FOLDERS {
        let Ok(entries) = fs::read_dir(dir.join(folder)) else { continue };
        create_dir(&to.join(folder))?;
        for entry in entries.flatten() {
            copy_if_file(&entry.path(), &to.join(folder).join(entry.file_name()))?;
        }
    }

    for path in list_files(names)? {
        let rest = path.strip_prefix(names).unwrap_or(&path);
        let to = to.join(rest);
        to.parent().map_or(Ok(()), create_dir)?;
        if fs::rename(&path, &to).is_err() {
            // A rename fails if the destination is on another file system.
            copy(&path, &to)?;
        }
    }
    Ok(())
}

/// Removes the staging folder, and the last backup if it was not finished. Their hard links would hold on
/// to the space of files that the store has deleted.
pub fn clear(dir: &Path) {
    let staging = dir.join(STAGING);
    if let Ok(to) = fs::read(staging.join(DESTINATION)) {
        let to = PathBuf::from(OsString::from_vec(to));
        // The folder may have been put to another use since, or a broker may be running in it.
        if to.join(UNSEALED).exists() && !to.join("lock").exists() {
            // Only the names that a backup uses are removed, so other people's files in the folder stay.
            let parts =
                FILES.iter().chain(&FOLDERS).chain(&[STORE, LOGS, REGISTRY, IMAGE, UNSEALED]);
            for path in parts.chain(&KEYRING_FILES).map(|part| to.join(part)) {
                remove(&path.with_added_extension(ENCRYPTED_COPY));
                remove(&path);
            }
        }
    }

    remove(&staging);
}

/// Removes a file or a folder that may not be there.
pub(super) fn remove(path: &Path) {
    let removed = match fs::symlink_metadata(path) {
        Ok(entry) if entry.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(why) => Err(why),
    };

    // Cleaning up must not fail a broker's start or a finished backup, so a failure is only logged.
    match removed {
        Err(why) if why.kind() != io::ErrorKind::NotFound => {
            let path = path.display();
            log::warn!("{path} is left over from a failed backup; remove it: {why}");
        }
        _ => {}
    }
}

/// Writes the manifest, which makes the folder a valid backup.
pub(crate) fn seal(
    to: &Path,
    made_ms: i64,
    cluster: Option<BackupOrigin>,
) -> Result<BackupManifest, BackupError> {
    let mut items = Vec::new();
    let (unsealed, sealed) = (to.join(UNSEALED), to.join(MANIFEST));
    for path in list_files(to)?.into_iter().filter(|path| *path != unsealed) {
        let FileChecksum { bytes, crc32c } = checksum(&path)?;
        let rest = path.strip_prefix(to).unwrap_or(&path);
        items.push(BackupFile { path: rest.display().to_string(), bytes, crc32c });
    }

    items.sort_by(|a, b| a.path.cmp(&b.path));
    let manifest = BackupManifest { version: VERSION, made_ms, cluster, files: items };
    let text = serde_json::to_vec_pretty(&manifest).unwrap_or_default();

    // The manifest gets its name only once it is on disk whole.
    let mut file =
        OpenOptions::new().write(true).open(&unsealed).map_err(io_error("open", &unsealed))?;
    let written = file.write_all(&text).and_then(|()| file.sync_all());
    written.map_err(io_error("write", &unsealed))?;
    fs::rename(&unsealed, &sealed).map_err(io_error("rename", &unsealed))?;
    if let Err(why) = File::open(to).and_then(|folder| folder.sync_all()) {
        // The rename might not survive a crash, so it is undone, and `clear` removes the backup.
        fs::rename(&sealed, &unsealed).map_err(io_error("rename", &sealed))?;
        return Err(io_error("sync", to)(why));
    }
    Ok(manifest)
}

/// Checks that every file of a backup is present and unchanged, and that every block can be read.
///
/// # Errors
/// What is wrong with it.
pub fn check(from: &Path) -> Result<BackupManifest, BackupError> {
    let fail = |why: String| BackupError::NoBackup { path: from.into(), why };
    let path = from.join(MANIFEST);
    let text = fs::read(&path).map_err(|why| fail(format!("{}: {why}", path.display())))?;
    let manifest: BackupManifest =
        serde_json::from_slice(&text).map_err(|why| fail(why.to_string()))?;

    // The other fields may mean something else in another version, so nothing is checked against them.
    if manifest.version != VERSION {
        return Err(BackupError::Version(manifest.version));
    }

    // The manifest decides where files are restored to, so no path may lead out of the directory.
    let is_below = |path: &str| {
        let mut parts = Path::new(path).components().peekable();
        parts.peek().is_some() && parts.all(|part| matches!(part, Component::Normal(_)))
    };
    if let Some(item) = manifest.files.iter().find(|item| !is_below(&item.path)) {
        return Err(BackupError::Damaged(vec![format!(
            "{:?} does not belong in a backup",
            item.path
        )]));
    }

    let mut damage = Vec::new();
    for item in &manifest.files {
        match checksum(&from.join(&item.path)) {
            Ok(found) if found == FileChecksum { bytes: item.bytes, crc32c: item.crc32c } => {}
            Ok(FileChecksum { bytes, .. }) if bytes == item.bytes => {
                damage.push(format!("{} has changed (its checksum differs)", item.path));
            }
            Ok(FileChecksum { bytes, .. }) => {
                let BackupFile { path, bytes: wanted, .. } = item;
                damage.push(format!("{path} has changed ({bytes} bytes, expected {wanted})"));
            }
            Err(why) => damage.push(why.to_string()),
        }
    }

    // Without the keys every block would look damaged.
    if damage.is_empty() && DirectoryKeys::exist_in(from) && DirectoryKeys::of(from).is_none() {
        return Err(io_error("read", from)(io::Error::other(at_rest::NO_KEY)));
    }

    // Matching checksums do not rule out damage that the store had before the backup was made.
    if damage.is_empty() {
        match strobe_log_store::check(&from.join(LOGS)) {
            Ok(report) => damage.extend(report.damage),
            Err(why) => damage.push(why.to_string()),
        }
        match strobe_store::check(&from.join("store")) {
            Ok(report) => damage.extend(report.damage),
            Err(why) => damage.push(why.to_string()),
        }
    }
    if damage.is_empty() { Ok(manifest) } else { Err(BackupError::Damaged(damage)) }
}

/// Returns a sentence about the samples that a backup, or what was restored from it, lacks because its broker did.
#[must_use]
pub fn describe_gaps(dir: &Path) -> Option<String> {
    let names = strobe_store::segments_lost_before_backup(&dir.join("store"));
    let first = names.first()?;
    Some(format!(
        "Warning: the history is incomplete. Segments that the broker had lost before the backup: {}, such as {first}.",
        names.len()
    ))
}

/// Restores a state directory from a backup. A cluster's member becomes a cluster of one, at `address` or
/// else at its old address; other brokers have to join it anew.
///
/// # Errors
/// The backup is not good, or `dir` is not empty.
pub fn restore(
    from: &Path,
    dir: &Path,
    address: Option<&str>,
) -> Result<BackupManifest, BackupError> {
    restore_as(from, dir, RestoreMode::Held(address))
}

/// Like [`restore`], in any mode.
///
/// # Errors
/// The backup is not good, or `dir` is not empty.
pub fn restore_as(
    from: &Path,
    dir: &Path,
    mode: RestoreMode<'_>,
) -> Result<BackupManifest, BackupError> {
    restore_checked(check(from)?, from, dir, mode)
}

pub(super) fn restore_checked(
    manifest: BackupManifest,
    from: &Path,
    dir: &Path,
    mode: RestoreMode<'_>,
) -> Result<BackupManifest, BackupError> {
    let _lock = restore_files(&manifest, from, dir)?;
    let record = RestoreRecord {
        at_ms: wall_ms(),
        member: manifest.cluster.clone(),
        backup_ms: Some(manifest.made_ms),
    };
    write(&dir.join(RECORD_FILE), &serde_json::to_vec(&record).expect("it has no map"))?;
    if mode != RestoreMode::Replacement {
        write(&dir.join(PAUSED_FILE), b"")?;
        if let Some(image) =
            at_rest::read(&dir.join(ALONE_FILE)).ok().as_deref().and_then(without_sending)
        {
            save_standalone_image(dir, dir, &image)?;
        }
    }

    let Some(origin) = &manifest.cluster else { return Ok(manifest) };
    write(&dir.join(RESTORED_MEMBER_FILE), origin.broker.to_string().as_bytes())?;
    match mode {
        RestoreMode::Alone => {
            expiry_guard::suspend_until_join(dir, manifest.made_ms)
                .map_err(io_error("write to", dir))?;

            // It leaves the cluster's state behind, but its files bring the routing back when it starts.
            let mut state = AgreedState::default();
            assert!(mark_restored(&mut state), "an empty state has room for the mark");
            save_standalone_image(dir, dir, &state.image())?;
        }
        RestoreMode::Held(address) => {
            let image = founding_image(from, origin.broker)?;
            let image = without_sending(&image).unwrap_or(image);
            let name = address.unwrap_or(&origin.address).to_owned();
            let place = FoundPlace::restorer(origin.broker, name, image).map_err(io::Error::other);
            place.and_then(|place| place.save(dir)).map_err(io_error("make a cluster in", dir))?;
        }
        RestoreMode::Replacement => {
            write_encrypted(dir, &dir.join(PLAN_IMAGE), &founding_image(from, origin.broker)?)?;
            write(&dir.join(PLAN_FILE), &serde_json::to_vec(origin).expect("it has no map"))?;
        }
    }
    Ok(manifest)
}

/// Returns the agreed state in a member's backup, changed to say that the other members' data is missing.
fn founding_image(from: &Path, broker: u64) -> Result<Vec<u8>, BackupError> {
    let path = from.join(IMAGE);
    let image = at_rest::read(&path).map_err(io_error("read", &path))?;
    let mut state = AgreedState::of_image(&image).map_err(strobe_cluster::StoreError::from)?;
    await_other_members(&mut state, broker, wall_ms());
    Ok(state.image())
}

/// Returns where a snapshot is downloaded to before it is restored into `dir`, which must have nothing else.
pub(super) fn download_dir(dir: &Path) -> Result<PathBuf, BackupError> {
    let has_other = fs::read_dir(dir).is_ok_and(|mut entries| {
        entries.any(|it| {
            !it.is_ok_and(|it| it.file_name() == DOWNLOAD || it.file_name() == "lost+found")
        })
    });
    if has_other { Err(BackupError::NotEmpty(dir.into())) } else { Ok(dir.join(DOWNLOAD)) }
}

impl BackupManifest {
    /// Lists files that were verified otherwise, without their sizes and checksums.
    pub(super) fn of_paths(
        made_ms: i64,
        cluster: Option<BackupOrigin>,
        paths: Vec<String>,
    ) -> Self {
        let files =
            paths.into_iter().map(|path| BackupFile { path, bytes: 0, crc32c: 0 }).collect();
        Self { version: VERSION, made_ms, cluster, files }
    }
}

/// Copies the files of a backup that has passed [`check`]. Returns the lock on `dir`.
fn restore_files(
    manifest: &BackupManifest,
    from: &Path,
    dir: &Path,
) -> Result<StateDir, BackupError> {
    let is_download = download_dir(dir)? == from;

    create_dir(dir)?;
    write(&dir.join(RESTORED), b"")?;

    // The keyring is restored too, so what is written anew below gets the backup's keys.
    match DirectoryKeys::of(from) {
        Some(keys) => keys.apply_to(dir),
        None => DirectoryKeys::forget(dir),
    }

    // The image is no file of a state directory: `restore` builds the Raft store from it.
    let parts = manifest.files.iter().filter(|item| item.path != IMAGE);
    for item in parts {
        // The original may still be using its Redis, so the copy gets it only when an operator says so.
        let to = dir.join(if item.path == SHARED { FORMER_SHARED } else { &item.path });
        to.parent().map_or(Ok(()), create_dir)?;
        let path = from.join(&item.path);
        if to.extension().is_some_and(|extension| extension == ENCRYPTED_COPY) {
            write(&to.with_extension(""), &at_rest::read(&path).map_err(io_error("read", &path))?)?;
        } else if !is_download || fs::hard_link(&path, &to).is_err() {
            copy(&path, &to)?;
        }
    }

    expiry_guard::set_restored_clock(dir, manifest.made_ms).map_err(io_error("write to", dir))?;

    // This marker makes the first start recover what Redis has of the last day's log since the backup.
    let store = dir.join("store");
    create_dir(&store)?;
    write(&store.join(RESTORING), b"")?;

    // Opening checks the directory's version, and keeps brokers out while the caller completes it.
    Ok(StateDir::open(dir)?)
}

/// Adds the image of the cluster's agreed state to a backup.
pub(crate) fn save_cluster_image(dir: &Path, to: &Path, image: &[u8]) -> Result<(), BackupError> {
    write_encrypted(dir, &to.join(IMAGE), image)
}

/// Replaces the agreed state of a standalone broker, in a backup or in a directory that is being restored.
pub(crate) fn save_standalone_image(
    dir: &Path,
    to: &Path,
    image: &[u8],
) -> Result<(), BackupError> {
    remove(&to.join(ALONE_FILE));
    write_encrypted(dir, &to.join(ALONE_FILE), image)
}

/// Adds the read positions of the agent in `dir` to a backup.
pub(super) fn save_read_positions(
    dir: &Path,
    to: &Path,
    positions: &ReadPositions,
) -> Result<(), BackupError> {
    for (name, bytes) in &positions.0 {
        let to = to.join(name);
        to.parent().map_or(Ok(()), create_dir)?;
        match DirectoryKeys::of(dir) {
            Some(_) => write_encrypted(dir, &to.with_added_extension(ENCRYPTED_COPY), bytes)?,
            None => write(&to, bytes)?,
        }
    }
    Ok(())
}

/// Adds the wrapped data keys to a backup, if there are any.
pub(crate) fn copy_keyring(dir: &Path, to: &Path) -> Result<(), BackupError> {
    KEYRING_FILES.iter().try_for_each(|name| copy_if_file(&dir.join(name), &to.join(name)))
}

/// Writes a file, encrypted with the keys of `origin` if that has any.
fn write_encrypted(origin: &Path, to: &Path, plain: &[u8]) -> Result<(), BackupError> {
    write(to, &at_rest::encrypt(origin, plain).map_err(io_error("encrypt", to))?)
}

/// Returns the image with sending held back, if it has anybody to send to. A copy that is only tried out hears
/// from no agent, and would page people about every host.
fn without_sending(image: &[u8]) -> Option<Vec<u8>> {
    let mut state = AgreedState::of_image(image).ok()?;
    (has_audience(&state) && mark_restored(&mut state)).then(|| state.image())
}

/// Creates a folder that only its owner may read, and checks that it is empty.
fn create_empty_dir(to: &Path) -> Result<(), BackupError> {
    create_dir(to)?;
    let mut entries = fs::read_dir(to).map_err(io_error("list", to))?;
    if entries.next().is_some() { Err(BackupError::NotEmpty(to.into())) } else { Ok(()) }
}

fn create_dir(path: &Path) -> Result<(), BackupError> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(io_error("make", path))
}

/// Copies a regular file if it exists. Folders and sockets are skipped.
fn copy_if_file(from: &Path, to: &Path) -> Result<(), BackupError> {
    let is_file = fs::symlink_metadata(from).is_ok_and(|entry| entry.is_file());

    // A separate agent or dashboard has no keys, and keeps its files plain even in an encrypted directory.
    if is_file && DirectoryKeys::of(from).is_some() && plain_files::is_plain(from) {
        let plain = fs::read(from).map_err(io_error("read", from))?;
        return write_encrypted(from, &to.with_added_extension(ENCRYPTED_COPY), &plain);
    }
    if is_file { copy(from, to) } else { Ok(()) }
}

fn copy(from: &Path, to: &Path) -> Result<(), BackupError> {
    let mut source = File::open(from).map_err(io_error("read", from))?;
    let mut options = OpenOptions::new();

    // A backup contains the authority's private key, so only the owner may read its files.
    let options = options.create_new(true).write(true).mode(0o600);
    let mut file = options.open(to).map_err(io_error("make", to))?;
    let copied = io::copy(&mut source, &mut file).and_then(|_| file.sync_all());
    copied.map_err(io_error("write", to))
}

pub(super) fn write(path: &Path, bytes: &[u8]) -> Result<(), BackupError> {
    let mut options = OpenOptions::new();
    let options = options.create_new(true).write(true).mode(0o600);
    let mut file = options.open(path).map_err(io_error("make", path))?;
    file.write_all(bytes).and_then(|()| file.sync_all()).map_err(io_error("write", path))
}

fn checksum(path: &Path) -> Result<FileChecksum, BackupError> {
    let mut file = File::open(path).map_err(io_error("read", path))?;
    let (mut bytes, mut crc, mut buffer) = (0, 0, vec![0; 1 << 16]);
    loop {
        let count = file.read(&mut buffer).map_err(io_error("read", path))?;
        if count == 0 {
            return Ok(FileChecksum { bytes, crc32c: crc });
        }
        bytes += u64::try_from(count).unwrap_or(0);
        crc = crc32c::crc32c_append(crc, buffer.get(..count).unwrap_or_default());
    }
}

pub(super) fn list_files(root: &Path) -> Result<Vec<PathBuf>, BackupError> {
    let (mut todo, mut found) = (vec![root.to_owned()], Vec::new());
    while let Some(folder) = todo.pop() {
        for entry in fs::read_dir(&folder).map_err(io_error("list", &folder))? {
            let path = entry.map_err(io_error("list", &folder))?.path();
            if path.is_dir() { todo.push(path) } else { found.push(path) }
        }
    }
    Ok(found)
}

fn io_error(doing: &'static str, path: &Path) -> impl Fn(io::Error) -> BackupError {
    let path = path.to_owned();
    move |source| BackupError::Io { doing, path: path.clone(), source }
}

/// The file of a restored directory that names the Redis given to the original at run time. It is not used
/// to connect.
pub const FORMER_SHARED: &str = "shared-store.of-backup";
const SHARED: &str = "shared-store";
/// It lies in the state directory, because hard links cannot cross file systems.
const STAGING: &str = "backup.part";
/// The name of a restore's download, in the state directory.
pub const DOWNLOAD: &str = "restore.part";
/// The [`BackupOrigin`] of a replacement that has yet to find its cluster.
pub(super) const PLAN_FILE: &str = "restore.plan";
/// The agreed state from which it would found that cluster.
pub(super) const PLAN_IMAGE: &str = "restore.image";
const RECORD_FILE: &str = "restored-from";
const NAMES: &str = "names";
const DESTINATION: &str = "to";
/// What is copied as it is.
const FILES: [&str; 9] = [
    "version",
    "link.secret",
    SHARED,
    "viz.pem",
    "agreed.state",
    "audit.log",
    PATTERNS_FILE,
    expiry_guard::WAIT_FILE,
    GAPS_FILE,
];
/// The times that earlier restores have lost.
pub(super) const GAPS_FILE: &str = "restore-gaps";
const FOLDERS: [&str; 2] = ["ca", "agent"];
/// The extension of a file that is encrypted only while it is in a backup.
const ENCRYPTED_COPY: &str = "encrypted";
const STORE: &str = "store";
pub(crate) const LOGS: &str = "logs";
const REGISTRY: &str = "registry.redb";
const VERSION: u32 = 1;
const MANIFEST: &str = "manifest.json";
/// Marks an unfinished backup, and is renamed to the manifest at the end.
pub(super) const UNSEALED: &str = "manifest.part";
const IMAGE: &str = "cluster.image";

#[cfg(test)]
mod tests {
    use super::*;

    /// The links of a killed backup would hold disk space until the next backup.
    #[test]
    fn of_a_backup_that_was_not_made_nothing_stays() {
        let top = std::env::temp_dir().join(format!("strobe-unmade-{}", std::process::id()));
        let _ = fs::remove_dir_all(&top);
        let (dir, to) = (top.join("state"), top.join("backup"));
        create_dir(&dir.join("ca")).unwrap();
        for name in ["version", "ca/key", "segment"] {
            write(&dir.join(name), b"x").unwrap();
        }
        let begin_and_gather = || {
            let names = begin(&dir, &to).unwrap();
            create_dir(&names.join("store/segments")).unwrap();
            for name in ["store/segments/1", "store/segments/2", "registry.redb"] {
                fs::hard_link(dir.join("segment"), names.join(name)).unwrap();
            }
            gather(&dir, &names, &to).unwrap();
            fs::hard_link(dir.join("segment"), names.join("later")).unwrap();
        };
        let left = |entry: &Path| list_files(entry).unwrap().len();
        begin_and_gather();
        assert_eq!((left(&dir), left(&to)), (5, 6));
        write(&to.join("note"), b"mine").unwrap();
        clear(&dir);
        assert_eq!((left(&dir), left(&to)), (3, 1), "what is somebody else's stays");

        fs::remove_file(to.join("note")).unwrap();
        begin_and_gather();
        write(&to.join("lock"), b"").unwrap();
        clear(&dir);
        assert_eq!((left(&dir), left(&to)), (3, 7), "a broker lives in it by now");

        fs::remove_dir_all(&to).unwrap();
        begin_and_gather();
        seal(&to, 0, None).unwrap();
        clear(&dir);
        assert_eq!((left(&dir), left(&to)), (3, 6), "a whole one stays");
        clear(&dir);
        fs::remove_dir_all(&top).unwrap();
    }

    #[test]
    fn a_manifest_puts_nothing_outside_the_directory() {
        let top = std::env::temp_dir().join(format!("strobe-backup-{}", std::process::id()));
        let _ = fs::remove_dir_all(&top);
        let (from, to) = (top.join("backup"), top.join("restored"));
        create_dir(&from.join("store/segments")).unwrap();
        create_dir(&from.join("store/wal")).unwrap();
        // Whole in itself, and this file is there for whoever checks it.
        write(&top.join("escaped"), b"x").unwrap();
        write(&from.join("escaped"), b"x").unwrap();
        let FileChecksum { bytes, crc32c } = checksum(&top.join("escaped")).unwrap();
        let absolute = top.join("escaped").display().to_string();
        for path in ["../escaped", "ca/../../escaped", absolute.as_str(), "./../escaped", ""] {
            let files = vec![BackupFile { path: path.into(), bytes, crc32c }];
            let manifest = BackupManifest { version: VERSION, made_ms: 0, cluster: None, files };
            let _ = fs::remove_file(from.join(MANIFEST));
            write(&from.join(MANIFEST), &serde_json::to_vec(&manifest).unwrap()).unwrap();
            let said = restore(&from, &to, None).unwrap_err().to_string();
            assert!(said.contains("does not belong in a backup"), "{path:?}: {said}");
            assert!(!to.exists(), "{path:?}: nothing was begun");
        }
        fs::remove_dir_all(&top).unwrap();
    }
}
