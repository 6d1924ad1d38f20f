//! The data of one Redis server, and the commands that brokers send it. Any other command panics: either
//! the broker or this model is wrong.

use super::resp::RespReply;
use std::collections::BTreeMap;

/// All keys of one server.
#[derive(Clone, Default)]
pub(super) struct Keyspace {
    keys: BTreeMap<Vec<u8>, KeyEntry>,
    /// The newest epoch that has written under each fence. It is tracked apart from the fence's key, so
    /// that the check does not depend on what the script reads.
    pub(super) written: BTreeMap<Vec<u8>, u64>,
}

#[derive(Clone)]
struct KeyEntry {
    value: KeyValue,
    /// When the key expires, in wall-clock milliseconds.
    expires_ms: i64,
}

#[derive(Clone, PartialEq, Eq)]
enum KeyValue {
    Text(Vec<u8>),
    Hash(BTreeMap<Vec<u8>, Vec<u8>>),
    /// Members with their scores, which are whole numbers here.
    Sorted(BTreeMap<Vec<u8>, i64>),
    /// Entries by their ids.
    Stream(BTreeMap<(i64, u64), Vec<Vec<u8>>>),
}

impl Keyspace {
    /// Executes one command.
    pub(super) fn run(&mut self, now_ms: i64, args: &[&[u8]]) -> RespReply {
        // A key expires when it is next used.
        let key = args.get(1).copied().unwrap_or_default();
        if self.keys.get(key).is_some_and(|entry| entry.expires_ms <= now_ms) {
            self.keys.remove(key);
        }

        match (name(args), args.get(2..).unwrap_or_default()) {
            ("GET", []) => self.text(key),
            ("EXISTS", []) => RespReply::Number(self.keys.contains_key(key).into()),
            ("SET", [text, ex, seconds]) => {
                assert_eq!(*ex, b"EX", "every key has a time to live");
                let ends_ms = now_ms + 1_000 * number(seconds);
                self.keys.insert(
                    key.to_vec(),
                    KeyEntry { value: KeyValue::Text(text.to_vec()), expires_ms: ends_ms },
                );
                RespReply::Ok
            }
            ("DEL", []) => RespReply::Number(self.keys.remove(key).is_some().into()),
            ("EXPIRE", [seconds, operands @ ..]) => {
                self.expire(key, now_ms + 1_000 * number(seconds), operands)
            }
            ("HSET", pairs) => {
                let hash = self.hash(key);
                for pair in pairs.chunks_exact(2) {
                    hash.insert(pair[0].to_vec(), pair[1].to_vec());
                }
                RespReply::Number(0)
            }
            ("HDEL", fields) => {
                let hash = self.hash(key);
                fields.iter().for_each(|field| drop(hash.remove(*field)));
                self.remove_if_empty(key)
            }
            ("HGET", [field]) => self.field(key, field),
            ("HMGET", fields) => {
                RespReply::List(fields.iter().map(|field| self.field(key, field)).collect())
            }
            ("HGETALL", []) => match self.keys.get(key).map(|entry| &entry.value) {
                Some(KeyValue::Hash(hash)) => {
                    let both = hash.iter().flat_map(|(field, value)| [field, value]);
                    RespReply::List(both.map(RespReply::text).collect())
                }
                None => RespReply::List(Vec::new()),
                Some(_) => unsupported(),
            },
            ("XADD", operands) => self.append(key, now_ms, operands),
            ("XRANGE", [from, to, _, count]) => self.range(key, from, to, number(count)),
            (_, operands) => self.sorted(args, key, operands),
        }
    }

    /// Whether a stream has an entry with this value.
    pub(super) fn has(&self, key: &[u8], record: &[u8]) -> bool {
        let Some(KeyValue::Stream(entries)) = self.keys.get(key).map(|entry| &entry.value) else {
            return false;
        };
        entries.values().rev().any(|fields| fields.get(1).is_some_and(|value| value == record))
    }

    /// Whether a raw block of a host covers a time.
    pub(super) fn covers(&self, host: &str, ms: i64) -> bool {
        let fields = self.keys.iter().filter_map(|(key, entry)| match &entry.value {
            KeyValue::Hash(hash) => {
                let key = text(key);
                (key.contains(":metrics:") && key.contains(host)).then_some(hash.keys())
            }
            _ => None,
        });

        // A block's field begins with its first and last time: `first:last:…`.
        fields.flatten().any(|field| {
            let mut times = text(field).split(':').map(|part| number(part.as_bytes()));
            let (first, last) = (times.next(), times.next());
            first.zip(last).is_some_and(|(first, last)| first <= ms && ms <= last)
        })
    }

    fn text(&self, key: &[u8]) -> RespReply {
        match self.keys.get(key).map(|entry| &entry.value) {
            Some(KeyValue::Text(text)) => RespReply::text(text),
            None => RespReply::Nil,
            Some(_) => unsupported(),
        }
    }

