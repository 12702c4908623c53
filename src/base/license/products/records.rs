//! Registration tokens, and the product instances that registered with them.

use super::Chain;
use crate::basics::{
    AUTHORIZATION_LIFE, Digest32, GroupId, InstanceId, LAPSE_GRACE, LicenseId, Millis, RENEW_IN_COMPLIANCE, Rare,
    Reason, Refusal, RefusedLicense, TokenId, VirtualAccountId,
};
use crate::secrets::Sealed;
use crate::terms::CountedBy;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::sync::Arc;

/// A registration token. It is stored encrypted, so that it can be shown, and as a hash, so that it can be found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    pub id: TokenId,
    pub va: VirtualAccountId,
    pub hash: Digest32,
    pub sealed: Sealed,
    pub description: String,
    pub created: Millis,
    pub expires: Millis,
    /// 0: no limit.
    pub max_uses: u64,
    pub uses: u64,
    pub export_controlled: bool,
    pub revoked: bool,
    pub created_by: String,
    /// The serial number of a device whose instance may be replaced with this token.
    pub replaces: Option<String>,
    /// It registers jobs, and `uses` counts those that exist.
    pub ephemeral: bool,
    /// The user and the group of its products, whatever they claim. The user can be empty.
    pub user: String,
    pub group: Option<GroupId>,
    /// The last registration with it. `None` before data version 7.
    pub last_used: Option<Millis>,
    /// The products that it has rejected last, oldest first.
    pub rejections: Vec<TokenRejection>,
}

/// A product that could not register, because its token had expired, was used up or was revoked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TokenRejection {
    pub at: Millis,
    /// The product and its address.
    pub requester: String,
    pub reason: Reason,
}

impl Token {
    /// The value of [`Self::expires`] for a token without an expiry.
    pub const NEVER: Millis = Millis(u64::MAX);
    /// The purpose for which a token is encrypted (the context of `pki::seal`).
    pub const CONTEXT: &str = "registration token";
}

/// The unique identity of a device: product id and serial number. Both are usually short, and then need no allocation.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Udi {
    pub pid: SmolStr,
    pub sn: SmolStr,
}

impl Udi {
    pub fn new(pid: impl Into<SmolStr>, sn: impl Into<SmolStr>) -> Self {
        Self { pid: pid.into(), sn: sn.into() }
    }
}

/// An additional device of a product that is a cluster and registers only once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    pub udi: Arc<Udi>,
    /// `None`: the product does not share its host name.
    pub host_name: Option<Arc<str>>,
}

/// The stored facts of an ID certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdCertificate {
    /// The X.509 serial number: 16 random bytes from the leader.
    pub serial: [u8; 16],
    /// SHA-256 of the certified SubjectPublicKeyInfo.
    pub key_hash: Digest32,
    pub not_before: Millis,
    pub not_after: Millis,
}

/// The last numbered request of an instance and its outcome, so that a lost answer can be repeated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastRequest {
    pub number: u64,
    /// SHA-256 of the payload. The same number with another payload is refused.
    pub digest: Digest32,
    /// The state time of the first answer. Together with the usage, it gives all dates in the answer.
    pub at: Millis,
    pub answer: LastAnswer,
}

/// The answer, in a short form from which it can be made again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LastAnswer {
    Authorized {
        /// Bit n is set if there were too few of the nth license of the usage. At most
        /// [`crate::MAX_LICENSES_PER_INSTANCE`] = 64 bits.
        uncovered: u64,
        enforce_from: Option<Millis>,
        refused: Rare<RefusedLicense>,
    },
    CertificateRenewed,
    Refused(Box<Refusal>),
}

/// An instance of the original server whose product has a new instance on this restored server. Its old certificate
/// cannot be used again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readmitted {
    pub former: InstanceId,
}

