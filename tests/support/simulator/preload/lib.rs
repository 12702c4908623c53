//! Loaded with `LD_PRELOAD`, this library replaces the functions of libc that would make a process nondeterministic.
//!
//! Each exported function has the contract of its namesake in libc, and passes its pointers on unchanged or uses them as
//! libc would. Variadic functions are declared with fixed arguments, which x86-64 and aarch64 Linux pass alike.

#![allow(unsafe_code, unsafe_op_in_unsafe_fn, reason = "every function here is a thin layer over libc")]

/// Calls the function of libc that this library replaces.
macro_rules! real {
    ($name:ident($($argument:expr),*)) => {{
        static ADDRESS: std::sync::OnceLock<usize> = std::sync::OnceLock::new();
        let name = concat!(stringify!($name), "\0");
        let address = *ADDRESS.get_or_init(|| libc::dlsym(libc::RTLD_NEXT, name.as_ptr().cast()) as usize);
        // The other branch only gives the pointer its type.
        let function: unsafe extern "C" fn($(real!(@infer $argument)),*) -> _ =
            if true { std::mem::transmute_copy(&address) } else { $name };
        function($($argument),*)
    }};
    (@infer $argument:expr) => { _ };
}

mod connection;
mod dns;
mod files;
mod sockets;
mod threads;
mod waiting;

use libc::c_int;

/// Returns from a libc function with this error.
unsafe fn fail(error: c_int) -> c_int {
    *libc::__errno_location() = error;
    -1
}

/// Returns from a libc function with a result of the simulator.
unsafe fn finish(result: i64) -> c_int {
    if result < 0 { fail(-result as c_int) } else { 0 }
}
