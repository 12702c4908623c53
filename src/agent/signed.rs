//! Keeps the signed bytes of the last authorization, and checks the stored state against them.

use crate::message::{Answer, AnswerBody, LicenseAnswer, SignedAnswer};
use crate::proof::Genuine;
use crate::record::{Authorization, Record};
use crate::trust::untrusted;
use crate::{AgentError, Core, Now};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Signed {
    pub answer: SignedAnswer,
    /// The chain of its signer. Later answers can have another one.
    pub chain: Arc<[String]>,
    /// The instance that the product has become since, at a restored server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub came_back_as: Option<String>,
    #[serde(skip)]
    pub genuine: Genuine,
}

/// An answer that has passed all checks.
pub(super) struct Verified {
    pub answer: Answer<'static>,
    /// For an authorization.
    pub signed: Option<Box<Signed>>,
}

impl Core {
    /// Checks an answer with its proofs. One that fails changes nothing.
    pub(super) fn verify(
        &mut self,
        body: SignedAnswer,
        request: &[u8; 32],
        newcomer: bool,
    ) -> Result<Verified, AgentError> {
        let mut trust = self.record.trust.clone();
        let answer = trust.verify(&body.jws, request, newcomer, self.record.time.newest)?;
        let signed = match &answer.body {
            AnswerBody::Authorized(authorized) if !self.simulated => {
                let genuine = trust.proofs(&body, &authorized.licenses)?;
                Some(Box::new(Signed { answer: body, chain: trust.chain.clone(), came_back_as: None, genuine }))
            }
            _ => None,
        };
        if let Some(update) = &answer.tls_ca {
            self.unsaved |= self.record.learn_tls_ca(update)?;
        }
        self.record.trust = trust;
        Ok(Verified { answer, signed })
    }
}

impl Authorization {
    /// Whether it claims nothing beyond `signed`. It has less after the product has given something back.
    fn is_within(&self, signed: &Self) -> bool {
        let mut granted = signed.licenses.iter();
        let covers = |granted: &LicenseAnswer<'static>, held: &LicenseAnswer<'static>| {
            *held == LicenseAnswer { count: held.count.min(granted.count), ..granted.clone() }
        };
        (self.status, self.authorized, self.enforce_from) == (signed.status, signed.authorized, signed.enforce_from)
            && self.expires <= signed.expires
            && self.next_contact <= signed.next_contact
            && self.licenses.iter().all(|held| granted.any(|granted| covers(granted, held)))
    }
}

impl Record {
    /// Drops an authorization that was changed. The agent then asks at once, and also if a required proof is missing.
    pub(super) fn check_authorization(&mut self, now: Now) {
        if let Err(error) = self.check_signed() {
            let why = format!("the stored licenses were changed, so there are none until the next answer ({error})");
            self.last_failure = Some((self.time.at(now), why));
            (self.wanted, self.authorization, self.in_doubt) = (Some(self.wanted()), None, true);
        }
        self.in_doubt |= self.needs_proof && self.licenses().iter().any(|one| self.proof(&one.tag).is_none());
    }

