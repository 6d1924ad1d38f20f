//! Tells which folders of an archive are current, and which of them is a given broker's.

use crate::backup::{BackupOrigin, RestoreRecord};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::Path;
use std::{fs, io};
use strobe_broker_base::cluster::keys::FormationSettings;
use strobe_bucket::{ArchiveTarget, BucketError, FolderId, FolderSummary};

/// What a snapshot says of its broker. The field names are a format, and earlier versions wrote the first three.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FolderOrigin {
    pub(crate) host: String,
    pub(crate) dir: String,
    pub(crate) cluster: Option<BackupOrigin>,
    /// The ids of that cluster's members.
    pub(crate) members: Vec<u64>,
    /// See [`authority_id`].
    pub(crate) authority: String,
    /// The folders that it was restored from, directly or not, and when.
    pub(crate) replaces: BTreeMap<FolderId, i64>,
    /// What it was last restored from, also if that was a backup.
    pub(crate) restored: Option<RestoreRecord>,
}

/// The folders of an archive that have a snapshot.
#[derive(Debug)]
pub struct ArchiveFolders(Vec<KnownFolder>);

#[derive(Debug)]
pub(super) struct KnownFolder {
    pub(super) id: FolderId,
    pub(super) made_ms: i64,
    pub(super) origin: FolderOrigin,
}

/// What is known of a broker that is to be restored.
#[derive(Debug)]
pub struct BrokerPlace {
    pub(crate) host: String,
    pub(crate) dir: String,
    pub(crate) listen: Option<SocketAddr>,
    pub(crate) formation: Option<FormationSettings>,
}

impl BrokerPlace {
    /// Describes a state directory on this machine.
    ///
    /// # Errors
    /// The working directory is unknown.
    pub fn of(dir: &Path) -> io::Result<Self> {
        let host = nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
        let dir = std::path::absolute(dir)?.to_string_lossy().into_owned();
        Ok(Self { host, dir, listen: None, formation: None })
    }
}

impl ArchiveFolders {
    /// Takes the folders of a listing.
    #[must_use]
    pub fn of(listing: &[FolderSummary]) -> Self {
        let known = |FolderSummary { id, snapshot }: &FolderSummary| {
            let snapshot = snapshot.as_ref()?;
            let origin = serde_json::from_value(snapshot.origin.clone()).unwrap_or_default();
            Some(KnownFolder { id: *id, made_ms: snapshot.made_ms, origin })
        };
        Self(listing.iter().filter_map(known).collect())
    }

    pub(super) fn list(target: &ArchiveTarget) -> Result<Self, BucketError> {
        Ok(Self::of(&target.folders()?))
    }

    /// Returns the state of a folder, in the words of `strobe archive list`.
    #[must_use]
    pub fn state_of(&self, id: FolderId) -> String {
        let Some(folder) = self.0.iter().find(|folder| folder.id == id) else {
            return "-".to_owned();
        };
        match self.successor_of(folder) {
            Some(successor) => format!("replaced by {successor}"),
            None if self.has_left(folder) => "left its cluster".to_owned(),
            None => "current".to_owned(),
        }
    }

    /// Returns the one current folder that fits a broker.
    ///
    /// # Errors
    /// None does, or several do.
    pub fn choose(&self, place: &BrokerPlace) -> Result<FolderId, String> {
        let fitting = match &place.formation {
            Some(formation) => self.of_seed(formation),
            None => self.of_machine(place),
        };
        match fitting.as_slice() {
            [only] => Ok(only.id),
            [] if self.0.is_empty() => {
                Err("there is no archive at this address; check the prefix".to_owned())
            }
            [] => {
                Err("no folder of the archive fits this broker; see `strobe archive list`"
                    .to_owned())
            }
            several => Err(format!(
                "{} folders of the archive may be this broker's; see `strobe archive list`",
                several.len()
            )),
        }
    }

    pub(super) fn current(&self) -> impl Iterator<Item = &KnownFolder> {
        self.0.iter().filter(|folder| self.successor_of(folder).is_none() && !self.has_left(folder))
    }

    fn successor_of(&self, folder: &KnownFolder) -> Option<FolderId> {
        self.0
            .iter()
            .filter(|other| other.is_successor_of(folder))
            .max_by_key(|successor| successor.made_ms)
            .map(|successor| successor.id)
    }

    fn has_left(&self, folder: &KnownFolder) -> bool {
        let Some(member) = &folder.origin.cluster else { return false };
        self.0.iter().any(|other| {
            let members = &other.origin.members;
            let is_later = other.cluster() == folder.cluster() && other.made_ms > folder.made_ms;
            is_later && !members.is_empty() && !members.contains(&member.broker)
        })
    }

    /// Each sign narrows the choice, unless no folder has it.
    fn of_machine(&self, place: &BrokerPlace) -> Vec<&KnownFolder> {
        let listen = place.listen.map(|address| address.to_string());
        let signs: [&dyn Fn(&KnownFolder) -> bool; 3] = [
            &|folder| listen.is_some() && folder.address() == listen.as_deref(),
            &|folder| folder.origin.host == place.host,
            &|folder| folder.origin.host == place.host && folder.origin.dir == place.dir,
        ];
        signs.into_iter().fold(self.current().collect(), |fitting: Vec<&KnownFolder>, has_sign| {
            let fewer: Vec<_> = fitting.iter().copied().filter(|folder| has_sign(folder)).collect();
            if fewer.is_empty() { fitting } else { fewer }
        })
    }

