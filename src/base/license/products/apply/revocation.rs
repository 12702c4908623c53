//! Revoked ID certificates, and the revocation list.

use crate::basics::{AccountId, Millis, Reason, refuse};
use crate::products::{
    IdCertificate, MAX_REVOKED, REVOKED_BLOCK, REVOKED_BLOCKS_PER_APPLY, Revocation, RevocationList, RevocationReason,
    RevokedBlock,
};
use crate::state::{Apply, Done, Outcome};

impl Apply<'_> {
    /// Records that a certificate was revoked. If there are too many, those that end first are removed.
    pub fn revoke(&mut self, account: AccountId, certificate: &IdCertificate, reason: RevocationReason) {
        if self.now >= certificate.not_after.plus(self.state.meta.unconfirmed) {
            return;
        }
        let day = certificate.not_after.0 / Millis::DAY;
        let newest = self.state.revoked.get_prev(&(day, u64::MAX)).map(|(_, block)| &**block);
        let newest = newest.filter(|newest| newest.day == day);
        let block = match newest {
            None => 0,
            Some(newest) if newest.revoked.len() < REVOKED_BLOCK => newest.block,
            Some(newest) => newest.block + 1,
        };
        let key = (day, block);
        if !self.state.revoked.contains_key(&key) && self.state.revoked.len() >= MAX_REVOKED / REVOKED_BLOCK {
            self.state.revoked.remove_first(self.changes);
        }
        let revocation = Revocation { serial: certificate.serial, account, at: self.now, reason };
        let empty = || RevokedBlock { day, block, revoked: Vec::new() };
        self.state.revoked.edit_or(key, empty, self.changes).revoked.push(revocation);
    }

    /// Issues the next list. A repeated command with the same number changes nothing.
    pub fn issue_revocation_list(&mut self, number: u64) -> Done {
        let list = self.state.revocation_list();
        if number > list.number + 1 {
            let message = format!("The next revocation list is number {}, not {number}.", list.number + 1);
            return Err(refuse(Reason::Invalid, message));
        }
        if number == list.number + 1 {
            let next = RevocationList { number, issued: self.now, before: list.issued };
            *self.state.revocation_list.edit(self.changes) = next;
        }
        Ok(Outcome::Done)
    }

    /// Removes certificates that were on a list after their end, a few at a time.
    pub fn forget_revoked(&mut self) {
        for _ in 0..REVOKED_BLOCKS_PER_APPLY {
            let Some(&((day, _), _)) = self.state.revoked.get_min() else { break };
            if !self.state.revocation_list.over(day + self.state.meta.unconfirmed.div_ceil(Millis::DAY)) {
                break;
            }
            self.state.revoked.remove_first(self.changes);
        }
    }
}
