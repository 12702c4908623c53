//! What is behind a handle, and the conversions between C and Rust.

use crate::licraft_result::{self, *};
use crate::{LICRAFT_BY_FILE, LICRAFT_NEW_KEY, licraft_action, licraft_cause, licraft_clock, licraft_now};
use agent::{Action, AgentError, Call, Core, Event, Now, Status};
use std::cell::{Cell, RefCell};
use std::ffi::{CStr, CString, c_char, c_void};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, MutexGuard, PoisonError};

type Result<T> = std::result::Result<T, AgentError>;

const NOT_UTF8: &str = if cfg!(windows) {
    "it is not UTF-8; convert it with WideCharToMultiByte and CP_UTF8"
} else {
    "it is not UTF-8; convert it to that encoding"
};

thread_local! {
    /// The code and the text.
    pub static ERROR: RefCell<[CString; 2]> = RefCell::default();
    pub static ERROR_CAUSE: Cell<licraft_cause> = const { Cell::new(licraft_cause::LICRAFT_CAUSE_NONE) };
    pub static NEEDS_CONNECTION: Cell<bool> = const { Cell::new(false) };
}

pub struct Clock(pub licraft_clock, pub *mut c_void);

// The header says that the clock runs in the thread of each call.
unsafe impl Send for Clock {}
unsafe impl Sync for Clock {}

impl Clock {
    pub fn change(&self, Now { wall, uptime, boot }: Now) -> Now {
        let mut now = licraft_now { wall_ms: wall, uptime_ms: uptime, boot };
        if let Some(clock) = self.0 {
            unsafe { clock(self.1, &raw mut now) };
        }
        Now { wall: now.wall_ms, uptime: now.uptime_ms, boot: now.boot }
    }

    pub fn read(&self) -> Now {
        self.change(Now::default())
    }
}

#[allow(clippy::large_enum_variant, reason = "a handle has one, and is on the heap")]
pub enum Engine {
    #[cfg(feature = "transport")]
    Client(client::Client),
    #[cfg(feature = "transport")]
    Checkout(client::Checkout),
    Core(Mutex<Core>, Clock),
}

impl Engine {
    pub fn into_handle(self) -> *mut licraft_agent {
        Box::into_raw(Box::new(licraft_agent { engine: self, action: Mutex::default() }))
    }
}

/// The licensing state of a product.
pub struct licraft_agent {
    engine: Engine,
    /// With the data and the URL to which it points.
    action: Mutex<(licraft_action, Vec<u8>, CString)>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub fn c_string(text: &str) -> CString {
    CString::new(text.replace('\0', " ")).unwrap_or_default()
}

impl licraft_agent {
    pub(crate) fn status(&self) -> Status {
        match &self.engine {
            #[cfg(feature = "transport")]
            Engine::Client(client) => client.status(),
            #[cfg(feature = "transport")]
            Engine::Checkout(checkout) => checkout.status(),
            Engine::Core(core, clock) => lock(core).status(clock.read()),
        }
    }

    pub(crate) fn due_in(&self) -> u64 {
        match &self.engine {
            #[cfg(feature = "transport")]
            Engine::Client(client) => client.due_in().as_millis() as u64,
            #[cfg(feature = "transport")]
            Engine::Checkout(checkout) => checkout.client().due_in().as_millis() as u64,
            Engine::Core(core, clock) => lock(core).due_in(clock.read()),
        }
    }

    pub(crate) fn is_waiting(&self) -> bool {
        match &self.engine {
            #[cfg(feature = "transport")]
            Engine::Client(client) => client.is_waiting(),
            #[cfg(feature = "transport")]
            Engine::Checkout(checkout) => checkout.client().is_waiting(),
            Engine::Core(core, _) => lock(core).is_waiting(),
        }
    }

    #[cfg(feature = "transport")]
    pub(crate) fn checkout(&self) -> Result<&client::Checkout> {
        match &self.engine {
            Engine::Checkout(checkout) => Ok(checkout),
            _ => Err(AgentError::invalid("this function", "it needs an agent from licraft_checkout")),
        }
    }