/// A product instance. Its texts are shared, so that copies of the record are cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Instance {
    pub id: InstanceId,
    pub va: VirtualAccountId,
    pub udi: Arc<Udi>,
    /// `None`: the product does not share its host name.
    pub host_name: Option<Arc<str>>,
    pub product_type: Arc<str>,
    pub software_version: Arc<str>,
    pub registered: Millis,
    pub last_contact: Millis,
    pub certificate: IdCertificate,
    /// The token of the registration. A repeated registration with the same token and key is the same instance.
    pub token: TokenId,
    pub export_controlled: bool,
    /// (license, count), sorted by license, without zeros. At most [`crate::MAX_LICENSES_PER_INSTANCE`].
    pub usage: Arc<[(LicenseId, u64)]>,
    /// `None` before the first authorization.
    pub authorized_until: Option<Millis>,
    pub last_request: Option<LastRequest>,
    /// Additional devices, at most [`crate::MAX_DEVICES`]. `None` for the many products with one device.
    pub devices: Option<Arc<Vec<Device>>>,
    /// The location of the device, as administrators set it. If the device registers again, it keeps the location,
    /// except with another key in another virtual account.
    pub location: Option<Arc<str>>,
    /// The licenses that it took when there were too few.
    pub over_used: Rare<OverUsed>,
    /// The licenses in `usage` that it holds only while it renews them, or until a date.
    pub seats: Rare<Seat>,
    /// One for each of its devices that has sent requests.
    pub chains: Box<[Chain]>,
    pub duplicate: Option<Box<Duplicate>>,
    /// `None` for the many products without a user, a label and shared licenses.
    pub holder: Option<Arc<Holder>>,
    /// It has borrowed licenses, and is not expected back before this.
    pub away_until: Millis,
    /// One for each license in `usage` that can end.
    pub claims: Rare<Claim>,
    /// It is a job: it holds only seats, and vanishes with their lease.
    pub ephemeral: bool,
}

// With the two counters of its `Arc`, an instance fits a block of 384 bytes. The next size of the allocator is 448.
const _: () = assert!(size_of::<Instance>() + 16 <= 384);

/// For whom a product holds its licenses. See `holders.rs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    /// A name or a pseudonym. Can be empty.
    pub user: String,
    /// The group of products to which it belongs. Can be empty.
    pub label: String,
    /// The licenses that are not counted by instance, as their policy was at the last request.
    pub shared: Vec<(LicenseId, CountedBy)>,
    /// See [`crate::State::user_key`]. `None` if that is `user` itself.
    pub folded_user: Option<String>,
    /// Sorted.
    pub groups: Vec<GroupId>,
    /// The IP address of its last request. Empty unless a group has a subnet.
    pub address: String,
    /// The host, unless that is [`Instance::host_name`]: a job can have a name of its own, and a product can move.
    pub job_host: Option<Arc<str>>,
    /// What its token has fixed.
    pub has_fixed_user: bool,
    pub fixed_group: Option<GroupId>,
}

/// The place of a product among the holders of a license. See `paid.rs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub license: LicenseId,
    pub count: u64,
    /// The lowest use of the pool at a contact since it took `count`. So all up to a rank hold at most that many.
    pub rank: u64,
    /// Its last answer has told it to stop then. `None` for a seat.
    pub until: Option<Millis>,
}

/// A borrowed or limited license of an instance that was removed. The product may still use it, so it stays in use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unreturned {
    pub until: Millis,
    pub instance: InstanceId,
    pub license: LicenseId,
    /// The removed instance, with only this license.
    pub product: Instance,
    /// It is not borrowed, so an administrator can free it.
    pub held_back: bool,
}

/// A license that a product holds with a lease, or has borrowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat {
    pub license: LicenseId,
    pub since: Millis,
    /// The longest since the seat was taken, because the product may not have learned of a shorter one.
    pub lease_seconds: u64,
    /// The product had this license without a lease, and has not shown yet that it knows of one.
    pub unconfirmed: bool,
    /// It is borrowed until then, and has no lease.
    pub until: Option<Millis>,
    /// Its time before this is in a [`SeatUse`].
    pub summed: Millis,
}

impl Seat {
    /// The longest time, in seconds, for which a silent product may think that it has the seat.
    pub(crate) const fn believed(&self) -> u64 {
        if self.unconfirmed { AUTHORIZATION_LIFE / 1_000 } else { self.lease_seconds }
    }

    /// After how many milliseconds of silence a seat is freed. The margin is for a product whose clock is slow.
    #[must_use]
    pub const fn patience(lease_seconds: u64) -> u64 {
        lease_seconds * 1_100 + 1_000
    }
}

