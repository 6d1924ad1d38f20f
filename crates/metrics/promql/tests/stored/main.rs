//! Queries over a real store whose data was rolled up, or came from another store.

#![cfg(test)]

mod churn;
mod churn_lists;
mod churn_world;
mod estimates;
#[expect(dead_code, reason = "the store's own tests use the rest")]
#[path = "../../../../storage/store/src/test_fixtures.rs"]
mod fixtures;
mod handover;
mod outages;
mod pushdown;
mod relabelled;
mod result_cache;
mod rollups;
mod scopes;
mod standing;
mod standing_world;

use strobe_store::*;
use strobe_wire::schema::Labels;
