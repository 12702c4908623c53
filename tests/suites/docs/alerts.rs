//! The reference of alerts. A new kind does not compile without its cause.

use super::{code, is_generated, row, table};
use license::{self, AlertKind, Millis};

const INTRODUCTION: &str = "\
# Alerts

Each alert says what to do, and is cleared when its cause is gone: see [Monitoring](../monitoring.md#alerts). Commands,
REST, notifications and the log name it by its kind.
";

fn cause(kind: AlertKind) -> String {
    use AlertKind::*;
    let days = |time: u64| format!("{} days", time / Millis::DAY);
    let reserve = store::StoreOptions::default().disk_reserve_bytes >> 20;
    match kind {
        InsufficientLicenses => "a virtual account uses more licenses than it has".into(),
        LicensesDenied => "products were denied a license, or a wait has lasted longer than the setting \
            `queue-alert-minutes`; see [Unmet demand](../demand.md)"
            .into(),
        LicensesRunningOut => "the use of a license has reached the setting `licenses-in-use-percent`".into(),
        LicensesExpiring => "a term ends [soon](../terms.md#alerts), and leaves fewer licenses, or the maintenance of a license ends".into(),
        ProductsStranded => {
            "products [know too few addresses](../cluster.md#how-products-find-the-active-node) to reach the server, now \
             or after a failover"
                .into()
        }
        PortUnavailable => "a node runs without an [optional port](../troubleshooting.md#a-port-is-in-use)".into(),
        LicensesSuspended => {
            "the vendor has suspended a subscription; a channel for `licenses-expired` receives it too".into()
        }
        LicensesExpired => {
            let shown = days(license::LICENSES_EXPIRED_SHOWN);
            format!("a term ended and left fewer licenses; for {shown}, and at least through the grace period")
        }
        FailedToConnect => format!(
            "product instances had no contact for {}; the date shows when the first one is removed",
            days(license::RENEW_IN_COMPLIANCE + license::CONTACT_GRACE)
        ),
        FailedToRenew => format!(
            "the authorization of product instances has expired, after {}, or their ID certificate expires within {}; \
             after {} without contact, an instance is removed",
            days(license::AUTHORIZATION_LIFE),
            days(license::ID_CERTIFICATE_EXPIRING),
            days(license::AUTHORIZATION_LIFE + license::LAPSE_GRACE)
        ),
        DeviceClaimed => "a product with another key wants to register as a device that is already registered".into(),
        DuplicateInstance => "two copies of one product instance run".into(),
        BorrowedUnknown => {
            "data was lost, so licenses that look free may be borrowed; it ends when you acknowledge it".into()
        }
        SynchronizationOverdue => format!(
            "no synchronization for {}; after {}, central refuses the server",
            days(license::SYNC_DUE),
            days(license::SYNC_DROPPED)
        ),
        ProofExpiring => format!(
            "the vendor's [proofs](../synchronization.md#proofs) expire within {}; major in the last {}",
            days(upstream::Deadlines::EARLY),
            days(upstream::Deadlines::URGENT)
        ),
        TokenExpiring => "a [token](../licenses.md#tokens) that products have used expires soon, or has \
            at most a fifth of its uses left"
            .into(),
        TokenRejected => {
            "a product could not register, because its token has expired, is used up or was revoked".into()
        }
        CredentialExpiring => "an admin identity, the cluster CA, a vendor root or a trusted CA \
            [expires soon](../certificates.md#expiry-and-renewal)"
            .into(),
        RuleBypassed => {
            "a product [without a user or host](../allocation.md#users-and-hosts) got a license within the last \
            eight days, although a rule might apply to it"
                .into()
        }
        ProofExpired => "the vendor's proofs have expired, so products that require them have no licenses".into(),
        SynchronizationNeeded => "a term, new rules or the account's certificates need a \
            [manual synchronization](../synchronization.md#when-to-synchronize-manually)"
            .into(),
        SynchronizationFailed => "the last synchronization failed; the alert shows the reason".into(),
        AccountPending => "an account waits for approval, or for its registration with central".into(),
        CommonNamePending => "during an upgrade from an older release, a new common name still needs a synchronization".into(),
        CertificateExpiring => format!(
            "the certificate for products, or your own one for browsers, expires within {}",
            days(license::SERVER_CERTIFICATE_EXPIRING)
        ),
        ClusterDegraded => {
            "a data node or the tiebreaker does not answer, products cannot reach it, a name has stopped working, \
                            the virtual IP was lost several times within an hour, \
                            another machine uses this address, or two machines have the key of one node"
                .into()
        }
        WitnessLost => "the witness does not answer".into(),
        Conflict => {
            "two nodes have each granted licenses that the other does not know, or a restored backup runs beside \
             its original; choose whose data to keep"
                .into()
        }
        NodeMoved => {
            "a node has a new address, or was replaced automatically; acknowledge the alert if you expected this".into()
        }
        BackupFailed => {
            "the daily backup could not be saved, or the server keys have changed since the last backup".into()
        }
        NoticesDelayed => "a notification has waited five minutes for its channel".into(),
        DiskSpace => format!(
            "less than {} MiB are free on the data disk of a node; with less than {reserve} MiB, it refuses new work",
            2 * reserve
        ),
        ClockSkew => format!(
            "the clock of a node differs by more than {} s, a jump of the server's clock is not confirmed, or the \
             cluster's time stands still; see [Clocks](../troubleshooting.md#clocks)",
            raft::CLOCK_TOLERANCE_MS / 1_000
        ),
    }
}

#[test]
fn the_reference_has_every_alert() {
    let mut kinds = Vec::from_iter(AlertKind::all());
    kinds.sort_by_key(AlertKind::title);
    let rows: String = kinds.into_iter().map(|kind| row(&[kind.title(), &code(kind), &cause(kind)])).collect();
    is_generated("alerts", &format!("{INTRODUCTION}{}{rows}", table(&["alert", "kind", "when"])));
}
