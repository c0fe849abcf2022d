//! Makes mimalloc the allocator of a program that says `use dynamo_allocator as _`.
//!
//! The allocator is a separate crate so that it is optimised even when the command and the tests
//! are not. Libraries must not use it, because a program can have only one allocator.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Makes the allocator give the memory that the program has freed back to the operating system.
pub fn release() {
    mimalloc::collect(true);
}
