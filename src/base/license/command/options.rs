//! The options that are stored beside a command.

use super::Command;
use crate::alerts::ChannelProgress;
use crate::basics::{Digest32, GroupId};
use crate::frozen::wrappers;
use crate::messages::{AlertValues, EventValues};
use crate::state::{Record, State};
use crate::terms::{Proofs, TermEnds};
use crate::tokens::TokenBinding;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// The options of a command, which [`State::command_with`] adds to it. A new option is a field at the end, whose default
/// value means what the command has done before.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandOptions {
    // Those of product requests come first, because the log omits the empty fields at the end.
    /// For [`Command::Numbered`] and [`Command::NoteRejection`]: the IP address of the product.
    pub source: Option<String>,
    /// For the same commands: the host on which the product now runs. An empty one withdraws its host names.
    pub host: Option<String>,
    /// For [`Command::Numbered`]: the machine for which licenses per device count.
    pub machine: Option<String>,
    /// For [`Command::Numbered`]: the product stops after the term and its grace period under every policy. From data
    /// version 12 on, all products do, and this only adds that a license which never had a term is denied.
    pub enforces: bool,
    /// For [`Command::Numbered`]: the product has stopped using its borrowed licenses offline. It keeps those that it
    /// requests, so a seat becomes a lease without a moment in which a waiter could take it.
    pub ends_borrowing: bool,
    /// For [`Command::Register`]: a [`Command::Numbered`] of any instance, with the options above. It is carried out if
    /// the registration creates an instance, and the outcome is that of the last one that succeeds.
    pub first_request: Option<Box<Command>>,
    /// For [`Command::Readmit`]: the binding in the product's ID certificate.
    pub binding: Option<TokenBinding>,

    /// For [`Command::NoteEvent`].
    pub event: Option<Box<EventValues>>,
    /// For [`Command::RaiseAlert`].
    pub alert: Option<Box<AlertValues>>,

    /// For [`Command::CreateToken`]: see [`crate::Token::ephemeral`].
    pub is_for_jobs: bool,
    /// For [`Command::CreateToken`].
    pub never_expires: bool,
    /// For [`Command::CreateToken`]: the fixed user of its products.
    pub user: String,
    /// For [`Command::CreateToken`]: the fixed group of its products.
    pub group: Option<GroupId>,

    /// For a response of central, which is [`Command::ActivateAccount`] or [`Command::CompleteSync`].
    pub proofs: Proofs,
    /// For a response of central: how its terms end.
    pub term_ends: TermEnds,
    /// For a response of central: it has lost the synchronizations after this sequence number.
    pub lost_after: Option<u64>,

    /// For [`Command::BeginResealing`]: what [`State::ca_lineage`] gains.
    pub ca_link: Option<CaLink>,
    /// For [`Command::EraseUser`]: see [`crate::UserTraces::hosts`].
    pub erased_hosts: Vec<String>,
    /// For any command: it is carried out only if these records have not changed since the caller read them.
    pub expected: Vec<Record>,
    /// For [`Command::SetVendor`] without a root: see [`crate::Vendor::awaited_root`].
    pub root_hash: Option<Digest32>,
    /// For [`Command::NoteDelivery`]: the channel's progress after a success.
    pub progress: Option<Box<ChannelProgress>>,
}

/// What leads from a replaced cluster CA to the new one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaLink {
    /// The certificate of the replaced CA, as DER.
    pub former: Vec<u8>,
    /// The key of the new CA, certified by the replaced one.
    pub link: Vec<u8>,
}

impl State {
    /// A command with its options, in the form that all nodes know. Until an upgrade is finished, that is without the
    /// options that are new in the upgrade.
    #[must_use]
    pub fn command_with(&self, command: Command, options: CommandOptions) -> Command {
        if options == CommandOptions::default() {
            return command;
        }
        if !self.has_values() {
            return wrappers::wrapped(command, options);
        }
        Command::WithOptions { options: Box::new(options), command: Box::new(command) }
    }
}

impl Command {
    /// The command without any wrapper, and its options.
    #[must_use]
    pub fn parts(&self) -> (&Self, Cow<'_, CommandOptions>) {
        if let Self::WithOptions { options, command } = self {
            return (command, Cow::Borrowed(options));
        }
        let mut options = CommandOptions::default();
        (wrappers::unwrapped(self, &mut options), Cow::Owned(options))
    }
}
