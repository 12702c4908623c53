//! The scoped checkout.

use crate::handle::{Engine, directory, guarded, look, strings, write};
use crate::{counts, licraft_agent, licraft_license, licraft_result};
use agent::Setup;
use client::Checkout;
use std::ffi::c_char;
use std::ptr::null_mut;
use std::time::Duration;

/// Gets all of `licenses` from the license files of the machine, or else from the server. It registers, and waits up to
/// `wait_ms` for seats and for the server. A thread renews them until licraft_close releases them.
/// If `folder` is NULL, it uses the default directory. A job or run needs none. If a license is counted by run, each
/// checkout holds its own seats, unless it starts while another one of its thread is open.
/// Returns NULL after an error or a denial. The functions of a checkout are not in liblicraft_core.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_checkout(
    folder: *const c_char,
    settings: *const *const c_char,
    licenses: *const licraft_license,
    length: usize,
    wait_ms: u64,
) -> *mut licraft_agent {
    let agent = unsafe { licraft_checkout_start(folder, settings, licenses, length, wait_ms) };
    if agent.is_null() || matches!(unsafe { licraft_ensure(agent) }, licraft_result::LICRAFT_OK) {
        return agent;
    }
    unsafe { crate::licraft_close(agent) };
    null_mut()
}

/// As licraft_checkout, but returns at once. licraft_checkout_poll has the result, and licraft_close cancels the wait.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_checkout_start(
    folder: *const c_char,
    settings: *const *const c_char,
    licenses: *const licraft_license,
    length: usize,
    wait_ms: u64,
) -> *mut licraft_agent {
    guarded(null_mut(), || {
        let setup = Setup::parse(unsafe { strings(settings) }?)?;
        let folder = if folder.is_null() { None } else { Some(unsafe { directory(folder) }?) };
        let licenses = unsafe { counts(licenses, length) }?;
        let checkout = Checkout::start(folder.as_deref(), setup, licenses, Duration::from_millis(wait_ms))?;
        Ok(Engine::Checkout(checkout).into_handle())
    })
}

/// Waits up to `timeout_ms` for the licenses. Returns LICRAFT_WAIT if they may still come.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_checkout_poll(agent: *const licraft_agent, timeout_ms: u64) -> licraft_result {
    let poll = |agent: &licraft_agent| match agent.checkout()?.poll(Duration::from_millis(timeout_ms))? {
        true => Ok(licraft_result::LICRAFT_OK),
        false => Ok(licraft_result::LICRAFT_WAIT),
    };
    unsafe { look(agent, licraft_result::LICRAFT_ERROR, poll) }
}

/// Returns at once while a checkout has its licenses. It waits for a seat that is lost, as after a suspension.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_ensure(agent: *const licraft_agent) -> licraft_result {
    unsafe { licraft_checkout_poll(agent, u64::MAX) }
}

/// Reports that the product does no licensed work until the next licraft_ensure or licraft_checkout_poll. After the
/// administrator's idle timeout, its seats go to those who wait for them. Repeated calls keep the time of the first one.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_idle(agent: *const licraft_agent) -> licraft_result {
    let idle = |agent: &licraft_agent| agent.checkout().map(Checkout::idle).map(|()| licraft_result::LICRAFT_OK);
    unsafe { look(agent, licraft_result::LICRAFT_ERROR, idle) }
}

/// Borrows the licenses of a checkout for use without a network. With 0 days, it returns them, and the product goes on
/// with a lease. It fails if borrowing is denied, or no server responds within a few seconds.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_checkout_borrow(agent: *const licraft_agent, days: u32) -> licraft_result {
    let borrow = |agent: &licraft_agent| agent.checkout()?.borrow(days.into()).map(|()| licraft_result::LICRAFT_OK);
    unsafe { look(agent, licraft_result::LICRAFT_ERROR, borrow) }
}

/// Whether a checkout has all its licenses. While a seat is lost, the checkout waits for it again.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_held(agent: *const licraft_agent) -> bool {
    unsafe { look(agent, false, |agent| Ok(agent.checkout()?.is_held())) }
}

/// What a product without a terminal should show its user, one message on each line: a trial, the last day of a grace
/// period or of a borrowed license, and the result of LICRAFT_BORROW. While a license is missing, it also has the queue
/// position, that no server can be reached, and why a license file does not help. Another thread can call it during a
/// wait. The checkout also writes them to standard error. Writes and returns as snprintf does.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_notices(agent: *const licraft_agent, buffer: *mut c_char, size: usize) -> usize {
    let notices = unsafe { look(agent, Vec::new(), |agent| Ok(agent.checkout()?.notices())) };
    unsafe { write(&notices.join("\n"), buffer, size) }
}

/// Releases the licenses of a checkout before licraft_close, which cannot report a failure.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_checkin(agent: *const licraft_agent) -> licraft_result {
    let release = |agent: &licraft_agent| agent.checkout()?.release().map(|()| licraft_result::LICRAFT_OK);
    unsafe { look(agent, licraft_result::LICRAFT_ERROR, release) }
}
