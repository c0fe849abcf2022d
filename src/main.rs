//! The command `dynamo`. All of its code is in the library, so that Cargo can compile that code in
//! parallel with its dependencies. This binary only has to be linked.

fn main() -> std::process::ExitCode {
    if dynamo_memory::left_in_process("/".as_ref()).is_some() {
        dynamo_allocator::reserve_small_areas();
    }
    #[cfg(feature = "verify")]
    dynamo_engine::RELEASE_MEMORY.get_or_init(|| dynamo_allocator::release);
    dynamo::main_with(dynamo::variant::Protocol::default())
}
