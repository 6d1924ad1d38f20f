//! Tracks which schemas a stream has carried.

use std::collections::HashSet;
use strobe_wire::ids::SchemaId;

/// Notes that a schema has been sent. Returns whether it is new. A broker keeps only the last 4,096
/// schemas, so the set is cleared well before that and schemas are sent again.
pub(super) fn mark_schema_sent(sent: &mut HashSet<SchemaId>, id: SchemaId) -> bool {
    if SCHEMAS_SENT_MAX <= sent.len() && !sent.contains(&id) {
        sent.clear();
    }
    sent.insert(id)
}

/// More than the largest host has in use, and less than half of a broker's, since the spool has a stream of its own.
const SCHEMAS_SENT_MAX: usize = 2000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_schema_is_told_again_before_the_broker_forgets_it() {
        let (mut sent, mut since) = (HashSet::new(), 0);
        for number in 1..10_000 {
            assert!(mark_schema_sent(&mut sent, SchemaId(number)));
            since = if sent.contains(&SchemaId(0)) { since + 1 } else { 0 };
            mark_schema_sent(&mut sent, SchemaId(0));
            assert!(
                sent.len() <= SCHEMAS_SENT_MAX && since <= SCHEMAS_SENT_MAX,
                "{number}: {since}"
            );
        }
    }
}