    fn expire(&mut self, key: &[u8], ends_ms: i64, operands: &[&[u8]]) -> RespReply {
        let Some(entry) = self.keys.get_mut(key) else { return RespReply::Number(0) };

        // A key without an expiry has `i64::MAX`. So, as in Redis, `GT` never gives it one.
        let wanted = match operands {
            [] => true,
            [b"NX"] => entry.expires_ms == i64::MAX,
            [b"GT"] => entry.expires_ms < ends_ms,
            _ => unsupported(),
        };

        if wanted {
            entry.expires_ms = ends_ms;
        }
        RespReply::Number(wanted.into())
    }

    fn field(&self, key: &[u8], field: &[u8]) -> RespReply {
        match self.keys.get(key).map(|entry| &entry.value) {
            Some(KeyValue::Hash(hash)) => hash.get(field).map_or(RespReply::Nil, RespReply::text),
            None => RespReply::Nil,
            Some(_) => unsupported(),
        }
    }

    fn hash(&mut self, key: &[u8]) -> &mut BTreeMap<Vec<u8>, Vec<u8>> {
        let KeyValue::Hash(hash) = self.value(key, || KeyValue::Hash(BTreeMap::new())) else {
            unsupported()
        };
        hash
    }

    fn value(&mut self, key: &[u8], new: fn() -> KeyValue) -> &mut KeyValue {
        let new = || KeyEntry { value: new(), expires_ms: i64::MAX };
        &mut self.keys.entry(key.to_vec()).or_insert_with(new).value
    }

    /// Removes an empty hash or sorted set, as Redis does.
    fn remove_if_empty(&mut self, key: &[u8]) -> RespReply {
        let empty = self.keys.get(key).is_some_and(|entry| match &entry.value {
            KeyValue::Hash(hash) => hash.is_empty(),
            KeyValue::Sorted(members) => members.is_empty(),
            KeyValue::Text(_) | KeyValue::Stream(_) => false,
        });
        if empty {
            self.keys.remove(key);
        }
        RespReply::Number(0)
    }

    /// Executes a command on a sorted set.
    fn sorted(&mut self, args: &[&[u8]], key: &[u8], operands: &[&[u8]]) -> RespReply {
        let KeyValue::Sorted(members) = self.value(key, || KeyValue::Sorted(BTreeMap::new()))
        else {
            unsupported()
        };
        let mut listed: Vec<(i64, &[u8])> =
            members.iter().map(|(member, score)| (*score, member.as_slice())).collect();
        listed.sort_unstable();

        let reply = match (name(args), operands) {
            ("ZADD", [options @ .., score, member]) => {
                // Any option is taken to be `GT`: the score only rises.
                let held = members.entry(member.to_vec()).or_insert(i64::MIN);
                *held = if options.is_empty() { number(score) } else { number(score).max(*held) };
                RespReply::Number(1)
            }
            ("ZRANGE", [_, last, _, with @ ..]) => {
                // Only the form `0 last REV [WITHSCORES]` is modelled.
                let count = usize::try_from(number(last) + 1).expect("from the first on");
                let with = !with.is_empty();
                let one = |(score, member): (i64, &[u8])| {
                    let score = with.then(|| RespReply::text(score.to_string()));
                    std::iter::once(RespReply::text(member)).chain(score)
                };
                RespReply::List(listed.into_iter().rev().take(count).flat_map(one).collect())
            }
            ("ZRANGEBYSCORE", [from, to, _, _, count]) => {
                let count = usize::try_from(number(count)).expect("a count");
                let (from, to) = (bound(from, 1), bound(to, -1));
                let within = listed.into_iter().filter(|(score, _)| from <= *score && *score <= to);
                RespReply::List(
                    within.take(count).map(|(_, member)| RespReply::text(member)).collect(),
                )
            }
            ("ZREMRANGEBYSCORE", [from, to]) => {
                let (from, to) = (bound(from, 1), bound(to, -1));
                members.retain(|_, score| *score < from || to < *score);
                RespReply::Number(0)
            }
            (name, _) => panic!("no broker sends {name}"),
        };

        // Even a read has created the set above.
        self.remove_if_empty(key);
        reply
    }

    /// Executes `XADD key MAXLEN|MINID ~ limit * field value…`. Whatever Redis may trim is trimmed at once.
    fn append(&mut self, key: &[u8], now_ms: i64, operands: &[&[u8]]) -> RespReply {
        let [trim, _, limit, _, fields @ ..] = operands else { unsupported() };
        let KeyValue::Stream(entries) = self.value(key, || KeyValue::Stream(BTreeMap::new()))
        else {
            unsupported()
        };

        // Ids rise even if the clock stands still or goes back.
        let id = match entries.last_key_value() {
            Some((&(ms, sequence), _)) if now_ms <= ms => (ms, sequence + 1),
            _ => (now_ms, 0),
        };
        entries.insert(id, fields.iter().map(|field| field.to_vec()).collect());

        match *trim {
            b"MAXLEN" => {
                let limit = usize::try_from(number(limit)).expect("a length");
                while limit < entries.len() {
                    entries.pop_first();
                }
            }
            _ => *entries = entries.split_off(&(number(limit), 0)),
        }
        RespReply::text(format!("{}-{}", id.0, id.1))
    }

