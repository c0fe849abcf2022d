//! `dynamo resp`: a gateway for the clients of Redis.

use super::connect::{Contact, NOBODY, milliseconds};
use super::{allow_many_clients, fail, tell};
use anyhow::{Context as _, Result, ensure};
use dynamo_redis_gateway::Settings;
use dynamo_text_files::private::check_secrets;
use dynamo_udp::client::names::Host;
use std::net::TcpListener;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// Let redis-cli and the Redis libraries of any language use a cluster.
///
/// The gateway speaks RESP 2 and 3: GET, SET, DEL, EXISTS, MGET and SCAN, and DYNAMO.GET,
/// DYNAMO.SET and DYNAMO.DEL with contexts and siblings. The gateway stores no data, so you can run
/// one next to each application. docs/clients.md says what differs from Redis.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 stopped by Ctrl-C, 1 it cannot listen, 64 bad usage or input.

Examples:
  dynamo resp
  dynamo resp --listen 0.0.0.0:6379 --password-file pw --tls-cert cert.pem --tls-key key.pem")]
pub(crate) struct RespArgs {
    /// The address on which to listen for clients. A non-loopback address needs a password and TLS
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:6379")]
    listen: Host,
    /// A file whose first line is the password. A gateway with --secrets needs one
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// The certificate chain, in PEM. Needs a build with `--features tls`
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_cert: Option<PathBuf>,
    /// The certificate's private key, in PEM
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    /// Allow a non-loopback address without a password or TLS
    #[arg(long)]
    insecure: bool,
    /// The maximum number of connections; further ones are refused
    #[arg(long, value_name = "COUNT", default_value = "1024")]
    max_connections: NonZeroUsize,
    /// Time limit for a client to log in, to finish sending a command, or to read a reply, in
    /// milliseconds
    #[arg(long = "patience-ms", value_name = "MS", default_value = "10000", value_parser = milliseconds())]
    patience: Duration,
    /// Send requests only to the given nodes, and not to the owners of each key
    #[arg(long)]
    server_driven: bool,
    #[command(flatten)]
    contact: Contact,
}

pub(crate) fn run(args: RespArgs) -> Result<ExitCode> {
    allow_many_clients();
    let listen = match args.listen.address() {
        Ok(listen) => listen,
        Err(error) => return fail(&anyhow::anyhow!("cannot listen: {error}"), false),
    };
    let RespArgs { patience, contact: Contact { nodes: hosts, timeout, sealing, wanted }, .. } =
        args;
    args.tls_key.as_deref().map(check_secrets).transpose()?;
    let (password, tls) =
        (args.password_file.map(password).transpose()?, args.tls_cert.zip(args.tls_key));
    ensure!(
        listen.ip().is_loopback() || args.insecure || (password.is_some() && tls.is_some()),
        "{listen} can be reached from other machines; give --password-file, --tls-cert and --tls-key, or within a \
         network that you trust --insecure"
    );
    crate::log::start(false);
    let (secrets, max_connections) = (sealing.secrets, args.max_connections.get());
    let nodes = vec![NOBODY];
    let settings = Settings { nodes, secrets, timeout, patience, max_connections, password, tls };
    let gateway =
        dynamo_redis_gateway::Gateway::with_hosts(settings, &hosts, wanted.name(), |line| {
            tell(line)
        })?;
    let gateway = if args.server_driven { gateway.server_driven() } else { gateway };
    let listener = match TcpListener::bind(listen) {
        Ok(listener) => listener,
        Err(error) => {
            return fail(
                &anyhow::anyhow!("cannot listen on {listen}: {error}; choose another --listen"),
                false,
            );
        }
    };
    crate::signals::on_stop(|| {
        crate::log::finish();
        std::process::exit(0)
    })?;
    tell(format_args!("Redis clients can connect to {}", listener.local_addr()?));
    gateway.serve(&listener)
}

fn password(file: PathBuf) -> Result<String> {
    check_secrets(&file)?;
    let text = dynamo_text_files::read(&file, dynamo_text_files::MAX_BYTES)?;
    let first = text.lines().next().map(str::trim).filter(|line| !line.is_empty());
    first
        .map(Into::into)
        .with_context(|| format!("the first line of {} has no password", file.display()))
}
