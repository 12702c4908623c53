//! Compiles `proto/raft.proto`. It needs no installed `protoc`.

const FOLDER: &str = "../../../proto";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed={FOLDER}/raft.proto");
    let files = protox::compile(["raft.proto"], [FOLDER])?;
    tonic_prost_build::configure().bytes(".").compile_fds(files)?;
    Ok(())
}
