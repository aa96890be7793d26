//! Links the check of the CPU into the binary, if the build uses more than plain x86-64.

use std::env;

const SOURCE: &str = "src/cpu_check.c";

fn main() {
    println!("cargo::rerun-if-changed={SOURCE}");
    let features = env::var("CARGO_CFG_TARGET_FEATURE").unwrap_or_default();
    if !features.split(',').any(|feature| feature == "pclmulqdq") {
        return;
    }
    let mut build = cc::Build::new();
    build.file(SOURCE).inherit_rustflags(false).flag("-march=x86-64").opt_level(0);
    // As an object, since the linker would leave out a library that nothing refers to.
    for object in build.compile_intermediates() {
        println!("cargo::rustc-link-arg-bins={}", object.display());
    }
}
