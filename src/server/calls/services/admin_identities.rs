//! Admin identities: certificates for administrators on other machines, whose keys never leave these machines.

use super::page;
use crate::caller::ADMIN_URI;
use crate::service::{Call, Service};
use crate::view::missing;
use license::{ADMIN_IDENTITY_DAYS, Action, CERTIFICATE_BACKDATE, Command, Millis, Place};
use net::{AdminError, Kind};
use pki::ca::{Authority, Leaf, Purpose, certificates_pem, csr_public_key};
use pki::random;
use proto::admin::*;
use proto::time;
use std::sync::Arc;
use tonic::Request;

impl proto::calls::AdminIdentities for Service {
    async fn list(&self, request: Request<ListAdminIdentitiesRequest>) -> Result<ListAdminIdentitiesReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        let state = self.state();
        call.permit(Action::Look, &state)?;
        let (admin_identities, total) = page(state.admin_identities().map(|one| message(one, self.now())), &asked)?;
        Ok(ListAdminIdentitiesReply { admin_identities, total })
    }

    async fn show(&self, request: Request<AdminIdentityRef>) -> Result<AdminIdentity, AdminError> {
        let (call, AdminIdentityRef { name }) = Call::split(request)?;
        let state = self.state();
        call.permit(Action::Look, &state)?;
        let unknown = || missing("admin identity", &name, "admin-identity list");
        Ok(message(state.admin_identity(&name).ok_or_else(unknown)?, self.now()))
    }

    /// The record contains only the key, so a repeated call may return another certificate.
    async fn create(
        &self,
        request: Request<CreateAdminIdentityRequest>,
    ) -> Result<CreateAdminIdentityReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        call.permit(Action::ManageUsers, &self.state())?;
        let role = asked.role().known().unwrap_or(license::Role::ReadOnly);
        let authority = self.authority()?;
        let wrong = || AdminError::new(Kind::Invalid, "the request for the key is not PKCS#10 in PEM");
        let blocks = input::pem::blocks(asked.csr.as_bytes()).map_err(|why| wrong().because(why.to_string()))?;
        let csr = blocks.into_iter().find(|block| block.label.ends_with("CERTIFICATE REQUEST")).ok_or_else(wrong)?.der;
        let unusable = |e: pki::PkiError| {
            AdminError::new(Kind::Invalid, "the certificate could not be created").because(e.to_string())
        };
        let key_hash = csr_public_key(&csr).map_err(unusable)?.hash();
        let days = if asked.days == 0 { ADMIN_IDENTITY_DAYS } else { asked.days };
        let now = self.now();
        let expires = now.plus(days.saturating_mul(Millis::DAY));
        let command = Command::CreateAdminIdentity { name: asked.name.clone(), role, key_hash, expires };
        self.change(&call, |view| Ok((view.permit(Action::ManageUsers, Place::Server)?, command))).await?;
        // From the record, so that a repeated call has the same end date.
        let known = self.state().admin_identity(&asked.name).filter(|known| known.key_hash == key_hash).cloned();
        let expires =
            known.ok_or_else(|| AdminError::new(Kind::NotFound, "the identity was revoked in the meantime"))?.expires;
        let leaf = Leaf {
            common_name: asked.name.clone(),
            purpose: Purpose::Client,
            hosts: Vec::new(),
            uris: vec![format!("{ADMIN_URI}{}", asked.name)],
            serial: random::bytes(),
            not_before: Millis(now.0.saturating_sub(CERTIFICATE_BACKDATE)),
            not_after: expires,
            crl: None,
        };
        let certificate = authority.issue_leaf(&csr, &leaf).map_err(unusable)?;
        Ok(CreateAdminIdentityReply {
            certificate: certificates_pem([&*certificate]),
            cluster_ca: certificates_pem([authority.cert_der()]),
            expires: time(expires),
            name: asked.name,
        })
    }

    async fn revoke(&self, request: Request<AdminIdentityRef>) -> Result<(), AdminError> {
        let (call, AdminIdentityRef { name }) = Call::split(request)?;
        let command = Command::RevokeAdminIdentity { name };
        self.change(&call, |view| Ok((view.permit(Action::ManageUsers, Place::Server)?, command))).await?;
        Ok(())
    }
}

impl Service {
    /// The certificate of the cluster CA (DER), with which clients verify the nodes.
    ///
    /// # Errors
    /// When this node does not have it.
    pub fn cluster_ca(&self) -> Result<Vec<u8>, AdminError> {
        Ok(self.authority()?.cert_der().to_vec())
    }

    fn authority(&self) -> Result<Arc<Authority>, AdminError> {
        self.own_authority().ok_or_else(|| {
            AdminError::new(Kind::State, "this node does not have the key of the cluster CA")
                .hint("run this command on a data node of the cluster")
        })
    }
}

fn message(identity: &license::AdminIdentity, now: Millis) -> AdminIdentity {
    AdminIdentity {
        name: identity.name.clone(),
        role: Role::from(identity.role).into(),
        expired: !identity.live(now),
        expires: time(identity.expires),
        created: time(identity.created),
        created_by: identity.created_by.clone(),
    }
}
