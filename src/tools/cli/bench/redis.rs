//! Requests to Redis.

use super::stores::{Protocol, Request};
use anyhow::{Result, anyhow, bail};
use redis_protocol::resp2::decode::decode;
use redis_protocol::resp2::types::OwnedFrame;

#[derive(Clone)]
pub(crate) struct Redis {
    replicas: u8,
    /// The number of replies that Redis has yet to send for the current request.
    awaited: u8,
}

impl Redis {
    /// Creates a Redis client whose writes each wait for `replicas` replicas.
    pub(crate) fn new(replicas: u8) -> Redis {
        Redis { replicas, awaited: 0 }
    }
}

impl Protocol for Redis {
    fn request(&mut self, key: &str, request: Request<'_>) -> Result<Vec<u8>> {
        self.awaited = 1;
        let value = match request {
            Request::Get => return Ok(format!("GET {key}\r\n").into()),
            Request::Put(value) => value,
            Request::Scan(_) => bail!("Redis keeps no order of keys"),
        };
        let head = format!("*3\r\n$3\r\nSET\r\n${}\r\n{key}\r\n${}\r\n", key.len(), value.len());
        let mut bytes = [head.as_bytes(), value, b"\r\n"].concat();
        if self.replicas > 0 {
            self.awaited = 2;
            bytes.extend_from_slice(format!("WAIT {} 0\r\n", self.replicas).as_bytes());
        }
        Ok(bytes)
    }

    fn hear(&mut self, input: &mut Vec<u8>, _: &mut Vec<u8>) -> Result<bool> {
        while self.awaited > 0
            && let Some((frame, length)) =
                decode(input).map_err(|_| anyhow!("this is not a Redis server"))?
        {
            if let OwnedFrame::Error(why) = frame {
                bail!(why);
            }
            input.drain(..length);
            self.awaited -= 1;
        }
        Ok(self.awaited == 0)
    }
}
