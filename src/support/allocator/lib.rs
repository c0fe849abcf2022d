//! Makes mimalloc the allocator of a program that says `use dynamo_allocator as _`.
//!
//! The allocator is a separate crate so that it is optimised even when the command and the tests
//! are not. Libraries must not use it, because a program can have only one allocator.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Makes the allocator give the memory that the program has freed back to the operating system.
pub fn release() {
    // By default, the allocator returns only completely free huge pages, and those are rare.
    const SPLIT_HUGE_PAGES: std::ffi::c_long = 1;
    mimalloc::option_set(mimalloc::sys::mi_option_allow_thp, SPLIT_HUGE_PAGES);
    mimalloc::collect(true);
}

/// Makes the allocator reserve memory in areas of `bytes`, which must be at least 32 MiB.
///
/// Under `ulimit -v` or `ulimit -d`, the default area of at least 128 MiB does not fit into the last
/// part of the limit. The allocator then maps single pages, reuses them badly, and fails early.
pub fn reserve_areas_of(bytes: u64) {
    mimalloc::option_set(mimalloc::sys::mi_option_arena_reserve, (bytes >> 10) as _);
}
