//! The certificates for products and for browsers, and their keys.

use super::{SERVER_CERTIFICATE_EXPIRING, SERVER_CERTIFICATE_RENEWAL};
use crate::basics::{Millis, VendorId};
use crate::secrets::Sealed;
use serde::{Deserialize, Serialize};

/// The names in the certificate for products: the common name, and all names and addresses of the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerNames {
    pub common_name: String,
    /// Sorted, without duplicates. The common name is one of them.
    pub hosts: Vec<String>,
}

/// The certificate request for the product ports, which central must sign.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerRequest {
    pub names: ServerNames,
    /// PKCS#10 (RFC 2986), DER.
    pub csr: Vec<u8>,
}

/// A certificate that central must sign in its next response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WantedCertificate {
    pub names: ServerNames,
    /// PKCS#10 (RFC 2986), DER.
    pub csr: Vec<u8>,
    /// Encrypted for [`ServerCertificate::KEY_CONTEXT`].
    pub key: Sealed,
    pub since: Millis,
}

/// A certificate that central has signed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CurrentCertificate {
    pub names: ServerNames,
    /// DER: the certificate of the server, and the one of its issuer, which products identify by its fingerprint.
    pub chain: Vec<Vec<u8>>,
    /// Encrypted for [`ServerCertificate::KEY_CONTEXT`].
    pub key: Sealed,
    pub not_after: Millis,
}

impl CurrentCertificate {
    /// The CA certificate for the server's key, and its issuer. With these, the server certifies its names itself.
    /// `None` if central has given no such certificate, or if products of the prototype need the way to the vendor root.
    #[must_use]
    pub fn delegation(&self) -> Option<(&[u8], &[u8])> {
        let [_, delegate, issuer] = self.chain.as_slice() else { return None };
        Some((delegate, issuer))
    }
}

/// The certificate from central for a request, without changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedCertificate {
    pub chain: Vec<Vec<u8>>,
    pub not_after: Millis,
}

/// Signs the certificates of nodes and administrators, and the one for browsers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterCa {
    /// DER.
    pub certificate: Vec<u8>,
    /// Its key, certified by the previous CA, for clients that know only that one. Then the key of that CA, and so on.
    pub bridges: Vec<Vec<u8>>,
    /// Encrypted for [`ServerCertificate::CA_KEY_CONTEXT`].
    pub key: Sealed,
}

/// The key with which the server signs its documents for central. Central identifies the server by it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerKey {
    /// Encrypted for [`ServerCertificate::OWN_KEY_CONTEXT`].
    pub key: Sealed,
    /// The former public keys, oldest first, each with its signature over the next. Central may know only an old one.
    pub before: Vec<Vec<u8>>,
}

/// There is one record. Before central has signed a certificate, products receive one of the cluster CA.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerCertificate {
    pub wanted: Option<WantedCertificate>,
    pub current: Option<CurrentCertificate>,
    /// The key of `current` is not safe any more.
    pub renew: bool,
    pub own_key: Option<ServerKey>,
    /// `None`: the first one, which only the nodes store.
    pub cluster_ca: Option<ClusterCa>,
    /// The vendor whose central has issued `current`. Only this one is asked for the next.
    pub vendor: VendorId,
}

impl ServerCertificate {
    pub const KEY_CONTEXT: &'static str = "server tls key";
    pub const OWN_KEY_CONTEXT: &'static str = "server key";
    pub const CA_KEY_CONTEXT: &'static str = "cluster ca key";

    /// The certificate of the CA at central that issues only for this server.
    #[must_use]
    pub fn issuer(&self) -> Option<&[u8]> {
        self.current.as_ref()?.chain.last().map(Vec::as_slice)
    }

    /// Whether this vendor's central is asked for the next certificate. The first one can come from any vendor.
    #[must_use]
    pub fn is_issued_by(&self, vendor: VendorId) -> bool {
        self.current.is_none() || self.vendor == vendor
    }

    /// Whether the current one is the last from a central, because its vendor was removed.
    #[must_use]
    pub fn is_last(&self) -> bool {
        self.current.is_some() && self.vendor == VendorId::REMOVED
    }

    /// Whether a new certificate must be requested at `now`, for a server with these names.
    #[must_use]
    pub fn lacks(&self, names: &ServerNames, now: Millis) -> bool {
        if self.is_last() {
            return false;
        }
        // The first request does not change with the names, because products then identify the server by its issuer.
        if let Some(wanted) = &self.wanted {
            return self.current.is_some() && wanted.names != *names;
        }
        let fresh = |c: &CurrentCertificate| now.plus(SERVER_CERTIFICATE_RENEWAL) < c.not_after;
        self.renew || !self.current.as_ref().is_some_and(|current| current.names == *names && fresh(current))
    }

    /// Whether the current one expires so soon that an alert is needed.
    #[must_use]
    pub fn expiring(&self, now: Millis) -> bool {
        !self.is_last()
            && self.current.as_ref().is_some_and(|current| now.plus(SERVER_CERTIFICATE_EXPIRING) >= current.not_after)
    }
}

/// There is at most one record. Without it, browsers receive a certificate of the cluster CA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrowserCertificate {
    pub common_name: String,
    /// The names and addresses in the certificate.
    pub hosts: Vec<String>,
    /// The chain as DER, with the server's certificate first.
    pub chain: Vec<Vec<u8>>,
    /// Encrypted for [`BrowserCertificate::KEY_CONTEXT`].
    pub key: Sealed,
    /// When the first certificate in the chain to expire does so.
    pub not_after: Millis,
    pub imported: Millis,
}

impl BrowserCertificate {
    pub const KEY_CONTEXT: &'static str = "browser tls key";

    /// Whether it expires so soon that an alert is needed.
    #[must_use]
    pub fn expiring(&self, now: Millis) -> bool {
        now.plus(SERVER_CERTIFICATE_EXPIRING) >= self.not_after
    }
}
