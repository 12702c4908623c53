//! The vendor of the demo: its central before it serves, and what the demo's customer has bought there.

use super::plan::Plan;
use anyhow::Result;
use central::Service;
use central::admin::{Caller, Counting, PolicyChange, Reply, Request, Role, SetLicense};
use documents::BillingKind;
use license::{Copies, MIN_PASSWORD_BYTES, OverUse};
use machine::Clock;
use pki::passwords::Passwords;

/// The user for the web UI of central.
pub const OPERATOR: &str = "vendor";
pub const SMART_ACCOUNT: &str = "Example Corp";
pub const VIRTUAL_ACCOUNT: &str = "Headquarters";

/// Tag, name and perpetual quantity. The products use more of some, and are out of compliance.
pub const LICENSES: [(&str, &str, u64); 13] = [
    ("ASSURANCE", "Assurance", 5),
    ("BASE", "Base", 0),
    ("LIFECYCLE", "Lifecycle", 0),
    ("BASIC", "Basic User", 10),
    ("ENHANCED", "Enhanced User", 0),
    ("ENHANCED_PLUS", "Enhanced Plus User", 0),
    ("ESSENTIAL", "Essential User", 10),
    ("TELEPRESENCE_ROOM", "Telepresence Room", 0),
    ("CONSOLE", "Operator Console", 2),
    ("SOFTPHONE", "Softphone", 5),
    ("SURVIVABILITY", "Site Survivability", 3),
    ("TRAFFIC", "Trunk Traffic", 1000),
    ("RECORDING", "Call Recording", 10),
];

pub fn policy(tag: &str) -> PolicyChange {
    let plain = PolicyChange::default();
    // By the defaults for new licenses, the floating seats are counted by run, and the softphone has named users.
    match tag {
        "CONSOLE" => PolicyChange { lease_seconds: Some(30), borrow_days: Some(7), ..plain },
        super::jobs::TAG => PolicyChange { lease_seconds: Some(30), ..plain },
        "SOFTPHONE" => PolicyChange { counted_by: Some(Counting::User), ..plain },
        "SURVIVABILITY" => PolicyChange { counted_by: Some(Counting::Device), ..plain },
        "TRAFFIC" => PolicyChange { meter: Some("GB/month".into()), ..plain },
        "RECORDING" => PolicyChange {
            over_use: Some(OverUse::Tolerate(20)),
            copies: Some(Copies::CountBoth),
            attributes: Some([("edition".into(), "pro".into())].into()),
            ..plain
        },
        _ => plain,
    }
}

/// It has the lock of central's folder until it is dropped.
pub struct Vendor {
    pub central: Service,
    caller: Caller,
}

impl Vendor {
    pub fn create(plan: &Plan, caller: Caller, clock: Clock) -> Result<Self> {
        let root_key = plan.dir.join("central-root-key.pem");
        let central = Service::create(&plan.central_dir(), "Example Vendor", Some(&root_key), &caller, clock)?;
        Ok(Self { central, caller })
    }

    pub fn ask(&self, request: Request) -> Result<Reply> {
        Ok(self.central.request(&self.caller, request)?)
    }

    /// Creates the user [`OPERATOR`], and returns the password.
    pub async fn add_operator(&self) -> Result<String> {
        let password = pki::random::token();
        let password_hash = Passwords::default().hash(OPERATOR, password.clone().into(), MIN_PASSWORD_BYTES).await?;
        self.ask(Request::CreateUser {
            name: OPERATOR.into(),
            smart_account: None,
            role: Role::Operator,
            password_hash,
            must_change: false,
        })?;
        Ok(password)
    }

    pub fn add_customer(&self, name: &str) -> Result<()> {
        let virtual_accounts = vec![VIRTUAL_ACCOUNT.into()];
        self.ask(Request::CreateAccount { smart_account: name.into(), virtual_accounts }).map(drop)
    }

    /// Adds the customer whose cluster the demo runs.
    pub fn add_example_corp(&self) -> Result<()> {
        self.add_customer(SMART_ACCOUNT)?;
        for (tag, name, quantity) in LICENSES {
            let policy = policy(tag);
            self.ask(Request::SetLicense(SetLicense {
                smart_account: SMART_ACCOUNT.into(),
                virtual_account: VIRTUAL_ACCOUNT.into(),
                tag: tag.into(),
                name: Some(name.into()),
                quantity: Some(quantity),
                perpetual: true,
                billing: policy.meter.is_some().then_some(BillingKind::Usage),
                policy,
                ..SetLicense::default()
            }))?;
        }
        Ok(())
    }
}
