//! `/metrics`, `/livez` and `/readyz` of a node.

use dynamo_http::{self as http, Request, Response};
use dynamo_udp::Probe;
use std::net::TcpListener;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The node counts as stuck if it finishes no event-loop iteration for this long.
const STUCK: Duration = Duration::from_secs(5);

/// Starts a thread that serves the monitoring endpoints until the process exits. `probe` is unset
/// while the node is still loading its data.
pub(super) fn serve(listener: TcpListener, probe: Arc<OnceLock<Probe>>) {
    let respond = move |request: &Request| respond(request, probe.get());
    std::thread::spawn(move || http::serve(&listener, 0, &AtomicBool::new(false), respond));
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
