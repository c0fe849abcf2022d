//! A small HTTP server for a node's metrics, the page of `dynamo web` and the Explorer's front end.
//! Each connection gets its own thread and serves one request. Connections, sizes and time are
//! limited, so a slow or hostile client cannot stop a node.
//!
//! The usual small servers do not fit: `tiny_http` limits neither connections nor time, and another
//! writes to the terminal whenever a client disconnects.

#![warn(missing_docs)]

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{Builder, ScopedJoinHandle};
use std::time::{Duration, Instant};

const MAX_HEAD_BYTES: usize = 64 << 10;
const MAX_HEADERS: usize = 100;

/// The maximum number of open connections. Further ones are closed at once, so that they cannot use
/// up a node's file descriptors.
const MAX_CONNECTIONS: usize = 128;

/// The time limit for a client to send its request headers. The same limit applies to closing the
/// connection after the response.
const MAX_TIME: Duration = Duration::from_secs(10);

/// The timeout of each read and write on a connection. An idle connection can delay the server's
/// shutdown by this long.
const PATIENCE: Duration = Duration::from_secs(2);

/// A complete request.
pub struct Request {
    /// The HTTP method, such as `GET`. A `HEAD` request is passed on as `GET`.
    pub method: String,
    /// The path with its query.
    pub path: String,
    headers: Vec<(String, Vec<u8>)>,
    /// The body. Its length is within the limit that was passed to [`serve`].
    pub body: Vec<u8>,
}

/// The answer to a request.
pub struct Response {
    /// The status code.
    pub status: u16,
    /// The value of `Content-Type`. Without one the browser guesses.
    pub content_type: Option<String>,
    /// The body.
    pub body: Vec<u8>,
}

impl Response {
    /// Creates a response with UTF-8 text of the given media type.
    pub fn text(status: u16, media_type: &str, text: String) -> Response {
        let content_type = Some(format!("{media_type}; charset=utf-8"));
        Response { status, content_type, body: text.into() }
    }

    /// Creates a plain-text response.
    pub fn plain(status: u16, text: &str) -> Response {
        Response::text(status, "text/plain", text.into())
    }

    /// Creates an HTML response with status 200.
    pub fn html(text: String) -> Response {
        Response::text(200, "text/html", text)
    }
}

impl Request {
    /// The value of a header, if it is text.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.header_bytes(name).and_then(|value| str::from_utf8(value).ok())
    }

    fn header_bytes(&self, name: &str) -> Option<&[u8]> {
        let found = self.headers.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        found.map(|(_, value)| &value[..])
    }

    /// Returns a 403 response if the request may come from another web site. The `Host` header must
    /// name `127.0.0.1`, `[::1]` or `localhost`. If there is an `Origin` header, it must also name
    /// one of these, with the same port as `Host`.
    ///
    /// A page from another site can make a browser send requests to this server, even under that
    /// site's own host name (DNS rebinding). The server's own port is not checked,
    /// because with port forwarding (`ssh -L`) the browser uses a different port.
    pub fn refuse_other_sites(&self) -> Option<Response> {
        let local_port = |host: &str| {
            let names = ["127.0.0.1", "[::1]", "localhost"];
            let host = host.to_ascii_lowercase();
            match names.iter().find_map(|name| host.strip_prefix(name))? {
                "" => Some(80_u16),
                rest => rest.strip_prefix(':')?.parse().ok(),
            }
        };
        let port = self.header("Host").and_then(local_port);
        let origin = self.header_bytes("Origin").map(String::from_utf8_lossy);
        let is_allowed = port.is_some()
            && origin.is_none_or(|it| it.strip_prefix("http://").and_then(local_port) == port);
        (!is_allowed)
            .then(|| Response::plain(403, "This server answers only under its own address."))
    }
}

