//! Decides whether a dashboard may be saved or deleted, and makes the change in a table.

use super::table::{
    DASHBOARDS_MAX, DashboardHead, DashboardTable, DashboardVersion, PackedDashboard,
};
use strobe_broker_base::http::error::ServiceError;

/// A request to store a new version.
#[derive(Clone, Debug)]
pub(super) struct DashboardEdit {
    pub(super) dashboard: PackedDashboard,
    /// `None` keeps the current folder.
    pub(super) folder: Option<String>,
    pub(super) base: EditBase,
    pub(super) author: String,
    pub(super) message: String,
    pub(super) now_ms: i64,
}

/// What an edit may replace.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum EditBase {
    Nothing,
    Version(u64),
    Anything,
    /// Anything but an equal dashboard, so that a script's repeated imports do not use up the history.
    AnythingDifferent,
}

/// A dashboard before and after it was saved.
#[derive(Debug)]
pub(super) struct EditOutcome {
    pub(super) before: Option<DashboardHead>,
    pub(super) after: DashboardHead,
}

pub(super) fn save(
    table: &mut DashboardTable<'_>,
    edit: &DashboardEdit,
) -> Result<EditOutcome, ServiceError> {
    let before = table.head(&edit.dashboard.uid);
    let folder = match (&edit.folder, &before) {
        (Some(folder), _) => parse_folder(folder)?,
        (None, before) => before.as_ref().map(|head| head.folder.clone()).unwrap_or_default(),
    };

    if let Some(current) = &before {
        check_editable(current)?;
        check_base(current, edit.base)?;

        let stored = table.version(current, current.stamp.version);
        let is_equal = stored.is_some_and(|stored| stored.compressed == edit.dashboard.compressed);
        if edit.base == EditBase::AnythingDifferent && is_equal && current.folder == folder {
            return Ok(EditOutcome { after: current.clone(), before });
        }
    } else if table.saved_count() >= DASHBOARDS_MAX {
        let why = format!("the limit of {DASHBOARDS_MAX} dashboards is reached; delete some");
        return Err(ServiceError::refused(why));
    }

    let stamp = DashboardVersion {
        version: before.as_ref().map_or(0, |head| head.stamp.version) + 1,
        updated_ms: edit.now_ms,
        updated_by: edit.author.clone(),
        message: format!("{:.MESSAGE_CHARS_MAX$}", edit.message.trim()),
    };
    let after = edit.dashboard.head(folder, stamp);
    table.put(&after, &edit.dashboard.compressed);
    Ok(EditOutcome { before, after })
}

/// Removes a dashboard with its history. Returns what it was.
pub(super) fn delete(
    table: &mut DashboardTable<'_>,
    uid: &str,
) -> Result<DashboardHead, ServiceError> {
    let head = table.head(uid).ok_or_else(|| no_such_dashboard(uid))?;
    check_editable(&head)?;
    table.remove(&head);
    Ok(head)
}

/// Normalises a path of folders such as `Team / Databases`.
pub(super) fn parse_folder(text: &str) -> Result<String, ServiceError> {
    let names = text.split('/').map(str::trim).filter(|name| !name.is_empty());
    let folder = names.collect::<Vec<_>>().join("/");
    if folder.chars().count() > FOLDER_CHARS_MAX || folder.contains(char::is_control) {
        return Err(ServiceError::invalid(format!(
            "a folder must have at most {FOLDER_CHARS_MAX} characters, and no control characters"
        )));
    }
    Ok(folder)
}

pub(super) fn no_such_dashboard(uid: &str) -> ServiceError {
    ServiceError::not_found(format!("no dashboard has the uid {:?}", format!("{uid:.128}")))
}

fn check_editable(head: &DashboardHead) -> Result<(), ServiceError> {
    match head.source {
        None => Ok(()),
        Some(_) => Err(ServiceError::refused(format!(
            "{:?} is provisioned from a file (--dashboards); change the file, or save a copy with another uid",
            head.title
        ))),
    }
}

fn check_base(current: &DashboardHead, base: EditBase) -> Result<(), ServiceError> {
    let DashboardHead { uid, title, stamp, .. } = current;
    match base {
        EditBase::Nothing => Err(ServiceError::conflict(format!(
            "a dashboard with the uid {uid:?} already exists: {title:?}"
        ))),
        EditBase::Version(version) if version != stamp.version => {
            Err(ServiceError::conflict(format!(
                "{} has saved version {} of {title:?} since you opened version {version}",
                stamp.updated_by, stamp.version
            )))
        }
        _ => Ok(()),
    }
}

const FOLDER_CHARS_MAX: usize = 200;
const MESSAGE_CHARS_MAX: usize = 500;