    fn check_signed(&mut self) -> Result<(), AgentError> {
        let Some(stored) = &mut self.authorization else { return Ok(()) };
        // An older agent has kept no bytes.
        let Some(mut signed) = stored.signed.take() else { return Ok(()) };
        let (answer, trust) = self.trust.verify_stored(&signed.answer.jws, &signed.chain)?;
        let AnswerBody::Authorized(answer) = answer.body else { return Err(untrusted("it has the wrong type")) };
        let instance = signed.came_back_as.as_deref().unwrap_or(&answer.instance);
        let registration = self.registration.as_mut().filter(|registration| registration.instance == instance);
        let registration = registration.ok_or_else(|| untrusted("it is for another instance"))?;
        registration.export_controlled &= answer.export_controlled;
        signed.genuine = trust.proofs(&signed.answer, &answer.licenses)?;
        if !stored.is_within(&answer.into()) {
            return Err(untrusted("the state claims more than the server has signed"));
        }
        stored.signed = Some(signed);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exchange::Job;
    use crate::record::Wanted;
    use crate::trust::decode;
    use crate::{RootPin, Setup};
    use serde_json::{Value, json};
    use std::sync::LazyLock;

    static VECTORS: LazyLock<Value> =
        LazyLock::new(|| serde_json::from_str(include_str!("../../tests/data/vectors/product/proofs.json")).unwrap());

    fn open(state: Option<&[u8]>, case: &Value) -> Core {
        let mut setup = Setup::parse("url=https://s pid=P sn=1 product_type=P software_version=1".split(' ')).unwrap();
        setup.settings.root = Some(RootPin::Certificate(decode(VECTORS["vendor_root"].as_str().unwrap()).unwrap()));
        setup.require_proof = case["require_proof"] == true;
        setup.software_version = case["software_version"].as_str().map(Into::into);
        setup.release_date = case["release_date"].as_str().map(Into::into);
        Core::open_with(state, setup, Now { wall: case["time"].as_u64().unwrap(), uptime: 0, boot: 1 }).unwrap()
    }

    /// A registered product that has received the answer with these proofs.
    fn answered(case: &Value, proofs: Value) -> Result<Core, AgentError> {
        let (mut core, mut body) = (open(None, case), VECTORS["answer"].clone());
        let registration = json!({"instance": "1", "account": "", "virtual_account": "", "registered": 0,
            "export_controlled": false, "certificate": {"der": "", "not_before": case["time"], "not_after": 0}});
        core.record.registration = serde_json::from_value(registration).unwrap();
        core.record.open(Wanted::RenewAuthorization);
        body["proofs"] = proofs;
        let request = crypto::sha256(VECTORS["request_payload"].as_str().unwrap().as_bytes());
        let verified = core.verify(serde_json::from_value(body).unwrap(), &request, false)?;
        core.accept(&Job::Numbered, verified, None).map(|()| core)
    }

    #[test]
    fn each_proof_that_is_not_genuine_is_refused_for_its_reason() {
        for check in VECTORS["checks"].as_array().unwrap() {
            let said = answered(&VECTORS["cases"][0], check["proofs"].clone())
                .map_or_else(|error| error.to_string(), |_| "accepted".into());
            assert!(said.contains(check["refuse"].as_str().unwrap_or("accepted")), "{}: {said}", check["description"]);
        }
    }

    #[test]
    fn each_case_shows_what_was_sold_also_after_a_restart() {
        for case in VECTORS["cases"].as_array().unwrap() {
            let proofs =
                case["proof"].as_str().map(|jws| json!({"chain": VECTORS["chain"], "licenses": {"BASE": jws}}));
            let core = answered(case, proofs.into()).unwrap();
            let status = core.status(core.now);
            for (name, value) in case["expect"].as_object().unwrap() {
                assert_eq!(json!(status.licenses[0])[name], *value, "{name} in {case}");
            }
            assert_eq!(status.may_restrict, case["may_restrict"], "{case}");
            assert_eq!(open(Some(&core.state().unwrap()), case).status(core.now), status);
        }
    }

    #[test]
    fn a_state_that_claims_more_has_no_license_and_asks_at_once() {
        let case = &VECTORS["cases"][0];
        let core = answered(case, VECTORS["checks"][0]["proofs"].clone()).unwrap();
        let after = |pointer: &str, value: Value| {
            let mut state = json!(core.record);
            *state.pointer_mut(pointer).unwrap() = value;
            let opened = open(Some(state.to_string().as_bytes()), case);
            (opened.status(core.now), opened.due_in(core.now))
        };
        let license = &core.record.licenses()[0];
        for (pointer, value) in [
            ("/authorization/licenses/0/count", json!(21)),
            ("/authorization/licenses/0/tag", json!("GOLD")),
            ("/authorization/licenses", json!([license, license])),
            ("/authorization/expires", json!(1_u64 << 50)),
            ("/authorization/next_contact", json!(1_u64 << 50)),
            ("/registration/instance", json!("2")),
            ("/trust/account", json!("licraft:account:8")),
        ] {
            let (status, due) = after(pointer, value);
            assert_eq!((status.licenses.len(), due), (0, 0), "{pointer}");
            assert!(status.last_failure.unwrap().contains("were changed"));
        }
        let (less, due) = after("/authorization/licenses/0/count", json!(3));
        assert_eq!((less.count("BASE"), due > 0), (3, true));
        assert_eq!(
            after("/registration/export_controlled", json!(true)).0.export_controlled_functionality,
            "Not allowed"
        );
    }

    #[test]
    fn wrong_settings_are_named() {
        for (setting, why) in [
            ("require_proof=yes", "true or false"),
            ("require_proof=true", "no root"),
            ("root=", "vendor-root.pem"),
            ("release_date=2026-02-30", "YYYY-MM-DD"),
            ("release_date=2026-02-3", "YYYY-MM-DD"),
        ] {
            let setup = Setup::parse(["pid=P", "software_version=1", "root=any", setting]);
            let error = setup.and_then(|setup| Core::open_with(None, setup, Now::default())).err().unwrap();
            assert!(error.to_string().contains(why), "{error}");
        }
    }
}
