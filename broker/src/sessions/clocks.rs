//! Records a host event while a host's clock is wrong, and ends it when the clock is right again.

use std::collections::BTreeMap;
use strobe_broker_base::storage::host_events::{HostEvent, HostEvents};
use strobe_wire::ids::HostId;

/// The hosts whose last frame showed a wrong clock, and by how many whole seconds it was ahead.
#[derive(Debug, Default)]
pub(super) struct WrongClocks(BTreeMap<HostId, i64>);

impl WrongClocks {
    pub(super) fn ahead_ns(&self, host: HostId) -> i64 {
        self.0.get(&host).map_or(0, |ahead_s| ahead_s.saturating_mul(1_000_000_000))
    }

    /// Notes how far a host's clock is ahead of the time at which its frame is stored; 0 if it is right.
    pub(super) fn note(&mut self, host: HostId, ahead_ns: i64, now_ms: i64, events: &HostEvents) {
        let ahead_s = ahead_ns.saturating_add(500_000_000).div_euclid(1_000_000_000);
        if ahead_s == 0 {
            if self.0.remove(&host).is_some() {
                log::info!("host {host}: its clock is correct again");
                events.end(host, EVENT);
            }
            return;
        }

        // This runs for every frame, so the event is only built when the offset has changed.
        if self.0.insert(host, ahead_s) != Some(ahead_s) {
            let text = format!(
                "its clock is {}: its samples are stored with this broker's time",
                format_offset(ahead_s)
            );
            events.tell(host, HostEvent { name: EVENT.to_owned(), at_ms: now_ms, text });
        }
    }
}

/// Formats a clock's offset for people, in at most two units.
fn format_offset(ahead_s: i64) -> String {
    let way = if ahead_s < 0 { "behind" } else { "ahead" };
    // The offset includes the network's delay, so it is rounded to the nearest minute.
    let size_s = ahead_s.unsigned_abs() + 30;
    let (days, hours, minutes) = (size_s / 86_400, size_s / 3600 % 24, size_s / 60 % 60);
    match (days, hours) {
        (0, 0) => format!("{minutes} min {way}"),
        (0, _) => format!("{hours} h {minutes} min {way}"),
        _ => format!("{days} days {hours} h {way}"),
    }
}

const EVENT: &str = "clock";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_clock_is_told_until_it_is_right() {
        let (mut clocks, events, host) = (WrongClocks::default(), HostEvents::default(), HostId(7));
        let mut note = |ahead_s: i64| {
            clocks.note(host, ahead_s * 1_000_000_000, 5, &events);
            events.all().remove(&host).unwrap_or_default().pop().map(|event| event.text)
        };
        for (ahead_s, wanted) in [
            (0, None),
            (-61, Some("its clock is 1 min behind")),
            (3 * 3600 - 1, Some("its clock is 3 h 0 min ahead")),
            (3 * 3600 + 120, Some("its clock is 3 h 2 min ahead")),
            (-(2 * 86_400 + 3600), Some("its clock is 2 days 1 h behind")),
            (0, None),
        ] {
            let told = note(ahead_s);
            let told = told.as_deref().and_then(|text| text.split(": ").next());
            assert_eq!(told, wanted);
        }
    }
}