/// Serves requests with `respond`, and refuses bodies longer than `most` bytes. To stop the server,
/// set `is_over` and then open one more connection to wake it.
pub fn serve(
    listener: &TcpListener,
    most: usize,
    is_over: &AtomicBool,
    respond: impl Fn(&Request) -> Response + Sync,
) {
    let respond = &respond;
    std::thread::scope(|scope| {
        let mut threads: Vec<ScopedJoinHandle<'_, _>> = Vec::new();
        for stream in listener.incoming() {
            if is_over.load(Ordering::Relaxed) {
                break;
            }
            let Ok(stream) = stream else {
                // `accept` failed: the client has disconnected, or the process is out of file
                // descriptors. Pause briefly, then try again.
                std::thread::sleep(Duration::from_millis(10));
                continue;
            };
            threads.retain(|thread| !thread.is_finished());
            if threads.len() < MAX_CONNECTIONS {
                threads.extend(
                    Builder::new().spawn_scoped(scope, move || answer(stream, most, respond)),
                );
            }
        }
    });
}

fn answer(
    mut stream: TcpStream,
    most: usize,
    respond: &(impl Fn(&Request) -> Response + Sync),
) -> io::Result<()> {
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.set_write_timeout(Some(PATIENCE))?;
    let (response, has_body) = match read(&mut stream, most)? {
        // HEAD is answered like GET, without the body.
        Ok(request) if request.method == "HEAD" => {
            (respond(&Request { method: "GET".into(), ..request }), false)
        }
        Ok(request) => (respond(&request), true),
        Err(refusal) => (refusal, true),
    };
    let Response { status, content_type, body } = response;
    let kind = content_type.map(|kind| format!("Content-Type: {kind}\r\n")).unwrap_or_default();
    let head = format!(
        "HTTP/1.1 {status} {status}\r\n{kind}Content-Length: {}\r\nCache-Control: no-store\r\n\
         Content-Security-Policy: frame-ancestors 'none'\r\nConnection: close\r\n\r\n",
        body.len()
    );
    stream.write_all(head.as_bytes())?;
    if has_body {
        stream.write_all(&body)?;
    }
    stream.shutdown(Shutdown::Write)?;
    // Read the remaining input. Closing a socket with unread bytes resets the connection, and the
    // client could lose the response.
    let answered = Instant::now();
    while answered.elapsed() < MAX_TIME && stream.read(&mut [0; 16 << 10])? > 0 {}
    Ok(())
}

