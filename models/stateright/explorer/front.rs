//! A proxy between the browser and Stateright's server. It refuses cross-site requests, and
//! corrects the responses.

use super::ExplorerError;
use super::ports::Reserved;
use ::stateright::Model;
use serde_json::Value;
use std::fmt::Debug;
use std::hash::Hash;
use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread::sleep;
use std::time::Duration;
use tiny_http::{Header, Request, Response, Server};

/// How often to retry connecting while Stateright's server starts, and the pause between tries.
const CALLS: u32 = 500;
const PAUSE: Duration = Duration::from_millis(10);

/// Changes to the responses of Stateright's server.
pub(super) trait Corrections {
    /// JavaScript that runs before Stateright's `app.js`, in the same file.
    fn script(&self) -> String {
        String::new()
    }

    /// Corrects the response to `/.status`.
    fn status(&self, status: &mut Value);

    /// Corrects the view of one state. `path` is the index of an initial state, then the index of each action. `None`
    /// if the path leads to no state.
    fn state(&self, path: &[usize], view: &mut Value) -> Option<()>;
}

/// Runs Stateright's server for `model` on a port of its own, and relays the requests of `listener` to it. Returns
/// only if it fails.
pub(super) fn serve<M>(
    model: M,
    listener: TcpListener,
    corrections: &dyn Corrections,
) -> ExplorerError
where
    M: Model + Send + Sync + 'static,
    M::State: Debug + Hash + Clone + PartialEq + Send + Sync,
    M::Action: Debug + Clone + PartialEq + Send + Sync,
{
    let (front, port) = match (Server::from_listener(listener, None), Reserved::on_loopback()) {
        (Ok(front), Ok(port)) => (front, port),
        (Err(error), _) => return ExplorerError::Stopped(error.to_string()),
        (_, Err(error)) => return error,
    };
    let ended = std::thread::scope(|scope| {
        let ended = scope.spawn(|| {
            let serve = || drop(model.checker().serve(port.address));
            let served = catch_unwind(AssertUnwindSafe(serve));
            front.unblock();
            served
        });
        relay(&front, port.address, corrections);
        ended.join().and_then(|served| served)
    });
    ExplorerError::Stopped(match ended {
        Ok(()) => "the server has ended".to_string(),
        Err(panic) => match (panic.downcast_ref::<&str>(), panic.downcast_ref::<String>()) {
            (Some(text), _) => text.to_string(),
            (_, Some(text)) => text.clone(),
            _ => "its cause is on standard error".to_string(),
        },
    })
}

/// Passes requests on to the Explorer at `explorer`, until the server is unblocked.
fn relay(server: &Server, explorer: SocketAddr, corrections: &dyn Corrections) {
    let own = server.server_addr().to_ip().map_or(0, |address| address.port());
    for request in server.incoming_requests() {
        if !is_own(&request, own) {
            let refusal = Response::from_string("This server answers only under its own address.");
            let _ = request.respond(refusal.with_status_code(403));
            continue;
        }
        let answer = ask(&request, explorer).map(|(head, body)| {
            response(&head, corrected(corrections, request.url(), &body).unwrap_or(body))
        });
        // Ignore errors: the browser may have closed the connection.
        let _ = request.respond(answer.unwrap_or_else(|error| {
            Response::from_string(format!("The Explorer does not answer: {error}"))
                .with_status_code(502)
        }));
    }
}

/// Whether `Host` and `Origin` name this server. Another site could otherwise make the browser send
/// requests here.
fn is_own(request: &Request, port: u16) -> bool {
    let value = |name: &'static str| {
        let header = request.headers().iter().find(|header| header.field.equiv(name));
        header.map(|header| header.value.to_string())
    };
    let own = ["127.0.0.1", "localhost"].map(|name| match port {
        80 => name.to_owned(),
        _ => format!("{name}:{port}"),
    });
    let is_ours = |host: &str| own.iter().any(|own| own == host);
    let from = value("Origin").is_none_or(|from| from.strip_prefix("http://").is_some_and(is_ours));
    from && value("Host").is_some_and(|host| is_ours(&host))
}

/// Forwards a request to Stateright's server, and returns the header and the body of the response.
fn ask(request: &Request, explorer: SocketAddr) -> io::Result<(String, Vec<u8>)> {
    let mut calls = 0;
    let mut stream = loop {
        match TcpStream::connect(explorer) {
            Err(_) if calls < CALLS => sleep(PAUSE),
            called => break called?,
        }
        calls += 1;
    };
    write!(stream, "{} {} HTTP/1.0\r\n\r\n", request.method(), request.url())?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer)?;
    let end = answer.windows(4).position(|four| four == b"\r\n\r\n");
    let end = end.ok_or_else(|| io::Error::other("its answer has no head"))?;
    Ok((String::from_utf8_lossy(&answer[..end]).into_owned(), answer.split_off(end + 4)))
}

fn response(head: &str, body: Vec<u8>) -> Response<io::Cursor<Vec<u8>>> {
    let status = head.split(' ').nth(1).and_then(|code| code.parse::<u16>().ok());
    let kind = head.lines().find(|line| line.to_lowercase().starts_with("content-type:"));
    let response = Response::from_data(body).with_status_code(status.unwrap_or(502));
    match kind.and_then(|line| line.parse::<Header>().ok()) {
        Some(kind) => response.with_header(kind),
        None => response,
    }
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