/// A second copy of a product instance runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Duplicate {
    /// The time of the last proof.
    pub seen: Millis,
    /// The licenses that are counted twice.
    pub doubled: Vec<LicenseId>,
}

/// A license that a product took although there were too few. See `over_use.rs`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OverUsed {
    pub license: LicenseId,
    pub count: u64,
    /// The [`Pool::shortages`] at that time. It counts only in this shortage.
    pub shortage: u64,
}

impl Instance {
    /// The number of its newest request. 0 before the first one.
    #[must_use]
    pub fn number(&self) -> u64 {
        self.last_request.as_ref().map_or(0, |last| last.number)
    }

    /// How many it has of a license.
    #[must_use]
    pub fn count(&self, license: LicenseId) -> u64 {
        self.usage.iter().find(|(used, _)| *used == license).map_or(0, |(_, count)| *count)
    }

    #[must_use]
    pub fn seat(&self, license: LicenseId) -> Option<&Seat> {
        self.seats.iter().find(|seat| seat.license == license)
    }

    pub(crate) fn claim(&self, license: LicenseId) -> Option<&Claim> {
        self.claims.iter().find(|claim| claim.license == license)
    }

    pub(crate) fn first_claim_end(&self) -> Option<Millis> {
        self.claims.iter().filter_map(|claim| claim.until).min()
    }

    /// Whether it has this license as a seat that it must renew.
    pub(crate) fn leases(&self, license: LicenseId) -> bool {
        self.leased().any(|seat| seat.license == license)
    }

    /// How often its use of a license is counted.
    pub(crate) fn copies(&self, license: LicenseId) -> u64 {
        1 + u64::from(self.duplicate.as_ref().is_some_and(|duplicate| duplicate.doubled.contains(&license)))
    }

    /// The seats that it must renew.
    pub fn leased(&self) -> impl Iterator<Item = &Seat> {
        self.seats.iter().filter(|seat| seat.until.is_none())
    }

    /// The dates on which its borrowed licenses end.
    pub fn borrowed(&self) -> impl Iterator<Item = Millis> {
        self.seats.iter().filter_map(|seat| seat.until)
    }

    /// The last of these dates, if all its licenses are borrowed.
    pub(crate) fn offline_until(&self) -> Option<Millis> {
        self.borrowed().max().filter(|_| self.borrowed().count() == self.usage.len())
    }

    /// The additional devices that it registered.
    #[must_use]
    pub fn devices(&self) -> &[Device] {
        self.devices.as_deref().map_or(&[], Vec::as_slice)
    }

    /// The identities of all its devices, with its own first.
    pub fn udis(&self) -> impl Iterator<Item = &Arc<Udi>> {
        std::iter::once(&self.udi).chain(self.devices().iter().map(|d| &d.udi))
    }

    /// The end of its authorization and of the grace period without contact.
    #[must_use]
    pub fn lapses_at(&self) -> Millis {
        self.last_contact
            .max(Millis(self.away_until.0.saturating_sub(RENEW_IN_COMPLIANCE)))
            .plus(AUTHORIZATION_LIFE + LAPSE_GRACE)
    }

    /// The day of its release: the first whole day (since the epoch) after [`Self::lapses_at`].
    pub(crate) fn lapse_day(&self) -> u64 {
        self.lapses_at().0 / Millis::DAY + 1
    }

    /// The day on which its ID certificate expires.
    pub(crate) const fn certificate_day(&self) -> u64 {
        self.certificate.not_after.0 / Millis::DAY
    }

    /// The day of its release or of the end of its certificate, if it does not renew.
    pub(crate) fn lost_day(&self) -> u64 {
        self.lapse_day().min(self.certificate_day())
    }
}

impl Instance {
    /// Shares equal texts and usage with the other instance, so that many instances of one product store them once.
    pub(crate) fn share_with(&mut self, other: &Self) {
        if self.usage == other.usage {
            self.usage = other.usage.clone();
        }
        if self.product_type == other.product_type {
            self.product_type = other.product_type.clone();
        }
        if self.software_version == other.software_version {
            self.software_version = other.software_version.clone();
        }
    }
}
