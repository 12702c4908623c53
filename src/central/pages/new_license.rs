//! The form for a new license. It first asks for the kind, and then only for what that kind needs.

use super::first_steps::{Step, Steps};
use super::policy;
use license::MAX_BORROW_DAYS;
use orders::{Counting, HOLD_DAYS};
use web::fields::{Field, Fields, field, hidden};
use web::list::href;

pub const PATH: &str = "/catalog/edit";
/// A crashed product frees its seat within minutes, and a short outage of the network costs no seat.
const USUAL_LEASE_SECONDS: u64 = 300;

#[derive(Clone, Copy)]
pub enum Kind {
    Floating,
    Counted,
    Named,
    Metered,
}

impl Kind {
    const ALL: [Self; 4] = [Self::Floating, Self::Counted, Self::Named, Self::Metered];

    const fn name(self) -> &'static str {
        match self {
            Self::Floating => "floating",
            Self::Counted => "counted",
            Self::Named => "named",
            Self::Metered => "metered",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    fn choice(self) -> Step {
        let (title, says, button) = match self {
            Self::Floating => (
                "Floating seat",
                "Limits how many use the product at the same time. A seat is free again when the product exits.",
                "New floating seat",
            ),
            Self::Counted => (
                "Counted license",
                "One license for each installation or device. A product keeps it, even while it is offline.",
                "New counted license",
            ),
            Self::Named => (
                "Named user",
                "One license for each person, on any machine. It stays assigned until an administrator frees it.",
                "New named-user license",
            ),
            Self::Metered => {
                ("Metered license", "Products report what they consume, such as GB per month.", "New metered license")
            }
        };
        Step { title, says, button, href: href(PATH, [("kind", self.name())]) }
    }

    fn fields(self) -> Vec<Field> {
        match self {
            Self::Floating => vec![
                overage(),
                field("lease", "Lease")
                    .number(*license::LEASE_SECONDS.start(), *license::LEASE_SECONDS.end(), "seconds")
                    .value(USUAL_LEASE_SECONDS)
                    .required()
                    .hint("If a product crashes, its seat is free again after this time."),
                policy::counted_by(&Counting::ALL).value(Counting::Run).hint(
                    "By run, each running copy needs its own seats. Otherwise the processes of an instance, device or \
                     user share a seat.",
                ),
                field("borrow", "Maximum offline use")
                    .number(0, MAX_BORROW_DAYS, "days")
                    .hint("How long a user can borrow a seat, for example on a laptop. Leave empty to forbid that."),
            ],
            Self::Counted => {
                vec![policy::counted_by(&[Counting::Instance, Counting::Device]).value(Counting::Instance), overage()]
            }
            Self::Named => vec![
                hidden("counted-by", Counting::User),
                policy::holding_time()
                    .value(HOLD_DAYS)
                    .required()
                    .hint("How long a license stays with its user before it can be freed."),
                overage(),
            ],
            Self::Metered => {
                vec![field("meter", "Meter").required().hint("A unit per hour, day or month, such as GB/month.")]
            }
        }
    }

    /// The title of its page, and the form.
    pub fn form(self) -> (&'static str, Fields) {
        let names = [
            field("tag", "License tag")
                .about("license tag")
                .required()
                .hint("Products request the license by this tag, so it cannot be changed later."),
            field("name", "License name").about("license name").required().hint("Customers see this name."),
        ];
        let form = Fields::new("", "", "Add license", names.into_iter().chain(self.fields()));
        (self.choice().button, form.says("You can set versions, substitution and other rules afterwards."))
    }
}

fn overage() -> Field {
    let choices = [("refuse", "Deny the request"), ("10%", "Tolerate 10% more"), ("allow", "Allow it, and report it")];
    field("over-use", "When all licenses are in use").select(choices).value("refuse")
}

pub fn choices() -> Steps {
    Steps { steps: Kind::ALL.map(Kind::choice).into(), current: None }
}
