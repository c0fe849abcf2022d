//! Tests of frames, datagrams, and the transfer of large frames.

mod changing_links;
mod codec;
mod transfers;
