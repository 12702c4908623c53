//! The caller of a call, and its request id.

use license::{Action, Digest32, Place, RequestId, Rights, Role, State};
use machine::{LocalUser, SUDO_USER_KEY};
use net::{AdminError, Kind};
use operations::{ACTOR_KEY, ROLE_KEY};
use pki::ca::{certificate_key, uris};
use pki::{equal_secrets, sha256};
use prost::Message;
use tonic::Request;
use tonic::metadata::MetadataMap;

/// Metadata of a call: 128 random bits in hex from the caller. They identify a repeated change. A different call of the
/// same caller with the same id is refused.
pub const REQUEST_ID_KEY: &str = "licraft-request-id";

/// The prefix of the URI in the certificate of a remote administrator. The name of the identity follows.
pub const ADMIN_URI: &str = "licraft:admin:";

/// The other side of an admin connection. The kernel or a certificate proves its identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Peer {
    /// A process on this machine that may open the socket.
    Local(LocalUser),
    /// A remote administrator: the name and the hash of the key in the certificate. Each call checks the record.
    Remote { name: String, key_hash: Digest32 },
    /// A member of the cluster that forwards the calls of its own callers, and its current and former keys.
    Node { node: u64, name: String, witness: bool, keys: Vec<Digest32> },
    /// A node of the cluster. This node has just joined and knows no members, so only the certificate identifies it.
    Founder { node: u64 },
}

impl Peer {
    /// The remote administrator with this certificate (DER, leaf). `None` if it is not from an admin identity.
    #[must_use]
    pub fn remote(leaf: &[u8]) -> Option<Self> {
        let uris = uris(leaf).ok()?;
        let name = uris.iter().find_map(|uri| uri.strip_prefix(ADMIN_URI))?.to_owned();
        Some(Self::Remote { name, key_hash: certificate_key(leaf).ok()?.hash() })
    }

    /// Whether the connection may stay open. A revoked administrator must not block a connection forever.
    #[must_use]
    pub fn is_known(&self, state: &State) -> bool {
        match self {
            Self::Remote { name, key_hash } => remote_role(name, key_hash, state).is_ok(),
            _ => true,
        }
    }
}

/// The current role of a remote administrator. Revoked and expired identities have none.
pub fn remote_role(name: &str, key_hash: &Digest32, state: &State) -> Result<Role, AdminError> {
    let known = state.admin_identity(name).filter(|i| equal_secrets(&i.key_hash, key_hash));
    let denied = |why: &str| {
        Err(AdminError::new(Kind::Denied, format!("the admin identity \"{name}\" is not valid"))
            .because(why)
            .hint("create a new one")
            .with("admin-identity create"))
    };
    match known {
        None => denied("it was revoked"),
        Some(identity) if !identity.live(state.now()) => denied("it has expired"),
        Some(identity) => Ok(identity.role),
    }
}

/// The caller of a request. The guard adds it to each request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// `uid 0`, `ann via sudo`, `admin ops`. It is the same, no matter which node receives the call.
    pub name: String,
    /// The name in events and the audit log: the caller, and the node that forwarded the call.
    pub actor: String,
    pub rights: Rights,
    /// The hint if the permissions are not sufficient.
    hint: &'static str,
}

/// The proof that a caller may do something in a place. Only the check creates it, and every change needs it.
#[derive(Debug)]
pub struct Permit(());

const ASK: &str = "ask a system administrator for a role that allows it";
const THROUGH_WITNESS: &str = "run this command on a data node; a witness cannot make changes";
const THROUGH_MOVED_NODE: &str = "this node has moved: first acknowledge the alert about it in the web UI, or on the \
                                  active node with `licraft alert ack node-moved NODE`";

impl Caller {
    #[must_use]
    pub fn new(name: String, rights: Rights) -> Self {
        Self { actor: name.clone(), name, rights, hint: ASK }
    }

    /// Sets the hint for missing permissions.
    #[must_use]
    pub fn hint(self, hint: &'static str) -> Self {
        Self { hint, ..self }
    }

    /// The caller of a request.
    ///
    /// # Errors
    /// When the request has no checked caller.
    pub fn behind<T>(request: &Request<T>) -> Result<Self, AdminError> {
        let caller = request.extensions().get::<Self>().cloned();
        caller.ok_or_else(|| AdminError::new(Kind::Internal, "the call did not pass the guard"))
    }

    /// # Errors
    /// When the caller may not do `action` in `place`.
    pub fn permit(&self, action: Action, place: Place, state: &State) -> Result<Permit, AdminError> {
        let Some(role) = self.rights.lacking(action, place, state) else { return Ok(Permit(())) };
        if [THROUGH_WITNESS, THROUGH_MOVED_NODE].contains(&self.hint) {
            // The node that has forwarded the call is the cause, not the caller's role.
            return Err(AdminError::new(Kind::Denied, self.hint));
        }
        let why = match role.may(action) {
            true => format!("the caller has the role {role} for other accounts only"),
            false => {
                let fits = |known: &Role| known.may(action) && (known.is_for_server() || !role.is_for_server());
                let roles = Role::ALL.into_iter().filter(fits).map(|role| role.as_str());
                format!("it needs the role {}, and the caller has {role}", roles.collect::<Vec<_>>().join(" or "))
            }
        };
        Err(AdminError::new(Kind::Denied, format!("{} does not have permission to do this", self.actor))
            .because(why)
            .hint(self.hint))
    }

