//! `strobe backup`: makes a backup of the running broker.

use crate::OperationServices;
use crate::backup::describe_gaps;
use schemars::JsonSchema;
use serde::Deserialize;
use std::path::Path;
use strobe_broker_base::http::body::{Form, PlainText};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::time::moment;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct BackupOrder {
    /// The absolute path of the backup's directory.
    to: String,
}

pub(crate) fn create(
    call: &ServiceCall<'_, OperationServices>,
    Form(order): Form<BackupOrder>,
) -> Result<PlainText, ServiceError> {
    // A relative path would start from the broker's working directory, not from the operator's.
    let to = Some(Path::new(&order.to)).filter(|to| to.is_absolute());
    let to = to.ok_or_else(|| ServiceError::invalid("expected to=ABSOLUTE PATH"))?;
    let caution = match &call.services.encryption {
        Some(encryption) => {
            encryption.check_backup()?;
            "It is encrypted, and only the current key file opens it"
        }
        None => "It contains the fleet's private key, so keep it secure",
    };
    let manifest = call.services.backup.create(to)?;

    let gaps = describe_gaps(to).map(|text| format!(" {text}")).unwrap_or_default();
    let bytes: u64 = manifest.files.iter().map(|file| file.bytes).sum();
    Ok(PlainText(format!(
        "Backed up {} files ({} MiB) to {}, with all data acknowledged before {}. {caution}. \
         Verify it with `strobe backup check`.{gaps}",
        manifest.files.len(),
        bytes.div_ceil(1 << 20),
        to.display(),
        moment(manifest.made_ms),
    )))
}
