//! Starts the command line.

use calls::Build;
use std::process::ExitCode;

/// This allocator is faster, because many threads make small allocations.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let (profile, optimized) = (env!("LICRAFT_BUILD_PROFILE"), env!("LICRAFT_BUILD_OPT_LEVEL") != "0");
    Build { commit: commit::hash!(), profile, optimized }.declare();
    web::help::install(manual::files!());
    if let Err(error) = licraft::demo::end_with_parent() {
        telemetry::write_error(&format!("Error: {error:#}\n"));
        return ExitCode::FAILURE;
    }
    licraft::cli::run(std::env::args_os())
}