/// Reads a request, or says why it is refused.
fn read(stream: &mut TcpStream, most: usize) -> io::Result<Result<Request, Response>> {
    let refuse = |status, text| Ok(Err(Response::plain(status, text)));
    let (mut bytes, mut buffer, began) = (Vec::new(), [0; 16 << 10], Instant::now());
    let (mut request, start) = loop {
        match head(&bytes) {
            Ok(Some(found)) => break found,
            Ok(None) if bytes.len() < MAX_HEAD_BYTES => {}
            Ok(None) => return refuse(431, "The head of this request is too long."),
            Err(_) => return refuse(400, "This is no HTTP request."),
        }
        let count = stream.read(&mut buffer)?;
        if count == 0 || began.elapsed() > MAX_TIME {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        bytes.extend(&buffer[..count]);
    };
    if request.header("Transfer-Encoding").is_some() {
        return refuse(411, "A request must say how long it is.");
    }
    let length = match request.header("Content-Length").map(str::parse::<u64>) {
        None => 0,
        Some(Ok(length)) if length <= most as u64 => length,
        Some(Ok(_)) => return refuse(413, "This question is too long."),
        Some(Err(_)) => return refuse(400, "The length of this request is no number."),
    };
    if request.header("Expect").is_some() {
        stream.write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?;
    }
    request.body = bytes.split_off(start);
    request.body.truncate(length as usize);
    let rest = length - request.body.len() as u64;
    stream.take(rest).read_to_end(&mut request.body)?;
    if request.body.len() as u64 == length {
        Ok(Ok(request))
    } else {
        Err(io::ErrorKind::UnexpectedEof.into())
    }
}

/// Parses the request line and headers. Returns the request and the offset of its body, or `None`
/// if the headers are incomplete.
fn head(bytes: &[u8]) -> Result<Option<(Request, usize)>, httparse::Error> {
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut parsed = httparse::Request::new(&mut headers);
    let httparse::Status::Complete(start) = parsed.parse(bytes)? else { return Ok(None) };
    let owned = |header: &httparse::Header<'_>| (header.name.to_owned(), header.value.to_owned());
    let request = Request {
        method: parsed.method.unwrap_or_default().into(),
        path: parsed.path.unwrap_or_default().into(),
        headers: parsed.headers.iter().map(owned).collect(),
        body: Vec::new(),
    };
    Ok(Some((request, start)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends `bytes` to a test server and returns the raw response. The server answers with the
    /// length of the request's body.
    fn answer_to(bytes: &[u8]) -> String {
        let (listener, is_over) =
            (TcpListener::bind("127.0.0.1:0").unwrap(), AtomicBool::new(false));
        let address = listener.local_addr().unwrap();
        let count = |request: &Request| Response::plain(200, &request.body.len().to_string());
        std::thread::scope(|scope| {
            scope.spawn(|| serve(&listener, 1000, &is_over, count));
            let mut stream = TcpStream::connect(address).unwrap();
            stream.write_all(bytes).unwrap();
            let mut answer = String::new();
            stream.read_to_string(&mut answer).unwrap();
            is_over.store(true, Ordering::Relaxed);
            drop(TcpStream::connect(address));
            answer
        })
    }

    #[test]
    fn only_the_own_host_and_origin_are_allowed() {
        for (headers, is_allowed) in [
            ("Host: localhost:7300", true),
            ("Host: 127.0.0.1:7300\r\nOrigin: http://localhost:7300", true),
            ("Host: 127.0.0.1:7300\r\nOrigin: http://example.org", false),
            ("Host: example.org:7300", false),
            ("Host: localhost", true),
            ("Host: [::1]:8080", true),
            ("Host: localhost:8080\r\nOrigin: http://localhost:8080", true),
            ("Host: localhost:8080\r\nOrigin: http://localhost:7300", false),
            ("Host: localhost:7300\r\nOrigin: null", false),
            ("Host: localhost.example.org:7300", false),
            ("Accept: */*", false),
        ] {
            let text = format!("GET / HTTP/1.1\r\n{headers}\r\n\r\n");
            let (request, _) = head(text.as_bytes()).unwrap().unwrap();
            assert_eq!(request.refuse_other_sites().is_none(), is_allowed, "{headers}");
        }
    }

    #[test]
    fn head_is_answered_like_get_without_the_body() {
        assert_eq!(
            answer_to(b"HEAD / HTTP/1.1\r\n\r\n") + "0",
            answer_to(b"GET / HTTP/1.1\r\n\r\n")
        );
    }

    #[test]
    fn requests_are_answered_or_refused_and_none_costs_what_it_announces() {
        for (request, expected) in [
            (&b"POST /ask HTTP/1.1\r\nContent-Length: 5\r\n\r\nhello"[..], "200"),
            (b"GET / HTTP/1.1\r\nCookie: caf\xe9\r\n\r\n", "200"),
            (b"POST /ask HTTP/1.1\r\nContent-Length: 200000000000\r\n\r\nx", "413"),
            (b"POST /ask HTTP/1.1\r\nContent-Length: many\r\n\r\n", "400"),
            (b"hello\r\n\r\n", "400"),
        ] {
            let answer = answer_to(request);
            assert!(answer.starts_with(&format!("HTTP/1.1 {expected} ")), "{answer}");
        }
        assert!(
            answer_to(b"POST / HTTP/1.1\r\nContent-Length: 5\r\n\r\nhello").ends_with("\r\n\r\n5")
        );
    }
}
