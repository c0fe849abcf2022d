//! `/metrics`, `/livez` and `/readyz` of a node.

use dynamo_http::{self as http, Request, Response};
use dynamo_udp::Probe;
use std::net::{SocketAddr, TcpListener};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The node counts as stuck if it finishes no event-loop iteration for this long.
const STUCK: Duration = Duration::from_secs(5);

/// Starts a thread that serves the monitoring endpoints until the process exits. `probe` is unset
/// while the node is still loading its data.
pub(super) fn serve(listener: TcpListener, probe: Arc<OnceLock<Probe>>) {
    // Check the `Host` header only if the listener is on loopback. On any other address, scrapers
    // on other machines may use host names that the node does not know.
    let is_local = listener.local_addr().is_ok_and(|address| address.ip().is_loopback());
    let respond = move |request: &Request| {
        let refusal =
            if is_local && names_a_site(request) { request.refuse_other_sites() } else { None };
        refusal.unwrap_or_else(|| respond(request, probe.get()))
    };
    std::thread::spawn(move || http::serve(&listener, 0, &AtomicBool::new(false), respond));
}

/// Whether the request has a name in its `Host` header. A web page can reach this server only under
/// a name of its own site (DNS rebinding), and not under an address such as `127.0.0.2`.
fn names_a_site(request: &Request) -> bool {
    let is_address = |host: &str| {
        host.parse::<SocketAddr>().is_ok() || format!("{host}:80").parse::<SocketAddr>().is_ok()
    };
    request.header("Host").is_some_and(|host| !is_address(host))
}

fn respond(request: &Request, probe: Option<&Probe>) -> Response {
    let path = request.path.split('?').next().unwrap_or_default();
    if request.method != "GET" || !["/metrics", "/livez", "/readyz"].contains(&path) {
        return Response::plain(404, "GET /metrics, /livez or /readyz\n");
    }
    let Some(probe) = probe else {
        return Response::plain(if path == "/livez" { 200 } else { 503 }, "starting\n");
    };
    let Some(metrics) = probe.metrics(STUCK) else { return Response::plain(503, "stuck\n") };
    match (path, metrics.unready) {
        ("/metrics", _) => Response::text(200, "text/plain; version=0.0.4", metrics.text()),
        ("/readyz", Some(why)) => Response::plain(503, &format!("{why}\n")),
        _ => Response::plain(200, "ok\n"),
    }
}
