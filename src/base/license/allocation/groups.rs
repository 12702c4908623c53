//! Groups of users, hosts and subnets, and the groups to which a product belongs.

use super::changes::GroupChange;
use super::identity::split_host;
use super::{AllocationGroup, Domains, GroupMember, MemberKind, Members, adjust, fold};
use crate::basics::{GroupId, MAX_NAME, MAX_TEXT, Reason, Refusal, VirtualAccountId, refuse};
use crate::products::{Holder, Instance};
use crate::state::State;
use imbl::OrdMap;
use ipnet::IpNet;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The members that a change of a group removes, unless it adds them.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Replaced {
    Nothing,
    /// Those of the kinds that it adds.
    GivenKinds,
    All,
}

impl Replaced {
    pub const fn all_if(replace: bool) -> Self {
        if replace { Self::All } else { Self::Nothing }
    }
}

pub(crate) fn kinds_of<'a>(members: impl IntoIterator<Item = &'a (MemberKind, String)>) -> BTreeSet<MemberKind> {
    members.into_iter().map(|(kind, _)| *kind).collect()
}

impl MemberKind {
    /// The one spelling in which a member is stored.
    ///
    /// # Errors
    /// A sentence that says how to write such a member.
    pub fn canonical(self, text: &str) -> Result<String, String> {
        let value = fold(text);
        let value = if self == Self::Host { value.trim_end_matches('.') } else { &value };
        let longest = if self == Self::User { MAX_NAME } else { MAX_TEXT };
        if value.is_empty() || value.len().max(text.len()) > longest || text.contains(char::is_control) {
            return Err(format!("A {self} has 1 to {longest} bytes, and no control characters."));
        }
        let wildcards = value.matches('*').count();
        match self {
            Self::User if wildcards > 0 => Err(format!("The user \"{text}\" has a wildcard; name each user.")),
            Self::User if value.starts_with("cn=") || value.starts_with("uid=") => {
                Err(format!("\"{text}\" is a part of an LDAP DN; use the login name."))
            }
            Self::Host if value.contains([' ', '[', '?']) => {
                Err(format!("\"{text}\" is not one host name; separate hosts with commas, or use * as a wildcard."))
            }
            Self::Host if wildcards > 1 => {
                Err(format!("The host \"{text}\" has several wildcards; use one, as in lab-*."))
            }
            Self::Host if value.contains('.') && subnet(value).is_some() || value.parse::<IpAddr>().is_ok() => {
                Err(format!("The host \"{text}\" is an IP address; add it as a subnet."))
            }
            Self::User | Self::Host => Ok(value.to_owned()),
            Self::Subnet => match subnet(value) {
                Some(subnet) if subnet == subnet.trunc() => Ok(subnet.to_string()),
                Some(subnet) => {
                    Err(format!("\"{text}\" is inside a subnet; write {} or {}.", subnet.trunc(), subnet.addr()))
                }
                None => {
                    Err(format!("\"{text}\" is not a subnet; write it like 192.0.2.0/24, 192.0.2.* or 2001:db8::/32."))
                }
            },
        }
    }
}

/// Reads CIDR notation, a single address, or an IPv4 address that ends with wildcards.
fn subnet(text: &str) -> Option<IpNet> {
    let fixed = text.trim_end_matches(".*");
    if fixed != text {
        let octets = fixed.split('.').count();
        return format!("{fixed}{}/{}", ".0".repeat(4_usize.checked_sub(octets)?), 8 * octets).parse().ok();
    }
    let subnet: IpNet = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).ok()?;
    // The address of an IPv4 client is never compared in its IPv6 form.
    match subnet.addr().to_canonical() {
        address if address == subnet.addr() => Some(subnet),
        address => IpNet::new(address, subnet.prefix_len().checked_sub(96)?).ok(),
    }
}

/// The index of the groups of one virtual account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Memberships {
    /// By folded name.
    pub groups: OrdMap<String, GroupId>,
    users: OrdMap<String, Vec<GroupId>>,
    hosts: Hosts,
    /// The first labels of the hosts that have a domain.
    pub short_hosts: Hosts,
    subnets: OrdMap<IpNet, Vec<GroupId>>,
    /// How many subnets have each prefix length. Each length costs a request one lookup.
    prefix_lengths: OrdMap<u8, u64>,
}

/// An index of host names and patterns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Hosts {
    groups: OrdMap<String, Vec<GroupId>>,
    /// How many patterns have these lengths before and after the wildcard. Each pair costs a request one lookup.
    pattern_lengths: OrdMap<(usize, usize), u64>,
}