    fn range(&self, key: &[u8], from: &[u8], to: &[u8], count: i64) -> RespReply {
        assert_eq!(to, b"+", "up to the newest");
        let Some(entry) = self.keys.get(key) else { return RespReply::List(Vec::new()) };
        let KeyValue::Stream(entries) = &entry.value else { unsupported() };
        let from = match from {
            b"-" => (i64::MIN, 0),
            [b'(', id @ ..] => {
                // `(` excludes the id itself.
                let (ms, sequence) = text(id).split_once('-').expect("an id");
                (
                    number(ms.as_bytes()),
                    u64::try_from(number(sequence.as_bytes())).expect("one") + 1,
                )
            }
            _ => unsupported(),
        };

        let one = |(id, fields): (&(i64, u64), &Vec<Vec<u8>>)| {
            let fields = fields.iter().map(RespReply::text).collect();
            RespReply::List(vec![
                RespReply::text(format!("{}-{}", id.0, id.1)),
                RespReply::List(fields),
            ])
        };
        let count = usize::try_from(count).expect("a count");
        RespReply::List(entries.range(from..).take(count).map(one).collect())
    }
}

/// The name of a command.
pub(super) fn name<'a>(args: &[&'a [u8]]) -> &'a str {
    args.first().map_or("", |name| text(name))
}

/// Whether a server that is out of memory refuses the command.
pub(super) fn wants_memory(name: &str) -> bool {
    matches!(name, "SET" | "HSET" | "ZADD" | "XADD")
}

/// Whether the command changes data.
pub(super) fn writes(name: &str) -> bool {
    wants_memory(name) || matches!(name, "DEL" | "HDEL" | "EXPIRE" | "ZREMRANGEBYSCORE")
}

/// Parses `-inf`, `(17` or `17` as an inclusive bound. An exclusive one is moved inwards by `inner`.
fn bound(bytes: &[u8], inner: i64) -> i64 {
    match bytes {
        b"-inf" => i64::MIN,
        b"+inf" => i64::MAX,
        [b'(', rest @ ..] => number(rest) + inner,
        all => number(all),
    }
}

pub(super) fn number(bytes: &[u8]) -> i64 {
    text(bytes).parse().expect("a whole number")
}

pub(super) fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).expect("text")
}

fn unsupported() -> ! {
    panic!("WRONGTYPE, or a command in a form that no broker sends")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As `redis-cli` says it.
    #[test]
    fn commands_do_what_they_do_in_redis() {
        let mut keys = Keyspace::default();
        let mut run = |now_ms, text: &str| {
            let args: Vec<&[u8]> = text.split(' ').map(str::as_bytes).collect();
            let mut out = Vec::new();
            keys.run(now_ms, &args).encode(&mut out);
            String::from_utf8(out).expect("text").replace("\r\n", " ").trim_end().to_owned()
        };
        assert_eq!(run(0, "GET a"), "$-1");
        assert_eq!(run(0, "SET a b EX 2"), "+OK");
        assert_eq!((run(1_999, "GET a"), run(2_000, "GET a")), ("$1 b".into(), "$-1".into()));
        run(0, "HSET h x 1 y 2");
        assert_eq!(run(0, "HMGET h y z"), "*2 $1 2 $-1");
        assert_eq!(run(0, "HGETALL h"), "*4 $1 x $1 1 $1 y $1 2");
        assert_eq!(run(0, "EXPIRE h 5 GT"), ":0", "for ever is longer than anything");
        assert_eq!((run(0, "EXPIRE h 5 NX"), run(0, "EXPIRE h 9 NX")), (":1".into(), ":0".into()));
        assert_eq!((run(0, "EXPIRE h 6 GT"), run(0, "EXPIRE h 5 GT")), (":1".into(), ":0".into()));
        for member in ["ZADD z 3 c", "ZADD z 1 a", "ZADD z 2 b", "ZADD z GT 1 b"] {
            run(0, member);
        }
        assert_eq!(run(0, "ZRANGE z 0 1 REV WITHSCORES"), "*4 $1 c $1 3 $1 b $1 2");
        assert_eq!(run(0, "ZRANGEBYSCORE z (1 +inf LIMIT 0 5"), "*2 $1 b $1 c");
        run(0, "ZREMRANGEBYSCORE z -inf (3");
        assert_eq!(run(0, "ZRANGE z 0 9 REV"), "*1 $1 c");
        for row in ["a", "b", "c"] {
            run(7, &format!("XADD s MAXLEN ~ 2 * r {row}"));
        }
        assert_eq!(run(0, "XRANGE s - + COUNT 1"), "*1 *2 $3 7-1 *2 $1 r $1 b");
        assert_eq!(run(0, "XRANGE s (7-1 + COUNT 9"), "*1 *2 $3 7-2 *2 $1 r $1 c");
        run(9, "XADD s MINID ~ 8 * r d");
        assert_eq!(run(0, "XRANGE s - + COUNT 9"), "*1 *2 $3 9-0 *2 $1 r $1 d");
    }
}
