//! Makes jemalloc the allocator of the program that links this crate, for Rust and for RocksDB's C++.
//!
//! The allocator's entry points are compiled where it is declared. In a crate of their own they are optimised even when
//! the program's crate is not.

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;
