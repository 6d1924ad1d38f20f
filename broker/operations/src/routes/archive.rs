//! `strobe archive status`, `sync` and `resume`.

use crate::OperationServices;
use strobe_broker_base::http::body::Json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::storage::bucket::{BucketService, BucketStatus};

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
