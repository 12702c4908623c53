//! Product instances, and what they say about themselves.

use super::{Chain, LAPSE_GRACE, Link, RENEW_IN_COMPLIANCE};
use crate::basics::{
    AUTHORIZATION_LIFE, Digest32, FEW, GroupId, InstanceId, LicenseId, Millis, Rare, Refusal, RefusedLicense, TokenId,
    VirtualAccountId,
};
use crate::history::{Subject, Subjects};
use crate::pools::Pool;
use crate::seats::{Claim, Seat};
use crate::terms::CountedBy;
use crate::tokens::Token;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use smol_str::SmolStr;
use std::sync::Arc;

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

/// For whom a product holds its licenses. See `allocation/holders.rs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    /// A name or a pseudonym. Can be empty.
    pub user: String,
    /// The group of products to which it belongs. Can be empty.
    pub label: String,
    /// The licenses that it shares with other instances, as their policy was at the last request.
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
    /// A product and its runs have the same number, and share the licenses that are counted by instance. 0: none.
    pub installation: u64,
}

/// What entitles a run to register.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunOrigin {
    /// A token that is not for jobs. See [`Holder::installation`] and [`crate::RunHost::host`].
    Token { hash: Digest32, installation: u64, host: u64 },
    /// The key of a registered product.
    Product { instance: InstanceId, key_hash: Digest32 },
}

/// The version that uses one license, if the processes of a product have different ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    pub tag: String,
    pub software_version: String,
    /// Can be empty.
    pub release_date: String,
}

/// A second copy of a product instance runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Duplicate {
    /// The time of the last proof.
    pub seen: Millis,
    /// The licenses that are counted twice.
    pub doubled: Vec<LicenseId>,
}

/// A license that a product took although there were too few. See `pools/overage.rs`.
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

    /// How often its use of a license is counted.
    pub(crate) fn copies(&self, license: LicenseId) -> u64 {
        1 + u64::from(self.duplicate.as_ref().is_some_and(|duplicate| duplicate.doubled.contains(&license)))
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

    /// How much of a license the product over-uses.
    pub(crate) fn over_used(&self, pool: &Pool) -> u64 {
        let present = |over: &&OverUsed| (over.license, over.shortage) == (pool.license, pool.shortages);
        let short = pool.out_of_compliance_since.is_some();
        self.over_used.iter().find(present).filter(|_| short).map_or(0, |over| over.count)
    }

    /// The shortage in which the product has over-used a license.
    #[must_use]
    pub fn over_used_in(&self, license: LicenseId) -> Option<u64> {
        self.over_used.iter().find(|over| over.license == license).map(|over| over.shortage)
    }

    /// The name for people: the host name or the device identity.
    #[must_use]
    pub fn name(&self) -> String {
        instance_name(self.host_name.as_deref(), &self.udi)
    }

    /// The subjects for an event about this instance.
    pub(crate) fn subjects(&self) -> Subjects {
        SmallVec::from([Subject::Instance(self.id), Subject::VirtualAccount(self.va)])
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

/// The facts of a new or repeated registration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registered {
    pub instance: InstanceId,
    pub va: VirtualAccountId,
    /// The registration already existed, with the same token and key. Only the time of the last contact was changed.
    pub repeated: bool,
    pub export_controlled: bool,
    /// The stored certificate. A repeated registration keeps the serial number and dates of the first one.
    pub certificate: IdCertificate,
}

impl Token {
    /// What a new instance keeps of the token, which it may outlive.
    pub(crate) fn holder(&self) -> Option<Arc<Holder>> {
        Holder::fixed(&self.user, self.group)
    }
}

impl Holder {
    /// The holder of a new instance. `None` if neither a user nor a group is fixed.
    pub(crate) fn fixed(user: &str, group: Option<GroupId>) -> Option<Arc<Self>> {
        let holder =
            Self { user: user.to_owned(), has_fixed_user: !user.is_empty(), fixed_group: group, ..Self::default() };
        (holder != Self::default()).then(|| Arc::new(holder))
    }
}

/// What a product says about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sender {
    /// The link in the last answer that it received. `None`: it keeps no links.
    pub link: Option<Link>,
    /// The seats whose lease has not ended, by entitlement tag. `None`: it cannot renew seats.
    pub seats: Option<Vec<(String, u64)>>,
    /// The device that sends, if the product is a cluster.
    pub device: Option<Box<Udi>>,
    /// It will have no network for this many days, and borrows its licenses.
    pub borrow_days: Option<u64>,
    /// See [`Holder`].
    pub user: String,
    pub label: String,
    /// Empty: as before.
    pub software_version: String,
    /// The day on which this version was released. Can be empty.
    pub release_date: String,
    /// It joins the queue, or stays there, if too few seats are free.
    pub waits: bool,
    /// Its IP address.
    pub address: Option<String>,
    /// The host on which it now runs. An empty one withdraws its host names.
    pub host: Option<String>,
    /// The machine for which licenses per device count.
    pub machine: Option<String>,
    /// It stops after the term and its grace period under every policy. From data version 12 on, all products do, and
    /// this only adds that a license which never had a term is denied.
    pub enforces: bool,
    /// It has stopped using its borrowed licenses offline. It keeps those that it requests, so a seat becomes a lease
    /// without a moment in which a waiter could take it.
    pub ends_borrowing: bool,
    /// It is one run that needs a license which is counted by run, and this is the lease of that license. Otherwise 0.
    pub run_lease: u64,
    /// They replace its version and release date for some licenses.
    pub releases: Vec<Release>,
    /// What older agents have sent as `machine` on the same machine.
    pub former_machines: Vec<String>,
}

impl Sender {
    /// The version and the release date by which a license of `instance` is judged.
    #[must_use]
    pub fn release_for<'a>(&'a self, instance: &'a Instance, tag: &str) -> (&'a str, &'a str) {
        match self.releases.iter().find(|release| release.tag == tag) {
            Some(release) => (&release.software_version, &release.release_date),
            None => (&instance.software_version, &self.release_date),
        }
    }
}

pub(crate) fn instance_name(host_name: Option<&str>, udi: &Udi) -> String {
    match host_name {
        Some(host) if !host.is_empty() => host.to_owned(),
        _ => format!("UDI_PID:{};UDI_SN:{};", udi.pid, udi.sn),
    }
}

/// Counts, sorted by license.
pub(crate) type Counts = SmallVec<(LicenseId, u64), FEW>;
