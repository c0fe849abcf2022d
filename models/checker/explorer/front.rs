//! A proxy between the browser and Stateright's server. It refuses cross-site requests, and
//! corrects the responses.

use super::ExplorerError;
use super::ports::Reserved;
use ::stateright::Model;
use dynamo_http::{Request, Response};
use serde_json::Value;
use std::fmt::Debug;
use std::hash::Hash;
use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

/// The number of times to retry connecting while Stateright's server starts. `PAUSE` is the time
/// between two tries.
const CALLS: u32 = 500;
const PAUSE: Duration = Duration::from_millis(10);

/// The size limit for a request's body. The Explorer's page sends no bodies, and the proxy does not
/// forward them.
const MAX_BODY_BYTES: usize = 64 << 10;

/// Corrects the responses of Stateright's Explorer before the proxy sends them to the browser.
pub(crate) trait Corrections: Sync {
    /// JavaScript that runs before Stateright's `app.js`, in the same file.
    fn script(&self) -> String {
        String::new()
    }

    /// An id of the check that this server shows. The page sends it as the query of each request.
    fn identity(&self) -> Option<&str> {
        None
    }

    /// Returns the JSON response for a `url` that the proxy answers itself, because Stateright's
    /// server does not know it. Returns `None` for any other URL.
    fn answer(&self, _url: &str) -> Option<Value> {
        None
    }

    /// Corrects the response to `/.status`.
    fn status(&self, status: &mut Value);

    /// Corrects Stateright's JSON description of one state. `path` identifies the state: the index
    /// of an initial state, then the index of each action taken. Returns `None` if the path leads
    /// to no state.
    fn state(&self, path: &[usize], view: &mut Value) -> Option<()>;
}

/// Starts Stateright's server for `model` on a private port, and forwards the requests from
/// `listener` to that server. Returns only on failure.
pub(crate) fn serve<M>(
    model: M,
    listener: TcpListener,
    corrections: &dyn Corrections,
) -> ExplorerError
where
    M: Model + Send + Sync + 'static,
    M::State: Debug + Hash + Clone + PartialEq + Send + Sync,
    M::Action: Debug + Clone + PartialEq + Send + Sync,
{
    let (front, port) = match (listener.local_addr(), Reserved::on_loopback()) {
        (Ok(front), Ok(port)) => (front, port),
        (Err(error), _) => return ExplorerError::Stopped(error.to_string()),
        (_, Err(error)) => return error,
    };
    let is_over = AtomicBool::new(false);
    let ended = std::thread::scope(|scope| {
        let ended = scope.spawn(|| {
            let serve = || drop(model.checker().serve(port.address));
            let served = catch_unwind(AssertUnwindSafe(serve));
            is_over.store(true, Ordering::Relaxed);
            // Connect to the proxy to wake it up: it checks `is_over` only when a connection
            // arrives.
            drop(TcpStream::connect(front));
            served
        });
        dynamo_http::serve(&listener, MAX_BODY_BYTES, &is_over, |request| {
            let refusal = request.refuse_other_sites();
            refusal.unwrap_or_else(|| relay(request, port.address, corrections))
        });
        ended.join().and_then(|served| served)
    });
    ExplorerError::Stopped(match ended {
        Ok(()) => "the server has stopped".to_string(),
        Err(panic) => match (panic.downcast_ref::<&str>(), panic.downcast_ref::<String>()) {
            (Some(text), _) => text.to_string(),
            (_, Some(text)) => text.clone(),
            _ => "its cause is on standard error".to_string(),
        },
    })
}

/// Passes a request on to Stateright's server at `explorer`, and corrects the answer.
fn relay(request: &Request, explorer: SocketAddr, corrections: &dyn Corrections) -> Response {
    let (path, named) = request.path.split_once('?').unwrap_or((&request.path, ""));
    // Refuse only requests for data, whose paths begin with `/.`. Any link gets the page itself.
    let is_foreign = !named.is_empty() && corrections.identity().is_some_and(|own| own != named);
    if is_foreign && path.starts_with("/.") {
        return Response::plain(409, "This request is about another scenario than the server's.");
    }
    if let Some(answer) = corrections.answer(path) {
        return Response {
            status: 200,
            content_type: Some("application/json".into()),
            body: answer.to_string().into(),
        };
    }
    match ask(&request.method, path, explorer) {
        Ok(response) => match corrected(corrections, path, &response.body) {
            Some(body) => Response { body, ..response },
            None => response,
        },
        Err(error) => Response::plain(502, &format!("The Explorer does not answer: {error}")),
    }
}

/// Forwards a request to Stateright's server, and returns its response.
fn ask(method: &str, path: &str, explorer: SocketAddr) -> io::Result<Response> {
    let mut calls = 0;
    let mut stream = loop {
        match TcpStream::connect(explorer) {
            Err(_) if calls < CALLS => sleep(PAUSE),
            called => break called?,
        }
        calls += 1;
    };
    write!(stream, "{method} {path} HTTP/1.0\r\n\r\n")?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer)?;
    let mut headers = [httparse::EMPTY_HEADER; 16];
    let mut head = httparse::Response::new(&mut headers);
    let Ok(httparse::Status::Complete(length)) = head.parse(&answer) else {
        return Err(io::Error::other("its answer has no head"));
    };
    let kind = head.headers.iter().find(|header| header.name.eq_ignore_ascii_case("Content-Type"));
    let content_type = kind.map(|header| String::from_utf8_lossy(header.value).into_owned());
    Ok(Response { status: head.code.unwrap_or(502), content_type, body: answer[length..].into() })
}

/// The corrected response body for `url`; `None` if it needs no change.
fn corrected(corrections: &dyn Corrections, url: &str, body: &[u8]) -> Option<Vec<u8>> {
    if url == "/app.js" {
        return Some([corrections.script().as_bytes(), body].concat());
    }
    let mut answer: Value = serde_json::from_slice(body).ok()?;
    if url == "/.status" {
        corrections.status(&mut answer);
    } else {
        let indexes = url.strip_prefix("/.states")?.split('/');
        let before: Vec<usize> = indexes.filter_map(|index| index.parse().ok()).collect();
        for view in answer.as_array_mut()? {
            let last = view["actionIndex"].as_u64()? as usize;
            corrections.state(&[&before[..], &[last]].concat(), view)?;
        }
    }
    serde_json::to_vec(&answer).ok()
}
