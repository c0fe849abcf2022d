//! The command `dynamo`. All of its code is in the library, so that Cargo can compile it beside the
//! crates that it uses; only linking is left for here.

use dynamo_allocator as _;

fn main() -> std::process::ExitCode {
    dynamo::cli::main()
}
