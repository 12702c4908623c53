//! What a product can show before it has a license: what the customer owns, and the machine code.

use crate::handle::{c_string, directory, guarded, is_null, look, strings, text, write};
use crate::licraft_agent;
use agent::{AgentError, Availability, Setup};
use std::ffi::{CString, c_char};
use std::ptr::{null, null_mut};

/// A license that the customer owns. Later versions can add members at the end.
#[repr(C)]
pub struct licraft_availability {
    pub tag: *const c_char,
    /// The name for the user.
    pub name: *const c_char,
    pub owned: u64,
    /// How many a new checkout would get now, without waiting and without overage.
    pub free: u64,
}

/// The licenses that the customer owns, at one moment. It never changes, so threads can share it.
pub struct licraft_inventory {
    entries: Vec<Entry>,
}

struct Entry {
    shown: licraft_availability,
    /// `shown` points into this text and the next.
    tag: CString,
    _name: CString,
}

impl From<Availability> for Entry {
    fn from(license: Availability) -> Self {
        let tag = c_string(&license.tag);
        let name = c_string(&license.name);
        let shown =
            licraft_availability { tag: tag.as_ptr(), name: name.as_ptr(), owned: license.owned, free: license.free };
        Self { shown, tag, _name: name }
    }
}

fn into_inventory(licenses: Vec<Availability>) -> *mut licraft_inventory {
    Box::into_raw(Box::new(licraft_inventory { entries: licenses.into_iter().map(Entry::from).collect() }))
}

unsafe fn entries<'a>(inventory: *const licraft_inventory) -> Result<&'a [Entry], AgentError> {
    let inventory = unsafe { inventory.as_ref() }.ok_or_else(|| is_null("inventory"))?;
    Ok(&inventory.entries)
}

/// Finds what the customer owns and what is free, in the license files and at the server. It takes no seat, and records
/// no denial. `folder` and `settings` are those of licraft_checkout. Returns NULL after an error. The functions of an
/// inventory are not in liblicraft_core.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_available(
    folder: *const c_char,
    settings: *const *const c_char,
) -> *mut licraft_inventory {
    guarded(null_mut(), || {
        let setup = Setup::parse(unsafe { strings(settings) }?)?;
        let folder = if folder.is_null() { None } else { Some(unsafe { directory(folder) }?) };
        client::available(folder.as_deref(), setup).map(into_inventory)
    })
}

/// The same for a checkout, or for an agent from licraft_open, which reads no license files. A checkout's own seats
/// count as free if another checkout would share them. It waits for the network.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_agent_available(agent: *const licraft_agent) -> *mut licraft_inventory {
    unsafe { look(agent, null_mut(), |agent| agent.available().map(into_inventory)) }
}

/// How many of a license a new checkout would get. It is 0 if the customer does not own the license.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_inventory_free_count(inventory: *const licraft_inventory, tag: *const c_char) -> u64 {
    guarded(0, || {
        let entries = unsafe { entries(inventory) }?;
        let tag = unsafe { text("tag", tag) }?;
        let entry = entries.iter().find(|entry| entry.tag.as_bytes() == tag.as_bytes());
        Ok(entry.map_or(0, |entry| entry.shown.free))
    })
}

/// The license with this index, from 0, or NULL after the last one. It is valid until licraft_inventory_close.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_inventory_entry(
    inventory: *const licraft_inventory,
    index: usize,
) -> *const licraft_availability {
    guarded(null(), || {
        let entries = unsafe { entries(inventory) }?;
        Ok(entries.get(index).map_or(null(), |entry| &raw const entry.shown))
    })
}

/// Frees the inventory; NULL is allowed.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_inventory_close(inventory: *mut licraft_inventory) {
    if !inventory.is_null() {
        drop(unsafe { Box::from_raw(inventory) });
    }
}

/// The code of this machine, for which a vendor issues a license file. It has 24 characters. Writes and returns as
/// snprintf does. After an error, as on a machine without an ID, it returns 0. This function is not in liblicraft_core.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_machine_code(buffer: *mut c_char, size: usize) -> usize {
    unsafe { write(&guarded(String::new(), client::machine_code), buffer, size) }
}
