//! The driver for the conformance run; see `src/sdk/conformance/README.md`.

use licraft_client::{AgentError, Availability, Call, Checkout, Client, DenialCause, LicenseCount, Now, Setup, now};
use std::path::{Path, PathBuf};
use std::time::Duration;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

fn main() -> Result<()> {
    let mut args: Vec<String> = std::env::args().skip(1).collect();
    let mut take =
        |name: &str| Some(args.remove(args.iter().position(|arg| arg.starts_with(name))?).split_off(name.len()));
    let (folder, file) = (take("folder=").unwrap_or_default(), take("clock=").ok_or("clock is needed")?);
    let clock = move || {
        let (real, text) = (now(), std::fs::read_to_string(&file).expect("the run writes this file"));
        let mut shifts = text.split_whitespace().flat_map(str::parse);
        let [wall, uptime, boot] = [real.wall, real.uptime, real.boot]
            .map(|value| value.wrapping_add_signed(shifts.next().unwrap_or_default()));
        Now { wall, uptime, boot }
    };
    let setup = Setup::parse(args.iter().map(String::as_str))?;
    let client = Client::open_at(folder.as_ref(), setup.clone(), Box::new(clock))?;
    let mut checkout = None;
    let mut directory = None;
    let mut error_cause = None;
    let mut needs_connection = false;
    for line in std::io::stdin().lines() {
        let line = line?;
        let words: Vec<_> = line.split_whitespace().collect();
        let result = match words[..] {
            ["checkout" | "checkout-start" | "nested" | "checkout-borrow", ..]
            | ["notices" | "held" | "ensure" | "idle" | "reclaimed" | "checkout-available" | "checkin"] => {
                scoped(&mut checkout, &mut directory, &setup, &words)
            }
            ["machine-code"] => licraft_client::machine_code().map_err(Into::into),
            ["available", folder] => inventory(licraft_client::available(given_directory(folder), setup.clone())),
            ["error-cause"] => Ok(cause_name(error_cause)),
            ["needs-connection"] => Ok(needs_connection.to_string()),
            _ => command(&client, checkout.as_ref(), &words),
        };
        match result {
            Ok(value) => println!("ok {value}"),
            Err(error) => {
                error_cause = error.downcast_ref().and_then(AgentError::denial_cause);
                needs_connection = error.downcast_ref().is_some_and(AgentError::needs_connection);
                println!("error {} {error}", error.downcast_ref().map_or("other", AgentError::code));
            }
        }
    }
    Ok(())
}

fn cause_name(cause: Option<DenialCause>) -> String {
    cause.map_or("", DenialCause::as_str).into()
}

fn given_directory(word: &str) -> Option<&Path> {
    (word != "-").then(|| Path::new(word))
}

fn inventory(licenses: std::result::Result<Vec<Availability>, AgentError>) -> Result<String> {
    let mut licenses = licenses?;
    licenses.sort_by(|one, other| one.tag.cmp(&other.tag));
    let words = licenses.iter().map(|license| format!("{}={}/{}", license.tag, license.free, license.owned));
    Ok(Vec::from_iter(words).join(" "))
}

fn scoped(
    checkout: &mut Option<Checkout>,
    directory: &mut Option<PathBuf>,
    setup: &Setup,
    words: &[&str],
) -> Result<String> {
    match words {
        [verb @ ("checkout" | "checkout-start"), folder, ms, rest @ ..] => {
            *directory = given_directory(folder).map(Path::to_owned);
            let open = if *verb == "checkout" { Checkout::new } else { Checkout::start };
            let wait = Duration::from_millis(ms.parse()?);
            *checkout = Some(open(directory.as_deref(), setup.clone(), counts(rest)?, wait)?);
        }
        ["nested", rest @ ..] => {
            drop(Checkout::new(directory.as_deref(), setup.clone(), counts(rest)?, Duration::ZERO)?)
        }
        ["held"] => return Ok(checkout.as_ref().is_some_and(Checkout::is_held).to_string()),
        ["ensure"] => checkout.as_ref().ok_or("no checkout")?.ensure()?,
        ["checkout-borrow", days] => checkout.as_ref().ok_or("no checkout")?.borrow(days.parse()?)?,
        ["notices"] => return Ok(checkout.as_ref().ok_or("no checkout")?.notices().join(" | ")),
        ["checkout-available"] => return inventory(checkout.as_ref().ok_or("no checkout")?.available()),
        ["idle"] => checkout.as_ref().ok_or("no checkout")?.idle(),
        ["reclaimed"] => {
            let denials = checkout.as_ref().ok_or("no checkout")?.status().refused;
            return Ok(denials.iter().any(|denial| denial.code == "seat-reclaimed").to_string());
        }
        _ => *checkout = None,
    }
    Ok(String::new())
}

fn command(client: &Client, checkout: Option<&Checkout>, words: &[&str]) -> Result<String> {
    let holdings = || checkout.map_or_else(|| client.status(), Checkout::status);
    Ok(match words {
        ["due"] => client.due_in().as_millis().to_string(),
        ["place"] => client.status().place.unwrap_or_default().to_string(),
        [verb @ ("queue" | "wait"), ms, rest @ ..] => {
            let join = if *verb == "wait" { Client::wait } else { Client::queue };
            join(client, counts(rest)?, Duration::from_millis(ms.parse()?)).map(|()| String::new())?
        }
        ["outage"] => client.status().outage.unwrap_or_default(),
        ["state"] => holdings().state.into(),
        ["reads-only"] => client.status().reads_only.to_string(),
        ["storage-failure"] => client.status().storage_failure.unwrap_or_default(),
        ["count", tag] => holdings().count(tag).to_string(),
        ["attribute", tag, name] => holdings().attribute(tag, name).unwrap_or_default().into(),
        ["cause", tag] => cause_name(client.status().denial_cause(tag)),
        ["may-restrict"] => holdings().may_restrict.to_string(),
        ["license", tag, member] => {
            let line = serde_json::json!(holdings().licenses.iter().find(|line| line.tag == *tag));
            line[member].as_str().unwrap_or_default().into()
        }
        ["export", file, rest @ ..] => std::fs::write(file, client.export(call(rest)?)?).map(|()| String::new())?,
        _ => client.call(call(words)?).map(|()| String::new())?,
    })
}

fn counts(words: &[&str]) -> Result<Vec<LicenseCount>> {
    words.iter().map(|word| Ok(word.parse()?)).collect()
}

fn call(words: &[&str]) -> Result<Call> {
    Ok(match *words {
        ["register", ..] => Call::Register { token: words[1..].concat(), new_key: false },
        ["request", ..] => Call::Request(counts(&words[1..])?),
        ["borrow", days, ..] => Call::Borrow { licenses: counts(&words[2..])?, days: days.parse()? },
        ["renew-key"] => Call::RenewId { new_key: true },
        ["renew-id"] => Call::RenewId { new_key: false },
        ["return-seats"] => Call::ReturnSeats,
        ["deregister"] => Call::Deregister,
        ["measure", used, ..] => {
            let seconds = words.get(2).map_or(Ok(0), |seconds| seconds.parse())?;
            used.parse().map(|LicenseCount { tag, count }| Call::Measure { tag, amount: count, seconds })?
        }
        ["report", ..] => Call::Report { token: words.get(1).map(ToString::to_string) },
        ["maintain"] => Call::Maintain,
        ["import", file] => Call::Import(std::fs::read(file)?),
        _ => return Err("unknown command".into()),
    })
}
