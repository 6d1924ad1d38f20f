//! `strobe encryption status`: which keys the broker uses, and what is not encrypted yet.

use crate::http::body::Json;
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::storage::StorageServices;
use crate::storage::encryption_service::EncryptionReport;

pub(crate) fn status(
    call: &ServiceCall<'_, StorageServices>,
) -> Result<Json<EncryptionReport>, ServiceError> {
    let encryption = call.services.encryption.as_ref().ok_or_else(|| {
        ServiceError::refused(
            "this broker stores its data unencrypted; run `strobe encryption create FILE`, and restart it with \
             --encryption-key-file FILE",
        )
    })?;
    Ok(Json(encryption.report()))
}
