//! Generates Rust from /proto with a compiler in pure Rust, so that no `protoc` is needed.

use std::path::Path;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let root = Path::new("../../proto");
    let files = ["shard.proto", "peer.proto", "metadata.proto"];
    for file in files {
        println!("cargo::rerun-if-changed={}", root.join(file).display());
    }
    let descriptors = protox::compile(files, [root])?;
    tonic_prost_build::configure()
        .bytes(".")
        .codec_path("crate::codec::SizedCodec")
        .boxed(".quorate.shard.v1.Command.command.transaction")
        .compile_fds(descriptors)?;
    Ok(())
}