    /// The check before a large request is read, when its place is not known yet.
    ///
    /// # Errors
    /// When the caller's role allows `action` nowhere.
    pub fn check_role(&self, action: Action, state: &State) -> Result<(), AdminError> {
        match self.rights.lacking(action, Place::Server, state) {
            Some(role) if !role.may(action) => self.permit(action, Place::Server, state).map(drop),
            _ => Ok(()),
        }
    }

    /// [`Self::check_role`] for the changes whose request can be a file or a long list. `path` is that of gRPC.
    ///
    /// # Errors
    /// When the caller's role allows the call nowhere.
    pub fn check_before_reading(&self, path: &str, state: &State) -> Result<(), AdminError> {
        let action = match path.strip_prefix("/licraft.admin.").unwrap_or_default() {
            "Sync/ImportResponse" | "Conversions/Add" | "Conversions/Start" => Action::Synchronize,
            "Instances/Answer" | "Rules/Diff" | "Rules/Apply" | "Groups/Set" | "Groups/SetExternal" | "Groups/Add"
            | "Groups/Remove" => Action::ManageInstances,
            "Settings/SetSeveral" | "Notices/Set" => Action::ManageSettings,
            "Users/Create" | "Users/SetRole" => Action::ManageUsers,
            _ => return Ok(()),
        };
        self.check_role(action, state)
    }

    /// Users may change their own data. Other changes of users need the same permission as in [`Self::permit`].
    ///
    /// # Errors
    /// When the data belongs to another user, and the caller may not change users.
    pub fn permit_user(&self, name: &str, state: &State) -> Result<Permit, AdminError> {
        match self.rights.is_user(name) {
            true => Ok(Permit(())),
            false => self.permit(Action::ManageUsers, Place::Server, state),
        }
    }

    /// The caller from `peer`. Only members of the cluster and root can name another caller. A
    /// witness and a node that may be a copy are not trusted with changes, so their callers may only read.
    pub fn of(peer: &Peer, metadata: &MetadataMap, state: &State) -> Result<Self, AdminError> {
        match peer {
            // Only root and the group can open the socket. Both administer this machine.
            Peer::Local(user) => {
                let actor = user.actor(text(metadata, SUDO_USER_KEY).as_deref());
                Ok(Self::new(actor, Rights::on_server(Role::SystemAdministrator)))
            }
            Peer::Remote { name, key_hash } => {
                Ok(Self::new(format!("admin {name}"), Rights::on_server(remote_role(name, key_hash, state)?)))
            }
            Peer::Founder { node } => {
                Ok(Self::new(format!("node {node}"), Rights::on_server(Role::SystemAdministrator)))
            }
            // The node or its key may have been removed since the connection was opened.
            Peer::Node { node, name, keys, .. } if !state.member(*node).is_some_and(|m| m.is_known_by(keys)) => {
                Err(AdminError::new(Kind::Denied, format!("{name} is not a member of the cluster")))
            }
            Peer::Node { name, witness, .. } => {
                let caller = text(metadata, ACTOR_KEY);
                let role = metadata.get(ROLE_KEY).and_then(|v| v.to_str().ok()).and_then(Role::named);
                match (caller, role) {
                    (Some(caller), Some(role)) => {
                        let (role, hint) = match role {
                            _ if *witness => (Role::ReadOnly, THROUGH_WITNESS),
                            _ if state.unconfirmed_move(name).is_some() => (Role::ReadOnly, THROUGH_MOVED_NODE),
                            role => (role, ASK),
                        };
                        let rights = Rights::on_server(role);
                        Ok(Self { actor: format!("{caller} via {name}"), name: caller, rights, hint })
                    }
                    _ => Err(AdminError::new(Kind::Denied, format!("{name} does not say for whom it asks"))),
                }
            }
        }
    }
}

fn text(metadata: &MetadataMap, key: &str) -> Option<String> {
    String::from_utf8(metadata.get_bin(key)?.to_bytes().ok()?.to_vec()).ok()
}

/// The name of the call: a gRPC method, a REST call, or the URL of a form. It is added to each request, next to the
/// [`Caller`].
#[derive(Clone, Debug)]
pub struct Called(pub String);

/// The id that identifies a repeated `request`. `None` if the caller has sent no id.
///
/// # Errors
/// When the id is malformed.
pub fn request_id<T: Message>(request: &Request<T>) -> Result<Option<RequestId>, AdminError> {
    let Some(value) = request.metadata().get(REQUEST_ID_KEY) else { return Ok(None) };
    let given = value.to_str().ok().and_then(|text| u128::from_str_radix(text, 16).ok()).ok_or_else(|| {
        AdminError::new(Kind::Invalid, format!("`{REQUEST_ID_KEY}` must be up to 32 hexadecimal digits"))
    })?;
    let extensions = request.extensions();
    let (Some(caller), Some(Called(called))) = (extensions.get::<Caller>(), extensions.get()) else {
        return Err(AdminError::new(Kind::Internal, "the request does not name its caller and call"));
    };
    let given = given.to_be_bytes();
    let whose = sha256(&[&given, caller.name.as_bytes()].concat());
    let key = whose.iter().take(16).fold(0, |key, byte| (key << 8) | u128::from(*byte));
    // The message may contain a password. The stored digest does not reveal it, because the id is not stored.
    let digest = sha256(&[&given, called.as_bytes(), &[0], &request.get_ref().encode_to_vec()].concat());
    Ok(Some(RequestId { key, digest }))
}
