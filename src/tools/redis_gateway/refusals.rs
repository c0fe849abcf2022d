//! Builds the errors for unsupported Redis commands. Each error names the missing feature. Client
//! libraries often send commands that their user never wrote, so a syntax error would not help.

use crate::syntax::{is, usage};

const NO_EXPIRY: &str = "keys cannot expire here; turn off expiry in your client";
const NOT_ATOMIC: &str = "this store cannot read and write a key atomically; use GET and SET, or DYNAMO.GET and DYNAMO.SET";
pub(crate) const ONE_DATABASE: &str = "this store has only database 0";

/// Common Redis commands that the gateway does not support. Each entry has command names, separated
/// by spaces, and the reason that the error message gives for them.
const MISSING: [(&str, &str); 11] = [
    ("setex psetex getex expire pexpire expireat pexpireat", NO_EXPIRY),
    (
        "setnx msetnx getset getdel incr incrby incrbyfloat decr decrby append setrange setbit rename renamenx copy",
        NOT_ATOMIC,
    ),
    ("watch unwatch", "this store has no transactions"),
    ("mset", "this store cannot write several keys atomically; send one SET for each"),
    ("keys dbsize randomkey", "no node knows all keys; use SCAN"),
    ("flushdb flushall", "this store cannot delete all keys at once; use SCAN and DEL"),
    ("move swapdb", ONE_DATABASE),
    ("eval evalsha script fcall function", "this store runs no scripts"),
    ("publish subscribe psubscribe ssubscribe", "this store has no channels"),
    ("cluster sentinel readonly readwrite", "connect to the gateway as to a single Redis server"),
    (
        "hset hsetnx hmset hget hmget hgetall hdel hexists hincrby lpush rpush lpop rpop blpop brpop lrange llen \
         sadd srem smembers sismember scard zadd zrem zrange zscore zcard xadd xread",
        "this store has only strings, and no hashes, lists, sets or streams",
    ),
];

/// The error for a command that the gateway cannot run. `name` is in lower case.
pub(crate) fn refusal(name: &str, arguments: &[&[u8]]) -> String {
    let has = |words: &[&[u8]], names: &str| {
        names.split(' ').any(|name| words.iter().any(|word| is(word, name)))
    };
    match (name, arguments) {
        ("set", [_, _, options @ ..]) if has(options, "nx xx get ifeq ifne") => {
            let expiry =
                if has(options, "ex px exat pxat") { "keys cannot expire here, and " } else { "" };
            format!("ERR {expiry}{NOT_ATOMIC}")
        }
        ("set", [_, _, options @ ..]) if has(options, "ex px exat pxat") => {
            format!("ERR {NO_EXPIRY}")
        }
        ("client", [what, ..]) if has(&[what], "tracking caching") => {
            "ERR this store sends no invalidations; turn off client-side caching".into()
        }
        _ => match MISSING.iter().find(|(names, _)| has(&[name.as_bytes()], names)) {
            // Keep the words "unknown command". Client libraries look for them to decide whether to
            // fall back to another command.
            Some((_, cause)) => format!("ERR unknown command '{name}': {cause}"),
            None => usage(name),
        },
    }
}
