//! The command `dynamo`. All of its code is in the library, so that Cargo can compile that code in
//! parallel with its dependencies. This binary only has to be linked.

fn main() -> std::process::ExitCode {
    if dynamo_memory::has_own_limit() {
        dynamo_allocator::reserve_areas_of(dynamo_memory::AREA_BYTES);
    }
    dynamo_memory::RELEASE.get_or_init(|| dynamo_allocator::release);
    dynamo::main_with(dynamo::variant::Protocol::default())
}