impl Hosts {
    fn set(&mut self, host: &str, group: GroupId, is_member: bool) {
        enrol(&mut self.groups, host.to_owned(), group, is_member);
        if let Some((start, end)) = host.split_once('*') {
            adjust(&mut self.pattern_lengths, (start.len(), end.len()), (!is_member).into(), is_member.into());
        }
    }

    fn find(&self, name: &str, found: &mut Vec<GroupId>) {
        found.extend(self.groups.get(name).into_iter().flatten());
        let lengths = self.pattern_lengths.keys().filter(|(start, end)| start + end <= name.len());
        let patterns =
            lengths.filter_map(|(start, end)| Some([name.get(..*start)?, "*", name.get(name.len() - end..)?].concat()));
        found.extend(patterns.filter_map(|pattern| self.groups.get(&pattern)).flatten());
    }
}

impl Memberships {
    /// The indexes of all virtual accounts.
    pub fn of(state: &State, domains: &Domains) -> OrdMap<VirtualAccountId, Self> {
        let mut all = OrdMap::<_, Self>::new();
        for group in state.allocation_groups.values() {
            let memberships = all.entry(group.va).or_default();
            memberships.groups.insert(fold(&group.name).into_owned(), group.id);
            state.group_members(group.id).for_each(|member| memberships.set(member, true, domains));
        }
        all
    }

    /// Adds a new member, or removes a known one.
    pub fn set(&mut self, GroupMember { group, kind, value }: &GroupMember, is_member: bool, domains: &Domains) {
        match kind {
            MemberKind::User => enrol(&mut self.users, domains.user_key(value).into_owned(), *group, is_member),
            MemberKind::Host => {
                self.hosts.set(value, *group, is_member);
                // Without its domain, `*.example.com` would match every host.
                if let Some((short, _)) = value.split_once('.').filter(|(short, _)| *short != "*") {
                    self.short_hosts.set(short, *group, is_member);
                }
            }
            MemberKind::Subnet => {
                if let Some(subnet) = subnet(value) {
                    enrol(&mut self.subnets, subnet, *group, is_member);
                    adjust(&mut self.prefix_lengths, subnet.prefix_len(), (!is_member).into(), is_member.into());
                }
            }
        }
    }

    /// The groups that list a user, by [`State::user_key`].
    pub fn of_user(&self, user: &str) -> &[GroupId] {
        self.users.get(user).map_or(&[], Vec::as_slice)
    }

    /// Domains are compared only if both the product and the member have one.
    fn find_host(&self, host: &str, state: &State, found: &mut Vec<GroupId>) {
        if self.hosts.groups.is_empty() {
            return;
        }
        let host = fold(host);
        let full = host.trim_end_matches('.');
        let (short, domain) = split_host(full);
        self.hosts.find(full, found);
        if short != full {
            self.hosts.find(short, found);
        }
        if domain.is_none() {
            self.short_hosts.find(short, found);
            if let Some(domain) = state.index.domains.primary() {
                self.hosts.find(&format!("{short}.{domain}"), found);
            }
        }
    }

    fn find_address(&self, address: IpAddr, found: &mut Vec<GroupId>) {
        let subnets = self.prefix_lengths.keys().filter_map(|length| IpNet::new(address.to_canonical(), *length).ok());
        found.extend(subnets.filter_map(|subnet| self.subnets.get(&subnet.trunc())).flatten());
    }
}

/// A group is listed once for each of its members with this key.
fn enrol<K: Ord + Clone>(index: &mut OrdMap<K, Vec<GroupId>>, key: K, group: GroupId, is_member: bool) {
    let mut groups = index.remove(&key).unwrap_or_default();
    let position = groups.partition_point(|other| *other < group);
    if is_member {
        groups.insert(position, group);
    } else if groups.get(position) == Some(&group) {
        groups.remove(position);
    }
    if !groups.is_empty() {
        index.insert(key, groups);
    }
}

impl State {
    #[must_use]
    pub fn allocation_group(&self, id: GroupId) -> Option<&AllocationGroup> {
        self.allocation_groups.row(&id)
    }

    /// The name ignores case.
    #[must_use]
    pub fn allocation_group_by_name(&self, va: VirtualAccountId, name: &str) -> Option<&AllocationGroup> {
        self.allocation_group(*self.index.memberships.get(&va)?.groups.get(&*fold(name))?)
    }

    /// Sorted by name.
    pub fn allocation_groups(&self, va: VirtualAccountId) -> impl Iterator<Item = &AllocationGroup> {
        let ids = self.index.memberships.get(&va).into_iter().flat_map(|memberships| memberships.groups.values());
        ids.filter_map(|id| self.allocation_group(*id))
    }

    /// Sorted by kind and value.
    pub fn group_members(&self, group: GroupId) -> impl Iterator<Item = &GroupMember> {
        let members = self.group_members.range((group, MemberKind::User, String::new())..);
        members.map(|(_, member)| &**member).take_while(move |member| member.group == group)
    }