    #[cfg(feature = "transport")]
    pub(crate) fn available(&self) -> Result<Vec<agent::Availability>> {
        match &self.engine {
            Engine::Client(client) => client.available(),
            Engine::Checkout(checkout) => checkout.available(),
            Engine::Core(..) => {
                Err(AgentError::invalid("this function", "it needs an agent from licraft_open or licraft_checkout"))
            }
        }
    }

    pub(crate) fn action(&self) -> *const licraft_action {
        &lock(&self.action).0
    }

    pub(crate) fn step(&self, event: Event, wait_ms: Option<u64>) -> Result<licraft_result> {
        let (mut details, mut url) = (licraft_action::default(), String::new());
        let (result, data) = match &self.engine {
            #[cfg(feature = "transport")]
            Engine::Client(client) => match (event, wait_ms) {
                (Event::Call(Call::Request(licenses)), Some(ms)) => {
                    return client.queue(licenses, std::time::Duration::from_millis(ms)).map(|()| LICRAFT_OK);
                }
                (Event::Call(call), _) => return client.call(call).map(|()| LICRAFT_OK),
                (Event::Export(call), _) => (LICRAFT_WRITE, client.export(call)?),
                _ => return Err(AgentError::invalid("this function", "it needs an agent from licraft_open_core")),
            },
            #[cfg(feature = "transport")]
            Engine::Checkout(checkout) => {
                return match event {
                    Event::Call(call @ (Call::Measure { .. } | Call::Report { .. } | Call::Maintain)) => {
                        checkout.client().call(call).map(|()| LICRAFT_OK)
                    }
                    _ => {
                        Err(AgentError::invalid("this function", "a checkout makes its own requests; use licraft_open"))
                    }
                };
            }
            Engine::Core(core, clock) => {
                let mut core = lock(core);
                match core.step_waiting(event, wait_ms, clock.read()) {
                    Action::Done(result) => return result.map(|()| LICRAFT_OK),
                    Action::Write(file) => (LICRAFT_WRITE, file),
                    Action::Save => (LICRAFT_SAVE, core.state()?),
                    Action::Wait(ms) => {
                        details.ms = ms;
                        (LICRAFT_WAIT, Vec::new())
                    }
                    Action::Send(request) => {
                        (url, details.ms) = (request.url, request.timeout_ms);
                        (details.tls_time_ms, details.tls_or_later) = (request.time, request.or_later);
                        (LICRAFT_SEND, request.body)
                    }
                }
            }
        };
        let mut kept = lock(&self.action);
        (kept.1, kept.2) = (data, c_string(&url));
        kept.0 = licraft_action { data: kept.1.as_ptr(), size: kept.1.len(), url: kept.2.as_ptr(), ..details };
        Ok(result)
    }
}

/// Keeps the error for this thread, and lets no panic into C.
pub fn guarded<T>(failed: T, work: impl FnOnce() -> Result<T>) -> T {
    let (texts, error) = match catch_unwind(AssertUnwindSafe(work)) {
        Ok(Ok(value)) => return value,
        Ok(Err(error)) => ([error.code(), &error.to_string()].map(c_string), Some(error)),
        Err(_) => (["internal", "a bug in the agent; close it and open it again"].map(c_string), None),
    };
    // In a handler of atexit, the variables of the thread can be gone. The result still shows the failure.
    _ = ERROR.try_with(|last| last.replace(texts));
    ERROR_CAUSE.set(error.as_ref().and_then(AgentError::denial_cause).into());
    NEEDS_CONNECTION.set(error.is_some_and(|error| error.needs_connection()));
    failed
}

/// `name` is the argument as the header calls it.
fn wrong_argument(name: &str, why: &str) -> AgentError {
    AgentError::invalid(format!("the argument `{name}`"), why)
}

pub fn is_null(name: &str) -> AgentError {
    wrong_argument(name, "it is NULL")
}

pub unsafe fn look<T>(agent: *const licraft_agent, failed: T, work: impl FnOnce(&licraft_agent) -> Result<T>) -> T {
    guarded(failed, || work(unsafe { agent.as_ref() }.ok_or_else(|| is_null("agent"))?))
}

pub unsafe fn step(agent: *const licraft_agent, event: impl FnOnce() -> Result<Event>) -> licraft_result {
    unsafe { look(agent, LICRAFT_ERROR, |agent| agent.step(event()?, None)) }
}

pub unsafe fn call(agent: *const licraft_agent, flags: u32, call: impl FnOnce() -> Result<Call>) -> licraft_result {
    let event = || match flags & !LICRAFT_NEW_KEY {
        0 => call().map(Event::Call),
        LICRAFT_BY_FILE => call().map(Event::Export),
        _ => Err(AgentError::invalid("the flags", "this version of the library does not know them")),
    };
    unsafe { step(agent, event) }
}

/// Writes a text from the status as snprintf does. After an error, the text is empty.
pub unsafe fn copy(
    agent: *const licraft_agent,
    buffer: *mut c_char,
    size: usize,
    pick: impl FnOnce(Status) -> Result<String>,
) -> usize {
    unsafe { write(&look(agent, String::new(), |agent| pick(agent.status())), buffer, size) }
}

/// Writes and returns as snprintf does, but cuts no character in half.
pub unsafe fn write(text: &str, buffer: *mut c_char, size: usize) -> usize {
    if !buffer.is_null() && size > 0 {
        let length = text.floor_char_boundary(size - 1);
        unsafe {
            buffer.copy_from(text.as_ptr().cast(), length);
            buffer.add(length).write(0);
        }
    }
    text.len()
}

pub unsafe fn text<'a>(name: &str, pointer: *const c_char) -> Result<&'a str> {
    if pointer.is_null() {
        return Err(is_null(name));
    }
    unsafe { CStr::from_ptr(pointer) }.to_str().map_err(|_| wrong_argument(name, NOT_UTF8))
}

/// On Windows, `argv` and `getenv` are in the ANSI code page. That would fail only for a customer named Müller.
#[cfg(feature = "transport")]
pub unsafe fn directory(pointer: *const c_char) -> Result<std::path::PathBuf> {
    let utf8 = unsafe { text("folder", pointer) };
    #[cfg(windows)]
    if utf8.is_err()
        && !pointer.is_null()
        && let Some(path) = client::ansi_path(unsafe { CStr::from_ptr(pointer) })
    {
        return Ok(path);
    }
    utf8.map(Into::into)
}

/// The text of an error, in any encoding.
pub unsafe fn reason(pointer: *const c_char) -> String {
    if pointer.is_null() { String::new() } else { unsafe { CStr::from_ptr(pointer) }.to_string_lossy().into() }
}

pub unsafe fn list<'a, T>(name: &str, pointer: *const T, length: usize) -> Result<&'a [T]> {
    match length {
        0 => Ok(&[]),
        _ if pointer.is_null() => Err(is_null(name)),
        _ => Ok(unsafe { std::slice::from_raw_parts(pointer, length) }),
    }
}

/// The settings, up to a NULL.
pub unsafe fn strings<'a>(list: *const *const c_char) -> Result<Vec<&'a str>> {
    if list.is_null() {
        return Ok(Vec::new());
    }
    let pointers = (0..).map(|index| unsafe { *list.add(index) }).take_while(|one| !one.is_null());
    pointers.map(|pointer| setting(unsafe { CStr::from_ptr(pointer) })).collect()
}

fn setting(setting: &CStr) -> Result<&str> {
    setting.to_str().map_err(|_| match setting.to_string_lossy().split_once('=') {
        // The value can be a secret.
        Some((name, _)) => AgentError::invalid(format!("the setting `{name}`"), NOT_UTF8),
        None => wrong_argument("settings", NOT_UTF8),
    })
}
