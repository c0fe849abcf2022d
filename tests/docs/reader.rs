//! Runs the commands of a documentation page exactly as written, as a new user would.

use super::page::{Shown, blocks};
use super::root;
use crate::support::{terminal, wait_until};
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::net::UdpSocket;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};

/// The environment in which the commands of one documentation page run: a folder, a shell on a
/// terminal, and the background commands.
pub struct Reader {
    all: tempfile::TempDir,
    /// The first of ten free ports.
    port: u16,
    shell: Child,
    /// The output of the shell.
    terminal: File,
    errors: File,
    running: Vec<Child>,
}

/// The shell prints this line after each command. A terminal ends lines with CR and LF.
const DONE: &[u8] = b"\x01\r\n";

impl Reader {
    pub fn new() -> Reader {
        let all = tempfile::tempdir().unwrap();
        fs::create_dir(all.path().join("folder")).unwrap();
        let port = ten_free_ports();
        // Run the shell on a terminal, because `dynamo get` formats its output for people only
        // there.
        let (terminal, inside) = terminal();
        let errors = all.path().join("errors");
        let mut shell = command("sh", all.path(), port);
        shell.stdin(Stdio::piped()).stdout(inside).stderr(File::create(&errors).unwrap());
        let shell = shell.spawn().unwrap();
        let errors = File::open(errors).unwrap();
        Reader { all, port, shell, terminal, errors, running: Vec::new() }
    }

    fn folder(&self) -> PathBuf {
        self.all.path().join("folder")
    }

    /// Runs all commands of a documentation page. Returns a description of each output that differs
    /// from what the page shows.
    pub fn follow(&mut self, name: &str, page: &str) -> Vec<String> {
        let page = page.replace("127.0.0.1:740", &format!("127.0.0.1:{}", self.port / 10));
        let mut wrong = Vec::new();
        for block in blocks(&page) {
            if let Some(file) = block.mark("file: ") {
                fs::write(self.folder().join(file), block.lines.join("\n") + "\n").unwrap();
            }
            if block.language != "console" || block.mark("not compared: ").is_some() {
                continue;
            }
            if block.mark("slow").is_some() && !dynamo_fixtures::sample::is_thorough() {
                // The test harness hides the output of `eprintln!` if the test passes.
                let notice = format!("{name}: a slow command is skipped; THOROUGH=1 runs it.\n");
                io::stderr().write_all(notice.as_bytes()).unwrap();
                continue;
            }
            let models = self.folder().join("models");
            let in_a_clone = block.mark("in a clone").is_some();
            if in_a_clone {
                symlink(root().join("models"), &models).unwrap();
            }
            for shown in block.commands() {
                let Shown { line, command, .. } = &shown;
                let is_right =
                    |printed: &str| shown.is(printed, block.mark("numbers differ").is_some());
                if let Err(printed) = self.run(command, is_right) {
                    wrong.push(format!("{name}:{line}: $ {command}\n{printed}"));
                }
            }
            if in_a_clone {
                fs::remove_file(models).unwrap();
            }
        }
        wrong
    }

    /// Runs a command. Returns its output as an error if `is_right` rejects it.
    fn run(&mut self, command: &str, is_right: impl Fn(&str) -> bool) -> Result<(), String> {
        let mut command =
            command.replace("dynamo cluster", &format!("dynamo cluster --port {}", self.port));
        // Replace the job numbers `%1`, `%2` and so on by process ids. The shell cannot do that,
        // because the test starts the background commands itself.
        for (job, child) in (1..).zip(&self.running) {
            command = command.replace(&format!("%{job}"), &child.id().to_string());
        }
        if let Some(command) = command.strip_suffix(" &") {
            return self.start(command, is_right);
        }
        let printed = self.output(&command);
        if is_right(&printed) { Ok(()) } else { Err(printed) }
    }

    /// Runs `command` in the shell. Returns its terminal output, followed by its standard error.
    fn output(&mut self, command: &str) -> String {
        let shell = self.shell.stdin.as_mut().unwrap();
        writeln!(shell, "{{ {command}\n}} < /dev/null; printf '\\001\\n'").unwrap();
        let (mut printed, mut buffer) = (Vec::new(), [0; 4096]);
        while !printed.ends_with(DONE) {
            let length = self.terminal.read(&mut buffer).expect("the shell goes on");
            printed.extend_from_slice(&buffer[..length]);
        }
        printed.truncate(printed.len() - DONE.len());
        let mut errors = Vec::new();
        self.errors.read_to_end(&mut errors).unwrap();
        (String::from_utf8(printed).unwrap() + &crate::support::without_status(&errors))
            .replace('\r', "")
    }

    /// Starts a command in the background, and waits until `is_right` accepts its output.
    fn start(&mut self, line: &str, is_right: impl Fn(&str) -> bool) -> Result<(), String> {
        let log = self.all.path().join(format!("log-{}", self.running.len()));
        let file = File::create(&log).unwrap();
        let mut shell = command("sh", self.all.path(), self.port);
        shell.arg("-c").arg(format!("exec {line}"));
        let shell = shell.stdin(Stdio::piped()).stdout(file.try_clone().unwrap()).stderr(file);
        self.running.push(shell.spawn().unwrap());
        wait_until(line, || is_right(&fs::read_to_string(&log).unwrap()));
        Ok(())
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        for child in self.running.iter_mut().chain([&mut self.shell]) {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Builds a command that has `dynamo` on its PATH, and that talks to the nodes on the ports from
/// `port` upwards.
fn command(program: &str, all: &Path, port: u16) -> Command {
    let binary = Path::new(env!("CARGO_BIN_EXE_dynamo")).parent().unwrap();
    let path = format!("{}:{}", binary.display(), std::env::var("PATH").unwrap_or_default());
    let nodes = (port..).take(5).map(|port| format!("127.0.0.1:{port}"));
    let mut command = Command::new(program);
    command.current_dir(all.join("folder")).env("PATH", path);
    command.env("DYNAMO_NODES", nodes.collect::<Vec<_>>().join(","));
    command
        .env("HOME", all)
        .env("TMPDIR", all)
        .env("NO_COLOR", "1")
        // Disable the cache. A slow check would save its run there, and print other advice.
        .env("XDG_CACHE_HOME", "/dev/null")
        .env_remove("XDG_STATE_HOME")
        .env_remove("XDG_DATA_HOME");
    command
}

/// Returns the first of ten consecutive free ports. The ports have four digits, so that printed
/// tables are as wide as in the documentation.
fn ten_free_ports() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let first = std::process::id() as u16 % 200;
    loop {
        let port = 8000 + (first + NEXT.fetch_add(1, Ordering::Relaxed)) % 200 * 10;
        if (port..port + 10).all(|port| UdpSocket::bind(("127.0.0.1", port)).is_ok()) {
            return port;
        }
    }
}