    /// The kinds of members that a group has.
    pub(crate) fn member_kinds(&self, group: GroupId) -> Vec<MemberKind> {
        let is_present = |kind: &MemberKind| {
            let first = self.group_members.get_next(&(group, *kind, String::new()));
            first.is_some_and(|(_, member)| (member.group, member.kind) == (group, *kind))
        };
        [MemberKind::User, MemberKind::Host, MemberKind::Subnet].into_iter().filter(is_present).collect()
    }

    /// Whether a request of this instance needs [`crate::Sender::address`].
    #[must_use]
    pub fn needs_source(&self, instance: &Instance, address: IpAddr) -> bool {
        self.has_subnets(instance.va)
            && instance.holder.as_ref().is_none_or(|holder| holder.address.parse() != Ok(address))
    }

    /// Whether a group of this virtual account has a subnet.
    #[must_use]
    pub fn has_subnets(&self, va: VirtualAccountId) -> bool {
        self.index.memberships.get(&va).is_some_and(|memberships| !memberships.subnets.is_empty())
    }

    /// A holder with its folded user and its present groups. `None` if it says nothing.
    pub(crate) fn identified(&self, instance: &Instance, mut holder: Holder) -> Option<Holder> {
        holder.folded_user =
            Some(self.user_key(&holder.user)).filter(|folded| *folded != holder.user).map(Cow::into_owned);
        holder.groups = self.groups_of(instance, &holder);
        if !self.has_subnets(instance.va) {
            holder.address.clear();
        }
        Some(holder).filter(|holder| *holder != Holder::default())
    }

    fn groups_of(&self, instance: &Instance, holder: &Holder) -> Vec<GroupId> {
        let Some(memberships) = self.index.memberships.get(&instance.va) else { return Vec::new() };
        let is_here = |id: &GroupId| self.allocation_group(*id).is_some_and(|group| group.va == instance.va);
        let mut found = Vec::from_iter(holder.fixed_group.filter(is_here));
        // With a fixed group, a client must not join another one by the names that it sends.
        let trusts_client = holder.fixed_group.is_none();
        if trusts_client || holder.has_fixed_user {
            found.extend(memberships.of_user(holder.user_key()));
        }
        if let Some(host) = holder.job_host.as_ref().or(instance.host_name.as_ref()).filter(|_| trusts_client) {
            memberships.find_host(host, self, &mut found);
        }
        if let Ok(address) = holder.address.parse() {
            memberships.find_address(address, &mut found);
        }
        found.sort_unstable();
        found.dedup();
        found
    }

    /// The members that a command really adds and removes.
    pub(crate) fn member_changes(
        &self,
        va: VirtualAccountId,
        name: &str,
        add: &[(MemberKind, String)],
        remove: &[(MemberKind, String)],
        replaced: Replaced,
    ) -> Result<GroupChange, Refusal> {
        let known = self.allocation_group_by_name(va, name).map(|group| group.id);
        let is_member = |(kind, value): &(MemberKind, String)| {
            known.is_some_and(|id| self.group_members.contains_key(&(id, *kind, value.clone())))
        };
        let mut add = canonical(add)?;
        let mut remove = canonical(remove)?;
        if let Some((kind, value)) = remove.iter().find(|member| !is_member(member)) {
            return Err(refuse(
                Reason::NotFound,
                format!("The {kind} \"{value}\" is not in group \"{name}\"; nothing was changed."),
            ));
        }
        if let Some(id) = known {
            let kinds = match replaced {
                Replaced::Nothing => BTreeSet::new(),
                Replaced::GivenKinds => kinds_of(&add),
                Replaced::All => BTreeSet::from_iter(self.member_kinds(id)),
            };
            for kind in kinds {
                let later = self.group_members.range((id, kind, String::new())..).map(|(_, member)| member);
                let stored = later.take_while(|member| (member.group, member.kind) == (id, kind));
                remove.extend(stored.map(|member| (kind, member.value.clone())));
            }
        }
        remove.retain(|member| !add.contains(member));
        add.retain(|member| !is_member(member));
        Ok(GroupChange { va, name: name.to_owned(), add: Vec::from_iter(add), remove: Vec::from_iter(remove) })
    }
}

fn canonical(members: &[(MemberKind, String)]) -> Result<Members, Refusal> {
    let read = |(kind, text): &(MemberKind, String)| {
        let field = match kind {
            MemberKind::User => "users",
            MemberKind::Host => "hosts",
            MemberKind::Subnet => "subnets",
        };
        Ok((*kind, kind.canonical(text).map_err(|message| refuse(Reason::Invalid, message).at(field))?))
    };
    members.iter().map(read).collect()
}
