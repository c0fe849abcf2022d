//! `dynamo web`: serves the page of `dynamo-web` to this machine, and answers its queries.

use super::check::question;
use super::{INTERRUPTED, interruptible, say};
use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use dynamo_http::{self as http, Request, Response};
use dynamo_models::search::{Limits, Progress};
use dynamo_testbed::playground;
use dynamo_web::Work;
use dynamo_web::cluster::{Clusters, Plan};
use dynamo_web::page::{Engine, page};
use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::atomic::Ordering;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The maximum size of a query from the web page, in bytes. It is large because a query may contain
/// a trace file.
const MAX_QUESTION: usize = 16 << 20;
const MAX_PAGES: usize = 100;

/// Explore guarantees, counterexamples and a live cluster in a web browser.
///
/// The page shows what a cluster guarantees while you change its settings, plays the counterexample
/// of each broken guarantee, and explores what can still go wrong. Only this machine can reach it.
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 stopped by Ctrl-C, 64 bad usage, or the port is taken.

Examples:
  dynamo web
  dynamo web --port 8080 --no-browser
  dynamo web --output dynamo.html")]
pub(crate) struct WebArgs {
    /// The port on which the page is served. 0 picks a free port
    #[arg(long, default_value_t = 7300)]
    port: u16,
    /// Print the address, but do not open a browser
    #[arg(long)]
    no_browser: bool,
    /// Time limit for each round of a search, such as 30s or 5m
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = question::duration)]
    timeout: Duration,
    /// Write the page to this file instead of serving it. The file works without a server or a
    /// network. Needs a build with `--features page`. Without that feature, run the command in a
    /// clone of the repository: it then compiles the page's engine, which takes a few minutes
    #[arg(long, value_name = "FILE", conflicts_with_all = ["port", "no_browser", "timeout"])]
    output: Option<PathBuf>,
}

pub(crate) fn run(args: WebArgs) -> anyhow::Result<ExitCode> {
    if let Some(file) = &args.output {
        return write(file);
    }
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, args.port));
    let listener = TcpListener::bind(address).map_err(|error| {
        anyhow!("cannot listen on {address}: {error}; choose another one: --port 0")
    })?;
    let address = listener.local_addr()?;
    crate::signals::on_stop(move || {
        INTERRUPTED.store(true, Ordering::Relaxed);
        // Connect to the server once, so that it returns from `accept` and sees that it must stop.
        drop(TcpStream::connect(address));
    })?;
    say(format_args!("http://{address}/ shows the page. Ctrl-C stops the server.\n"))?;
    if !args.no_browser {
        open(&format!("http://{address}/"));
    }
    let real =
        |plan: &Plan| playground::start(plan, &INTERRUPTED).map_err(|error| format!("{error:#}"));
    let clusters = Clusters::with_real(Box::new(real));
    let site = Site {
        page: page(Engine::Server),
        timeout: args.timeout,
        clusters,
        turns: Mutex::default(),
    };
    http::serve(&listener, MAX_QUESTION, &INTERRUPTED, |request| site.respond(request));
    // Stop the clusters that the web page has started. For clusters of real node processes, this
    // also deletes their data.
    site.clusters.end();
    ensure!(INTERRUPTED.load(Ordering::Relaxed), "the server cannot take requests any more");
    Ok(ExitCode::SUCCESS)
}

/// The WebAssembly module that answers the web page's queries. It is empty without the feature
/// `page`.
const ENGINE: &[u8] = include_bytes!(env!("DYNAMO_ENGINE"));

/// Writes the web page to `file` with the WebAssembly engine embedded, so that it needs no server.
fn write(file: &Path) -> anyhow::Result<ExitCode> {
    let module = match ENGINE {
        [] => built()?,
        module => module.into(),
    };
    super::write(file, page(Engine::Module(&module)))?;
    say(format_args!("Open {} in a browser.\n", file.display()))?;
    Ok(ExitCode::SUCCESS)
}

fn built() -> anyhow::Result<Vec<u8>> {
    ensure!(
        Path::new("src/tools/web/wasm/Cargo.toml").exists(),
        "this program was installed without `--features page`: install it with that, or run this in a clone of the \
         repository"
    );
    let folder = std::env::var_os("CARGO_TARGET_DIR").map_or("target".into(), PathBuf::from);
    let module =
        dynamo_source_hash::wasm::build(Path::new("."), &folder).map_err(anyhow::Error::msg)?;
    fs::read(&module).with_context(|| format!("cannot read {}", module.display()))
}

/// Opens the address in the user's browser, if there is a program for that.
fn open(address: &str) {
    let program = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let mut command = Command::new(program);
    let silent = Stdio::null;
    // Ignore a failure: the user can still open the address that the terminal shows.
    let _ = command.arg(address).stdin(silent()).stdout(silent()).stderr(silent()).spawn();
}

struct Site {
    page: String,
    /// The time limit of one search. One query from the web page may need several searches.
    timeout: Duration,
    clusters: Clusters,
    /// For each open browser page, the highest navigation counter that it has sent. A page
    /// increments its counter when the user navigates. The server then cancels that page's queries
    /// with a lower counter.
    turns: Mutex<BTreeMap<String, u64>>,
}

impl Site {
    fn respond(&self, request: &Request) -> Response {
        if let Some(refusal) = request.refuse_other_sites() {
            return refusal;
        }
        match (&request.method[..], &request.path[..]) {
            ("GET", "/" | "/index.html") => Response::html(self.page.clone()),
            ("POST", "/ask") => {
                // Require the custom header `Dynamo-Page`, to block cross-site requests. Browsers
                // do not let pages of other sites send it.
                let Some(turn) = request.header("Dynamo-Page") else {
                    return Response::plain(403, "Only the page itself may ask.");
                };
                match str::from_utf8(&request.body) {
                    Ok(question) => Response::html(self.answer(question, turn)),
                    Err(_) => Response::plain(400, "This request is not UTF-8."),
                }
            }
            _ => Response::plain(404, "There is nothing here."),
        }
    }

    /// Answers a query from the web page. `turn` holds the page's id and a counter of the user's
    /// navigations, as in `k3v9.12`. The search stops when that page sends a higher counter.
    fn answer(&self, question: &str, turn: &str) -> String {
        let (page, turn) = turn.split_once('.').unwrap_or((turn, "0"));
        let turn: u64 = turn.parse().unwrap_or(0);
        let latest = |turn: u64| {
            let mut turns = self.turns.lock().unwrap_or_else(PoisonError::into_inner);
            if turns.len() >= MAX_PAGES && !turns.contains_key(page) {
                turns.pop_first();
            }
            let latest = turns.entry(page.to_owned()).or_default();
            *latest = turn.max(*latest);
            *latest
        };
        // Record `turn`, the page's count of user navigations. The page's running queries with a
        // lower count then stop.
        latest(turn);
        let mut report = |_: &Progress| latest(turn) == turn;
        let limits = Limits { time: Some(self.timeout), ..interruptible() };
        dynamo_web::answer(
            question,
            &mut Work { limits, report: &mut report, clusters: &self.clusters },
        )
    }
}
