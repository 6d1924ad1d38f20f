//! How much of Redis's memory logs may take. They stop well before metrics would be refused.

use strobe_store::redis::client::{RedisCallError, RedisClient};

/// The memory of each primary that reports it.
#[derive(Debug, Default)]
pub(super) struct RedisMemory(Vec<NodeMemory>);

#[derive(Debug)]
struct NodeMemory {
    used_bytes: u64,
    /// Its `maxmemory`, or else the memory of its machine.
    limit_bytes: u64,
}

impl RedisMemory {
    pub(super) fn read(client: &mut RedisClient) -> Result<Self, RedisCallError> {
        Ok(Self(client.memory_reports()?.iter().filter_map(|info| parse_node(info)).collect()))
    }

    /// Returns how much the fullest node can take before it is at `percent` of its limit.
    pub(super) fn room_bytes(&self, percent: u64) -> u64 {
        let room =
            |node: &NodeMemory| (node.limit_bytes / 100 * percent).saturating_sub(node.used_bytes);
        self.0.iter().map(room).min().unwrap_or(u64::MAX)
    }

    pub(super) fn smallest_limit_bytes(&self) -> u64 {
        self.0.iter().map(|node| node.limit_bytes).min().unwrap_or(u64::MAX)
    }
}

fn parse_node(info: &str) -> Option<NodeMemory> {
    let number = |name: &str| {
        let text = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        text.trim().parse::<u64>().ok().filter(|&bytes| bytes > 0)
    };
    let limit_bytes = number("maxmemory").or_else(|| number("total_system_memory"))?;
    Some(NodeMemory { used_bytes: number("used_memory")?, limit_bytes })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fullest_node_decides() {
        let reports = [
            "used_memory_rss:9\r\nused_memory:600\r\ntotal_system_memory:9000\r\nmaxmemory:1000\r\n",
            "used_memory:1350\r\ntotal_system_memory:2000\r\nmaxmemory:0\r\n",
            "used_memory:5\r\n",
        ];
        let memory = RedisMemory(reports.into_iter().filter_map(parse_node).collect());
        assert_eq!([50, 70, 80].map(|percent| memory.room_bytes(percent)), [0, 50, 200]);
        assert_eq!(memory.smallest_limit_bytes(), 1000);
        assert_eq!(RedisMemory::default().room_bytes(70), u64::MAX);
    }
}
