//! What every subject uses: ids and time, the checks of texts, and the two ways to say no. A [`Refusal`] rejects a
//! whole command, which then changes nothing. A [`Denial`] withholds one license, while the rest of the request goes
//! on.

mod denial;
mod ids;
pub(crate) mod inputs;
mod limits;
mod names;
mod rare;
mod refusal;

pub use denial::{Cause, Denial, RefusedLicense};
pub(crate) use ids::PoolKey;
pub use ids::{
    AccountId, Digest32, EventSeq, GroupId, InstanceId, LicenseId, Millis, Place, TokenId, VendorId, VirtualAccountId,
};
pub use limits::{
    AUTHORIZATION_LIFE, CERTIFICATE_BACKDATE, CERTIFICATE_LIFE, CERTIFICATE_SKEW, FORGET_PER_APPLY, MARKS_PER_APPLY,
    MAX_BLOB, MAX_CHAIN, MAX_COUNT, MAX_LICENSES_PER_INSTANCE, MAX_MESSAGE, MAX_NAME, MAX_PEM, MAX_TAG, MAX_TEXT,
    RESERVED_ACTORS,
};
pub(crate) use limits::{DENIAL_MEMORY, FEW, LOCKOUT_MEMORY};
pub(crate) use names::names;
pub use rare::Rare;
pub use refusal::{Reason, Refusal};
pub(crate) use refusal::{at, invalid, refuse};
