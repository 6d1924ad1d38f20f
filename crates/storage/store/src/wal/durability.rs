//! What has to be true of a row before it is acknowledged.

use std::str::FromStr;

/// When a row is acknowledged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Durability {
    /// When it is in the log on this disk.
    #[default]
    Wal,
    /// When Redis has confirmed it as well.
    WalRedis,
}

impl Durability {
    /// Returns whether rows of this class must be copied to Redis.
    #[must_use]
    pub fn is_copied(self) -> bool {
        self == Self::WalRedis
    }
}

impl FromStr for Durability {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "wal" => Ok(Self::Wal),
            "wal+redis" => Ok(Self::WalRedis),
            _ => Err("expected wal or wal+redis".to_owned()),
        }
    }
}
