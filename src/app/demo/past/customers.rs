//! The vendor's other customers. Their servers exist only in the past: central keeps what they have reported.

use super::server::{ADMINISTRATOR, Server};
use super::{Past, grown};
use crate::demo::scene::Product;
use agent::{Core, LicenseCount};
use anyhow::{Context, Result};
use license::{Command, DATA_VERSION, Role, User};
use pki::seal::Sealer;
use std::collections::BTreeMap;

/// The days between two synchronizations.
const SYNC_DAYS: u64 = 21;

struct Customer {
    name: &'static str,
    /// The days since its first sale.
    since: u64,
    /// Of its term, from today.
    last_day: i64,
    /// Tag, purchased, and in use today.
    lines: &'static [(&'static str, u64, u64)],
    turn: Turn,
}

/// What is special about a customer, and how many days ago it happened.
#[derive(Clone, Copy)]
enum Turn {
    None,
    Renews(u64),
    /// Its last line.
    Cancels(u64),
    FallsSilent(u64),
    HasNoServerYet,
}

#[rustfmt::skip]
static CUSTOMERS: [Customer; 11] = [
    Customer { name: "Sample Shipping", since: 88, last_day: 276, turn: Turn::None,
        lines: &[("ENHANCED", 400, 352), ("VOICEMAIL", 400, 310)] },
    Customer { name: "Placeholder Bank", since: 85, last_day: 9, turn: Turn::None,
        lines: &[("CONTACT_AGENT", 250, 231), ("RECORDING", 250, 204)] },
    Customer { name: "Fictional Foods", since: 80, last_day: 284, turn: Turn::FallsSilent(45),
        lines: &[("BASIC", 120, 96)] },
    Customer { name: "Imaginary Airlines", since: 72, last_day: 292, turn: Turn::None,
        lines: &[("CONTACT_AGENT", 600, 688), ("ENHANCED", 1500, 1320)] },
    Customer { name: "Hypothetical Hospital", since: 66, last_day: 24, turn: Turn::Renews(11),
        lines: &[("ESSENTIAL", 800, 742), ("TELEPRESENCE_ROOM", 12, 9)] },
    Customer { name: "Made-Up Motors", since: 54, last_day: 310, turn: Turn::Cancels(40),
        lines: &[("LIFECYCLE", 300, 268), ("ASSURANCE", 100, 0)] },
    Customer { name: "Pretend Power", since: 47, last_day: 43, turn: Turn::None,
        lines: &[("LIFECYCLE", 900, 615)] },
    Customer { name: "Nonexistent University", since: 35, last_day: 329, turn: Turn::None,
        lines: &[("BASIC", 2000, 1710), ("CONFERENCE_PORT", 50, 66)] },
    Customer { name: "Make-Believe Hotels", since: 23, last_day: 67, turn: Turn::None,
        lines: &[("ESSENTIAL", 350, 180)] },
    Customer { name: "Invented Insurance", since: 12, last_day: 352, turn: Turn::None,
        lines: &[("ENHANCED_PLUS", 150, 64)] },
    Customer { name: "Dummy Data Logistics", since: 2, last_day: 362, turn: Turn::HasNoServerYet,
        lines: &[("BASIC", 60, 0)] },
];

/// The server and the product of each customer that synchronizes.
#[derive(Default)]
pub struct Customers(BTreeMap<&'static str, (Server, Core)>);

impl Customers {
    pub async fn live(&mut self, past: &Past, ago: u64) -> Result<()> {
        for (number, customer) in (1001..).zip(&CUSTOMERS) {
            self.day_of(customer, format!("DEMO-{number}"), past, ago).await.context(customer.name)?;
        }
        Ok(())
    }

    async fn day_of(&mut self, customer: &Customer, id: String, past: &Past, ago: u64) -> Result<()> {
        let Customer { name, since, last_day, lines, turn } = *customer;
        let purchased: Vec<_> = lines.iter().map(|&(tag, purchased, _)| (tag, purchased)).collect();
        if ago == since {
            past.vendor.add_customer(name)?;
            past.sell(name, &id, &purchased, last_day)?;
            if !matches!(turn, Turn::HasNoServerYet) {
                self.0.insert(name, install(past, name).await?);
            }
        }
        match turn {
            Turn::Renews(day) if day == ago => past.sell(name, &id, &purchased, last_day + 365)?,
            Turn::Cancels(day) if day == ago => past.sell(name, &id, &purchased[..purchased.len() - 1], last_day)?,
            Turn::FallsSilent(day) if day == ago => drop(self.0.remove(name)),
            _ => {}
        }
        if let Some((server, product)) = self.0.get_mut(name)
            && (since - ago).is_multiple_of(SYNC_DAYS)
        {
            let used = lines.iter().map(|&(tag, _, today)| LicenseCount { tag: tag.into(), count: grown(today, ago) });
            server.request(past, product, used.filter(|license| license.count > 0).collect()).await?;
            server.synchronize(past).await?;
        }
        Ok(())
    }
}

async fn install(past: &Past, customer: &str) -> Result<(Server, Core)> {
    let sealer = Sealer::generate();
    let no_password = pki::passwords::seal(&sealer, "");
    let administrator = User::new(ADMINISTRATOR.into(), Role::SystemAdministrator, no_password, true);
    let first = vec![Command::Initialize {
        server_uid: hex::encode(pki::random::bytes::<16>()),
        administrator,
        data_version: DATA_VERSION,
    }];
    let mut server = Server::found(past, sealer, first, customer, "Production").await?;
    let token = server.token(server.default_va, "").await?;
    let product = Product { number: 1, host: "main", product_type: "Call Manager", licenses: &[] };
    let product = server.register(past, product.identity(), &token).await?;
    Ok((server, product))
}
