//! Makes mimalloc the allocator of a program that says `use dynamo_allocator as _`.
//!
//! It is a crate of its own so that it is optimised: the command and the tests are not. No library
//! uses it, because a program can have only one allocator.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
