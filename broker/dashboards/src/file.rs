//! Reads a dashboard as people save it: in any encoding, by itself or wrapped as Grafana's APIs return it.

use super::json_text::{compact, member, with_member};
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::io::Read;
use std::path::Path;
use strobe_wire::text_file;

/// A dashboard whose JSON is valid and within the limits.
#[derive(Clone, Debug)]
pub struct DashboardFile {
    /// The dashboard without its wrapper and without whitespace. Nothing else is changed.
    pub json: String,
    /// The folder that the wrapper names, if any.
    pub folder: Option<String>,
    /// Empty if it has none yet.
    pub(super) uid: String,
    pub(super) title: String,
    pub(super) tags: Vec<String>,
}

/// Why a text is not accepted as a dashboard. No message quotes the text, since viewers may see it.
#[derive(Debug, thiserror::Error)]
pub enum DashboardFileError {
    /// The file cannot be read or decoded.
    #[error("{0}")]
    Unreadable(String),
    /// It exceeds the limit for one dashboard.
    #[error(
        "the dashboard is larger than {} MiB, not counting whitespace; split it into several",
        JSON_BYTES_MAX >> 20
    )]
    TooLarge,
    /// Parsing it would take too much memory.
    #[error("the dashboard has more than {BRACKETS_MAX} objects and arrays; split it into several")]
    TooManyObjects,
    /// The message has the line and the column.
    #[error("invalid JSON: {0}")]
    Syntax(#[from] serde_json::Error),
    /// It is JSON of something else.
    #[error("not a dashboard: expected a JSON object with `title` and `panels`")]
    NoDashboard,
    /// It has `elements` and `layout` instead of `panels`.
    #[error("Grafana's schema v2 is not supported; export the dashboard in the classic model")]
    SchemaV2,
    /// The uid cannot be used as a key.
    #[error("`uid` must be a string of at most {UID_BYTES_MAX} bytes without control characters")]
    Uid,
}

impl DashboardFile {
    /// Reads and checks a file.
    ///
    /// # Errors
    /// It cannot be read, or is no valid dashboard.
    pub fn read(path: &Path) -> Result<Self, DashboardFileError> {
        // The extra byte tells a file that is too large from one that just fits.
        let mut bytes = Vec::new();
        std::fs::File::open(path)
            .and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes))
            .map_err(|why| DashboardFileError::Unreadable(why.to_string()))?;
        if bytes.len() > FILE_BYTES_MAX {
            return Err(DashboardFileError::TooLarge);
        }
        Self::decode(&bytes)
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DashboardFileError> {
        Self::parse(
            &text_file::decode(bytes)
                .map_err(|why| DashboardFileError::Unreadable(why.to_string()))?,
        )
    }

    pub(super) fn parse(text: &str) -> Result<Self, DashboardFileError> {
        let text = text.trim_start_matches('\u{feff}');
        let whole = compact(text);
        if whole.len() > JSON_BYTES_MAX {
            return Err(DashboardFileError::TooLarge);
        }
        if whole.bytes().filter(|byte| matches!(byte, b'{' | b'[')).count() > BRACKETS_MAX {
            return Err(DashboardFileError::TooManyObjects);
        }

        // The original text is parsed, so that an error has the line that its author sees.
        let root: Value = serde_json::from_str(text)?;
        let wrapper =
            WRAPPERS.into_iter().find(|name| !has_panels(&root) && root[name].is_object());
        let model = wrapper.map_or(&root, |name| &root[name]);
        if !has_panels(model) && model["elements"].is_object() {
            return Err(DashboardFileError::SchemaV2);
        }
        if !has_panels(model) && !model["title"].is_string() {
            return Err(DashboardFileError::NoDashboard);
        }

        let tags = model["tags"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let title = model["title"].as_str().map(str::trim).filter(|title| !title.is_empty());
        let folder = root["meta"]["folderTitle"].as_str().filter(|name| *name != "General");
        let file = Self {
            json: wrapper.and_then(|name| member(&whole, name)).unwrap_or(&whole).to_owned(),
            folder: folder.map(str::to_owned),
            uid: parse_uid(&model["uid"])?,
            title: format!("{:.TITLE_CHARS_MAX$}", title.unwrap_or("Untitled")),
            tags: tags.take(TAGS_MAX).map(|tag| format!("{tag:.TAG_CHARS_MAX$}")).collect(),
        };

        // A resource of Grafana's newer API has its uid outside the dashboard.
        match wrapper {
            Some("spec") => Ok(file.or_uid(parse_uid(&root["metadata"]["name"])?)),
            _ => Ok(file),
        }
    }

    /// Gives a dashboard without a uid one that is the same whenever it is put into `folder`.
    pub(super) fn or_stable_uid(self, folder: &str) -> Self {
        let seed = format!("{folder}\n{}", self.title);
        self.or_uid_from(seed.as_bytes())
    }

    pub(super) fn or_uid_from(self, seed: &[u8]) -> Self {
        let digest = Sha256::digest(seed).first_chunk().copied().unwrap_or_default();
        self.or_uid(format!("{:016x}", u64::from_be_bytes(digest)))
    }

    fn or_uid(self, uid: String) -> Self {
        if !self.uid.is_empty() || uid.is_empty() {
            return self;
        }
        let json = with_member(&self.json, "uid", &Value::from(uid.as_str()).to_string());
        Self { json, uid, ..self }
    }
}

fn has_panels(model: &Value) -> bool {
    model["panels"].is_array() || model["rows"].is_array()
}

fn parse_uid(uid: &Value) -> Result<String, DashboardFileError> {
    match uid {
        Value::Null => Ok(String::new()),
        Value::String(uid) if uid.len() <= UID_BYTES_MAX && !uid.contains(char::is_control) => {
            Ok(uid.clone())
        }
        _ => Err(DashboardFileError::Uid),
    }
}

/// The members that hold the dashboard in the responses of Grafana's two APIs.
const WRAPPERS: [&str; 2] = ["dashboard", "spec"];
/// Even escaped as a JSON string, which may double it, a dashboard fits a message from viz to a broker.
const JSON_BYTES_MAX: usize = 4 << 20;
const _: () = assert!(2 * JSON_BYTES_MAX < strobe_wire::limits::MESSAGE_BYTES_MAX);
/// Indentation makes a file two to four times as large as its JSON.
const FILE_BYTES_MAX: usize = 4 * JSON_BYTES_MAX;
/// A parsed object takes about 700 bytes, however small it is. Brackets within strings count too.
const BRACKETS_MAX: usize = 150_000;
const UID_BYTES_MAX: usize = 128;
// These only bound the entry in the list. The dashboard keeps its whole title and all tags.
const TITLE_CHARS_MAX: usize = 200;
const TAGS_MAX: usize = 30;
const TAG_CHARS_MAX: usize = 50;
