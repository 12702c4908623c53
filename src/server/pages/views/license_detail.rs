//! Details about one license: the calculation of its substitution.

use super::licenses::name;
use crate::view::Viewer;
use license::{License, LicenseId, State, VirtualAccount};
use proto::admin::Loan;

/// The vendor's rules: which licenses may cover this one, and which it may cover. Only licenses that the user sees.
pub struct Rules {
    pub covered_by: Vec<String>,
    pub covers: Vec<String>,
}

impl Rules {
    pub fn of(state: &State, viewer: &Viewer, license: &License) -> Self {
        let seen = |other: &&License| viewer.sees_license(other, state);
        let by_tag = |tag: &String| state.license_by_tag(license.account, tag).filter(seen).map(name);
        let covered = state.licenses(license.account).filter(|other| other.covered_by.contains(&license.tag));
        let covers = covered.filter(seen).map(name).collect();
        Self { covered_by: license.covered_by.iter().filter_map(by_tag).collect(), covers }
    }

    pub fn any(&self) -> bool {
        !self.covered_by.is_empty() || !self.covers.is_empty()
    }
}

/// A license in the calculation: its quantity and use, what it borrowed and lent, and the rest.
pub struct Line {
    pub id: u64,
    pub name: String,
    pub purchased: u64,
    pub in_use: u64,
    pub borrowed: u64,
    pub lent: u64,
    pub balance: i64,
}

/// The loans in a virtual account between all licenses that rules connect with this one.
pub struct Calculation {
    pub va: String,
    pub lines: Vec<Line>,
    pub loans: Vec<Loan>,
}

impl Calculation {
    /// Calculates it from the `loans` of all virtual accounts. `None` if there are no loans in this one.
    pub fn of(state: &State, va: &VirtualAccount, license: &License, loans: &[Loan]) -> Option<Self> {
        let loans: Vec<Loan> = loans.iter().filter(|loan| loan.virtual_account == va.name).cloned().collect();
        if loans.is_empty() {
            return None;
        }
        let counts = state.loans(va.id, license.id);
        let line = |id: &LicenseId| {
            let sum = |of: fn(&license::Loan) -> LicenseId| {
                counts.iter().filter(|loan| of(loan) == *id).map(|loan| loan.count).sum()
            };
            let (borrowed, lent): (u64, u64) = (sum(|l| l.to), sum(|l| l.from));
            let pool = state.pool(va.id, *id)?;
            let (purchased, in_use, balance) = (pool.purchased, pool.in_use, pool.balance());
            Some(Line { id: id.0, name: state.license(*id).map(name)?, purchased, in_use, borrowed, lent, balance })
        };
        let lines = state.connected(license.id).iter().filter_map(line).collect();
        Some(Self { va: va.name.clone(), lines, loans })
    }
}
