//! Two versions of the program in one cluster. No node uses anything new before all nodes support it.
//!
//! A release that adds a command, a field or a variant, or changes the effect of a command, increases [`DATA_VERSION`]
//! by one. [`crate::Command::data_version`] names new parts of commands, and `apply` does new things only if
//! [`State::data_version`] allows it. So both versions have equal replicas, and a cluster can go back until its
//! upgrade is finished. The texts of refusals and of the audit log are part of the state, too.
//!
//! The rules of every released version stay for ever, in `frozen`: data of any age must still open.
//!
//! All changes of one release share one version, which stays open until the release (`docs/extending.md`).

use crate::state::State;

/// The newest version of the data that this program supports.
pub const DATA_VERSION: u64 = if cfg!(feature = "next") { 13 } else { 12 };

impl State {
    /// The version of the data that all nodes support.
    #[must_use]
    pub fn data_version(&self) -> u64 {
        self.meta().data_version.max(1)
    }

    /// Whether all nodes support policies, seats, chains, and an answer for each license.
    #[must_use]
    pub fn has_policies(&self) -> bool {
        self.data_version() >= 2
    }

    /// Whether all nodes support renewals, the grace period, versions, the vendor's proofs, jobs and the queue.
    #[must_use]
    pub fn has_orders(&self) -> bool {
        self.data_version() >= 4
    }

    /// Whether all nodes support backfill, separate and cancelled waits, and waiting instead of overage.
    #[must_use]
    pub fn has_backfill(&self) -> bool {
        self.data_version() >= 5
    }

    /// Whether all nodes support groups, allocation rules, unmet demand, and user names without case.
    #[must_use]
    pub fn has_allocation(&self) -> bool {
        self.data_version() >= 6
    }

    /// Whether all nodes know the alerts about proofs and needed synchronizations.
    #[must_use]
    pub fn has_deadline_alerts(&self) -> bool {
        self.data_version() >= 6
    }

    /// Whether all nodes give the grace period to the pool, deny products that enforce their term, and keep a denial
    /// after its product has given up.
    #[must_use]
    pub fn has_pool_grace(&self) -> bool {
        self.data_version() >= 7
    }

    /// Whether all nodes record the last use of a token, and its rejections.
    #[must_use]
    pub fn has_token_history(&self) -> bool {
        self.data_version() >= 7
    }

    /// Whether all nodes support rule files and the site's domains, and apply rules to borrowing and substitutes.
    #[must_use]
    pub fn has_rule_files(&self) -> bool {
        self.data_version() >= 8
    }

    /// Whether all nodes keep a record of each denial and wait, and send the purchase advice to the vendor.
    #[must_use]
    pub fn has_denial_records(&self) -> bool {
        self.data_version() >= 8
    }

    /// Whether all nodes date a shortage from the end of a term that has caused it, whatever happens afterwards.
    pub(crate) fn has_exact_grace(&self) -> bool {
        self.data_version() >= 9
    }

    /// Whether all nodes let a renewal follow its own series, also after an order that has bridged the gap.
    pub(crate) fn has_bridges(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes know how each term ends, derive a shortage's date from the terms, let borrowing reach into the
    /// grace period, and can require a release date.
    #[must_use]
    pub fn has_term_ends(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes give a readmitted product the user and the group of its token.
    #[must_use]
    pub fn has_lasting_bindings(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes forget the host names of a product that has opted out.
    pub(crate) fn has_host_opt_out(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes name a cloned machine as a cause of the Device Claimed alert.
    pub(crate) fn has_clone_advice(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes keep acknowledged usage records for a restored central.
    #[must_use]
    pub fn has_kept_usage(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes keep the seat history and a summary for each pool and day.
    #[must_use]
    pub fn has_seat_history(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes can erase names, and keep the demand from a vendor.
    #[must_use]
    pub fn has_privacy_choices(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes leave a freed seat to others, count denied users as waiting for an idle seat, and count a
    /// shared seat once in a reservation.
    #[must_use]
    pub fn has_freed_seats(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes let a rule file name a group without owning its members.
    #[must_use]
    pub fn has_external_groups(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes let a registration carry the first request.
    #[must_use]
    pub fn has_first_requests(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes present a certificate that leads to the cluster CA, and remember the former CAs.
    #[must_use]
    pub fn has_cluster_trust(&self) -> bool {
        self.data_version() >= 10
    }

    /// Whether all nodes record which hosts products know, and take a cluster without a shared address for deployed.
    #[must_use]
    pub fn has_product_addresses(&self) -> bool {
        self.data_version() >= 11
    }

    /// Whether all nodes count a license per device by the product's machine.
    #[must_use]
    pub fn has_machines(&self) -> bool {
        self.data_version() >= 11
    }

    /// Whether all nodes record an interruption without a change of the active node.
    #[must_use]
    pub fn has_interruptions(&self) -> bool {
        self.data_version() >= 11
    }

    /// Whether all nodes know that another license has replaced a term.
    #[must_use]
    pub fn has_replaced_terms(&self) -> bool {
        self.data_version() >= 11
    }

    /// Whether all nodes store events and alerts as values, and know [`crate::Command::WithOptions`].
    #[must_use]
    pub fn has_values(&self) -> bool {
        self.data_version() >= 11
    }

    /// Whether all nodes count a term as renewed after its renewal was transferred to another virtual account.
    pub(crate) fn has_transferred_renewals(&self) -> bool {
        self.data_version() >= 11
    }

    /// Whether all nodes let users take turns in the queue.
    pub(crate) fn has_turns(&self) -> bool {
        self.data_version() >= 11
    }

    /// Whether all nodes keep the name of a job or product in the seat history.
    pub(crate) fn has_hold_names(&self) -> bool {
        self.data_version() >= 11
    }

    /// Whether all nodes keep waits out of a day's need, and record when the seat history began.
    pub(crate) fn has_proven_needs(&self) -> bool {
        self.data_version() >= 11
    }

    /// Whether all nodes record how long a pool was full.
    pub(crate) fn has_full_times(&self) -> bool {
        self.data_version() >= 11
    }

    /// Whether all nodes stop every product after the account's last term and its grace period, under every policy.
    pub(crate) fn has_last_stop(&self) -> bool {
        self.data_version() >= 12
    }

    /// Whether all nodes deny every product that lacks a name which a deny rule or a cap needs.
    pub(crate) fn has_required_names(&self) -> bool {
        self.data_version() >= 12
    }

    /// Whether all nodes synchronize daily by default, and record when overage has grown.
    pub(crate) fn has_prompt_synchronization(&self) -> bool {
        self.data_version() >= 12
    }

    /// Whether all nodes know which time is confirmed, and can set the state time back.
    #[must_use]
    pub fn has_confirmed_time(&self) -> bool {
        self.data_version() >= 12
    }

    /// Whether all nodes keep [`crate::AddressNote`] and [`crate::Advertised`].
    #[must_use]
    pub fn has_address_notes(&self) -> bool {
        self.data_version() >= 12
    }

    /// Whether all nodes expect the short wait of a pair's standby.
    #[must_use]
    pub fn has_short_takeover(&self) -> bool {
        self.data_version() >= 12
    }

    /// Whether all nodes support secrets of [`crate::MAX_LONG_SECRET`] bytes.
    #[must_use]
    pub fn has_long_secrets(&self) -> bool {
        self.data_version() >= 4
    }
}
