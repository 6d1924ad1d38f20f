//! Takes text out of the hot tier: for deletions, for encryption, and to leave memory to metrics.

use super::batch::{HotLayout, MINUTE_MS, minute_of};
use super::recent_line::is_erased;
use crate::redis::eraser::LineEraser;
use crate::redis::key_names::MinuteKey;
use std::collections::BTreeMap;
use strobe_store::redis::client::{RedisCallError, RedisClient, RedisPipeline};
use strobe_wire::limits::TIME_AHEAD_MAX_MS;

/// Removes deleted lines, and the leaderboards of patterns of their minutes, whose text may come from them.
pub(super) fn erase(
    client: &mut RedisClient,
    layout: &HotLayout,
    eraser: &LineEraser,
    now_ms: i64,
) -> Result<(), RedisCallError> {
    for service in services(client, layout)? {
        erase_in_stream(client, &layout.keys.recent(&service), eraser)?;
    }

    let mut pipeline = RedisPipeline::default();
    for minute_ms in minutes(layout, now_ms) {
        if eraser.overlaps(minute_ms * 1_000_000, (minute_ms + MINUTE_MS) * 1_000_000 - 1) {
            pipeline.cmd("DEL", &layout.keys.minute(MinuteKey::Patterns, minute_ms));
        }
    }
    client.run::<u64>(&pipeline).map(drop)
}

/// Removes the streams, and with `kinds` those keys of every minute.
pub(super) fn remove_all(
    client: &mut RedisClient,
    layout: &HotLayout,
    kinds: &[MinuteKey],
    now_ms: i64,
) -> Result<(), RedisCallError> {
    let mut pipeline = RedisPipeline::default();
    for service in services(client, layout)? {
        pipeline.cmd("DEL", &layout.keys.recent(&service));
    }
    for minute_ms in minutes(layout, now_ms) {
        kinds
            .iter()
            .for_each(|&kind| _ = pipeline.cmd("DEL", &layout.keys.minute(kind, minute_ms)));
    }
    client.run::<u64>(&pipeline)?;

    // The list goes last, so that a repetition after a failure still finds the streams.
    let mut pipeline = RedisPipeline::default();
    pipeline.cmd("DEL", &layout.keys.services());
    client.run::<u64>(&pipeline).map(drop)
}

fn erase_in_stream(
    client: &mut RedisClient,
    key: &str,
    eraser: &LineEraser,
) -> Result<(), RedisCallError> {
    // Reading backwards comes to an end however fast others add to the stream.
    let mut before = "+".to_owned();
    loop {
        let mut read = RedisPipeline::default();
        read.cmd("XREVRANGE", key).arg(&before).arg("-").arg("COUNT").arg(PAGE_ENTRIES);
        let entries: Vec<(String, BTreeMap<String, Vec<u8>>)> =
            client.run(&read)?.pop().unwrap_or_default();
        let Some((last, _)) = entries.last() else { return Ok(()) };
        before = format!("({last}");

        let erased = entries.iter().filter(|(_, fields)| is_erased(eraser, fields));
        let ids: Vec<&str> = erased.map(|(id, _)| id.as_str()).collect();
        if !ids.is_empty() {
            let mut remove = RedisPipeline::default();
            remove.cmd("XDEL", key).arg(ids);
            client.run::<u64>(&remove)?;
        }
    }
}

fn services(client: &mut RedisClient, layout: &HotLayout) -> Result<Vec<String>, RedisCallError> {
    let mut pipeline = RedisPipeline::default();
    pipeline.cmd("ZRANGE", &layout.keys.services()).arg(0).arg(-1);
    Ok(client.run(&pipeline)?.pop().unwrap_or_default())
}

/// Returns the first millisecond of each minute that may have keys.
fn minutes(layout: &HotLayout, now_ms: i64) -> impl Iterator<Item = i64> + use<> {
    let first_ms = minute_of(now_ms - layout.counted_ms()) - 2 * MINUTE_MS;
    let all = (0..).map(move |count| first_ms + count * MINUTE_MS);
    all.take_while(move |&minute_ms| minute_ms <= now_ms + TIME_AHEAD_MAX_MS + MINUTE_MS)
}

const PAGE_ENTRIES: usize = 500;
