//! The command `dynamo`. All of its code is in the library, so that Cargo can compile that code in
//! parallel with its dependencies. This binary only has to be linked.

use dynamo_allocator as _;

fn main() -> std::process::ExitCode {
    #[cfg(feature = "verify")]
    dynamo_engine::RELEASE_MEMORY.get_or_init(|| dynamo_allocator::release);
    dynamo_cli::main()
}
