//! Threads that must not wait for a processor. On a busy machine, the lease depends on them, and so
//! does the virtual address.

/// Even the lowest real-time priority is above all ordinary threads.
const PRIORITY: libc::c_int = 1;

/// Gives the calling thread priority over all ordinary threads, if the system allows it (`LimitRTPRIO` of the service).
/// Threads that it starts have the usual priority.
pub fn make_urgent() {
    let parameters = libc::sched_param { sched_priority: PRIORITY };
    // SAFETY: 0 is the calling thread, and the kernel only reads the parameters.
    #[allow(unsafe_code)]
    let refused =
        unsafe { libc::sched_setscheduler(0, libc::SCHED_RR | libc::SCHED_RESET_ON_FORK, &raw const parameters) } != 0;
    if refused {
        let error = std::io::Error::last_os_error();
        tracing::info!(%error, "this thread has no priority; a busy machine may lose the virtual address for a moment");
    }
}
