//! Answers the queries of the offline page. This is [`dynamo_web::answer`] as a WebAssembly module,
//! which runs in a web worker.
//!
//! The module imports nothing. The worker calls `room` to allocate a buffer, writes the query there
//! as UTF-8, and calls `answer`. That call returns the address of the answer, which consists of a
//! 4-byte little-endian length and UTF-8 text.

use dynamo_models::search::Limits;
use dynamo_web::Work;
use dynamo_web::cluster::Clusters;
use std::sync::{LazyLock, Mutex};

/// The maximum number of states in one search. A WebAssembly module has at most 4 GiB of memory,
/// and a phone has less.
const MAX_STATES: u64 = 4_000_000;

static QUESTION: Mutex<Vec<u8>> = Mutex::new(Vec::new());
static ANSWER: Mutex<Vec<u8>> = Mutex::new(Vec::new());
static CLUSTERS: LazyLock<Clusters> = LazyLock::new(Clusters::default);

/// Allocates a buffer of this many bytes for a query, and returns its address.
#[unsafe(no_mangle)]
pub extern "C" fn room(length: usize) -> *mut u8 {
    let mut question = QUESTION.lock().expect("one thread");
    *question = vec![0; length];
    question.as_mut_ptr()
}

/// Answers the query that the caller has written to the buffer that [`room`] returned.
#[unsafe(no_mangle)]
pub extern "C" fn answer() -> *const u8 {
    let question = std::mem::take(&mut *QUESTION.lock().expect("one thread"));
    let limits = Limits { states: Some(MAX_STATES), ..Limits::default() };
    let text = dynamo_web::answer(
        &String::from_utf8_lossy(&question),
        &mut Work { limits, report: &mut |_| true, clusters: &CLUSTERS },
    );
    let length = u32::try_from(text.len()).expect("an answer is small").to_le_bytes();
    let mut answer = ANSWER.lock().expect("one thread");
    *answer = [&length, text.as_bytes()].concat();
    answer.as_ptr()
}
