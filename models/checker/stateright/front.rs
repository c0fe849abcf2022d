//! Stands between the browser and Stateright's Explorer, and corrects the icons beside each state.
//!
//! Stateright 0.31 marks the states before, at and after the counterexample that its search has found, and every other
//! state as safe. Here a state has a warning exactly if the property is false in it.

use super::explorer::Explorable;
use crate::explore::{Marks, Space};
use crate::scenario::Property;
use serde_json::Value;
use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::thread::sleep;
use std::time::Duration;
use tiny_http::{Header, Request, Response, Server};

/// How often the Explorer is called until it listens, and the pause between two calls.
const CALLS: u32 = 500;
const PAUSE: Duration = Duration::from_millis(10);

/// Passes requests on to the Explorer at `explorer`, until the server is unblocked.
pub(super) fn relay<M: Explorable>(server: &Server, model: &M, explorer: SocketAddr) {
    let own = server.server_addr().to_ip().map_or(0, |address| address.port());
    for request in server.incoming_requests() {
        if !is_own(&request, own) {
            let refusal = Response::from_string("This server answers only under its own address.");
            let _ = request.respond(refusal.with_status_code(403));
            continue;
        }
        let answer = ask(&request, explorer).map(|(head, body)| {
            let body = match request.url().strip_prefix("/.states") {
                Some(path) => corrected(model, path, &body).unwrap_or(body),
                None => body,
            };
            response(&head, body)
        });
        // The reader may have left.
        let _ = request.respond(answer.unwrap_or_else(|error| {
            Response::from_string(format!("The Explorer does not answer: {error}"))
                .with_status_code(502)
        }));
    }
}

/// Whether a request comes from this page. A page of another site can make a browser ask here.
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

/// The head and the body of the Explorer's answer.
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

/// The states that follow `path`, each with the truth about its properties. `None` if the answer has no states.
fn corrected<M: Explorable>(model: &M, path: &str, body: &[u8]) -> Option<Vec<u8>> {
    let mut views: Vec<Value> = serde_json::from_slice(body).ok()?;
    let path = path.trim_matches('/');
    // The first number is the place of the only initial state.
    let places: Vec<usize> =
        path.split('/').filter_map(|place| place.parse().ok()).skip(1).collect();
    let follow = |state: &<M as Space>::State, place: usize| {
        let action = Space::actions(model, state).into_iter().nth(place)?;
        Some(model.step(state, &action, &mut Marks::default()))
    };
    let before = places.iter().try_fold(model.initial(), |state, &place| follow(&state, place))?;
    for view in &mut views {
        let place = view["actionIndex"].as_u64()?;
        let (state, here) = match path {
            "" => (model.initial(), place.to_string()),
            _ => (follow(&before, place as usize)?, format!("{path}/{place}")),
        };
        let violated = model.violated(&state);
        for property in view["properties"].as_array_mut()? {
            let name = property[1].as_str()?.parse::<Property>();
            let is_false = name.is_ok_and(|property| violated.has(property));
            property[2] = if is_false { here.clone().into() } else { Value::Null };
        }
    }
    serde_json::to_vec(&views).ok()
}
