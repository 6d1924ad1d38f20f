//! Which broker should hold a copy. The racks form a ring, and a rack's n-th broker prefers the n-th one after that rack.

use strobe_cluster::kinds::copies::BrokerCopies;

/// Returns all other brokers, the best first. A broker without a rack is alone in one.
pub(super) fn rank(brokers: &[BrokerCopies], own: &BrokerCopies) -> Vec<u64> {
    let mut ring: Vec<_> = brokers.iter().map(|it| (&it.rack, it.origin)).collect();
    let is_near = |it: &(&String, u64)| !own.rack.is_empty() && *it.0 == own.rack;
    let place_in_rack = ring.iter().filter(|it| is_near(it) && it.1 < own.origin).count();

    ring.retain(|it| it.1 != own.origin);
    ring.sort_unstable_by_key(|it| (*it < (&own.rack, own.origin), *it));
    let (near, mut far): (Vec<_>, Vec<_>) = ring.into_iter().partition(is_near);
    let skipped = place_in_rack % far.len().max(1);
    far.rotate_left(skipped);
    far.into_iter().chain(near).map(|it| it.1).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partners(racks: &[&str]) -> Vec<u64> {
        let broker = |(rack, origin): (&&str, u64)| BrokerCopies {
            origin,
            rack: (*rack).into(),
            ..BrokerCopies::default()
        };
        let all: Vec<_> = racks.iter().zip(1..).map(broker).collect();
        all.iter().map(|own| rank(&all, own)[0]).collect()
    }

    #[test]
    fn copies_leave_their_rack_and_are_spread_evenly() {
        assert_eq!(partners(&["", "", ""]), [2, 3, 1]);
        assert_eq!(partners(&["a", "a", "a"]), [2, 3, 1]);
        assert_eq!(partners(&["a", "a", "b"]), [3, 3, 1]);
        assert_eq!(partners(&["a", "a", "b", "b"]), [3, 4, 1, 2]);
        assert_eq!(partners(&["a", "b", "c", "a", "b", "c"]), [2, 3, 1, 5, 6, 4]);
    }
}
