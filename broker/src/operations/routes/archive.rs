//! `strobe archive status`, `sync` and `resume`.

use crate::http::body::Json;
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::operations::OperationServices;
use crate::storage::bucket::{BucketService, BucketStatus};

pub(super) fn status(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<BucketStatus>, ServiceError> {
    Ok(Json(bucket(call)?.status()))
}

pub(super) fn sync(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<BucketStatus>, ServiceError> {
    bucket(call)?.request_round().map(Json)
}

pub(super) fn resume(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<BucketStatus>, ServiceError> {
    bucket(call)?.resume().map_err(|why| ServiceError::refused(format!("cannot resume: {why}")))?;
    sync(call)
}

fn bucket<'a>(
    call: &ServiceCall<'a, OperationServices>,
) -> Result<&'a BucketService, ServiceError> {
    call.services
        .health
        .bucket
        .as_deref()
        .ok_or_else(|| ServiceError::refused("this broker has no archive: start it with --archive"))
}