    /// Seeds with new names take the folders that no seed's name fits, in order, so that all come to the same result.
    fn of_seed(
        &self,
        FormationSettings { name, seeds, .. }: &FormationSettings,
    ) -> Vec<&KnownFolder> {
        let named: Vec<_> =
            self.current().filter(|folder| folder.address() == Some(name)).collect();
        let is_unnamed = |folder: &&KnownFolder| {
            folder.address().is_some_and(|address| !seeds.contains(address))
        };
        let clusters: BTreeSet<_> =
            self.current().filter(is_unnamed).map(KnownFolder::cluster).collect();
        if !named.is_empty() || clusters.len() != 1 {
            return named;
        }

        // Replaced folders count too, since the others may be done already.
        let members = || {
            self.0
                .iter()
                .filter(|folder| clusters.contains(&folder.cluster()) && !self.has_left(folder))
        };
        let mut unnamed: Vec<_> = members().filter(is_unnamed).collect();
        unnamed.sort_by_key(|folder| folder.origin.cluster.as_ref().map(|member| member.broker));
        let new_names: Vec<_> = seeds
            .iter()
            .filter(|seed| members().all(|folder| folder.address() != Some(seed)))
            .collect();
        if new_names.len() != unnamed.len() {
            return Vec::new();
        }
        let own = new_names
            .into_iter()
            .zip(unnamed)
            .filter(|(seed, folder)| *seed == name && self.successor_of(folder).is_none());
        own.map(|(_, folder)| folder).collect()
    }
}

impl KnownFolder {
    /// A folder that was written to after the restore was not replaced: that was a rehearsal, or a clone.
    fn is_successor_of(&self, earlier: &Self) -> bool {
        let (own, its) = (&self.origin, &earlier.origin);
        let is_its_broker = |member: &Option<BackupOrigin>| match (member, &its.cluster) {
            (Some(a), Some(b)) => a.cluster == b.cluster && a.broker == b.broker,
            (None, None) => !own.authority.is_empty() && own.authority == its.authority,
            _ => false,
        };
        let restored = own
            .restored
            .as_ref()
            .filter(|restored| is_its_broker(&restored.member))
            .map(|restored| restored.at_ms);
        let is_restored = own
            .replaces
            .get(&earlier.id)
            .copied()
            .max(restored)
            .is_some_and(|at_ms| earlier.made_ms < at_ms);

        // A broker begins a new folder when its disk has lost something.
        let has_moved_on =
            is_its_broker(&own.cluster) && own.host == its.host && own.dir == its.dir;
        earlier.made_ms < self.made_ms && (is_restored || has_moved_on)
    }

    fn cluster(&self) -> Option<&str> {
        self.origin.cluster.as_ref().map(|member| member.cluster.as_str())
    }

    fn address(&self) -> Option<&str> {
        self.origin.cluster.as_ref().map(|member| member.address.as_str())
    }
}

/// Returns the folders that the broker in `dir` was restored from.
pub(crate) fn replaced_folders(dir: &Path) -> BTreeMap<FolderId, i64> {
    fs::read(dir.join(REPLACED_FILE))
        .ok()
        .and_then(|bytes| serde_json::from_slice(&bytes).ok())
        .unwrap_or_default()
}

/// Returns a text that tells fleets apart. It is no secret.
pub fn authority_id(authority: &strobe_wire::pki::CertificateAuthority) -> String {
    STANDARD.encode(authority.fingerprint())
}

/// Every restore from an archive writes it.
pub(super) const REPLACED_FILE: &str = "replaced-folders";

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: u64) -> FolderId {
        format!("{number:016x}").parse().unwrap()
    }

    fn member(number: u64, made_ms: i64, cluster: &str, broker: u64, address: &str) -> KnownFolder {
        let cluster =
            Some(BackupOrigin { cluster: cluster.into(), broker, address: address.into() });
        let origin = FolderOrigin { host: address.into(), cluster, ..FolderOrigin::default() };
        KnownFolder { id: id(number), made_ms, origin }
    }

    fn choice(folders: &ArchiveFolders, name: &str, seeds: &str) -> Option<FolderId> {
        let seeds: BTreeSet<_> = seeds.split_whitespace().map(str::to_owned).collect();
        let formation = (!seeds.is_empty()).then(|| FormationSettings {
            name: name.into(),
            seeds,
            secret_dir: None,
            ephemeral_ms: None,
        });
        folders
            .choose(&BrokerPlace { host: name.into(), dir: String::new(), listen: None, formation })
            .ok()
    }

    #[test]
    fn each_broker_finds_its_own_folder_also_after_others_were_restored() {
        let mut folders = ArchiveFolders(vec![
            member(1, 100, "old", 1, "a"),
            member(2, 100, "old", 2, "b"),
            member(3, 50, "old", 3, "c"),
            member(4, 100, "old", 4, "c"),
        ]);
        assert_eq!(choice(&folders, "c", ""), None, "nothing says yet that broker 3 has left");
        folders.0[0].origin.members = vec![1, 2, 4];
        assert_eq!(folders.state_of(id(3)), "left its cluster");
        assert_eq!([choice(&folders, "c", ""), choice(&folders, "c", "a b c")], [Some(id(4)); 2]);
        assert_eq!([choice(&folders, "z", ""), choice(&folders, "z", "y z")], [None; 2]);
        assert_eq!(choice(&folders, "y", "b y z"), Some(id(1)));

        let mut successor = member(5, 300, "new", 1, "y");
        successor.origin.replaces.insert(id(1), 200);
        folders.0.push(successor);
        assert_eq!(folders.state_of(id(1)), format!("replaced by {}", id(5)));
        assert_eq!(
            [choice(&folders, "y", "b y z"), choice(&folders, "z", "b y z")],
            [Some(id(5)), Some(id(4))]
        );

        // The original has gone on uploading.
        folders.0[0].made_ms = 400;
        assert_eq!(folders.state_of(id(1)), "current");
    }
}
