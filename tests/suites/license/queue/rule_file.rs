//! The changes of a rule file are made together, or not at all.

use super::*;

impl Farm {
    /// A file with one group, for which the first license is reserved.
    fn file(&self, group: &str, reserved: u64) -> Command {
        let mut changes = RuleChanges::new(&self.server.state, self.server.account);
        changes.limit_overage(self.license(0), OverUse::Refuse);
        let groups = [(group.to_owned(), Members::from([(MemberKind::User, "ann".into())]))].into();
        let rule = (self.license(0).id, RuleKind::Reserve, NamedTarget::Group(group.to_uppercase()));
        changes
            .replace(&self.server.state, self.server.vas[0], &groups, &Default::default(), [(rule, reserved)])
            .unwrap();
        Command::ApplyRules { changes: changes.into() }
    }
}

#[test]
fn a_refused_or_repeated_file_changes_no_record() {
    let mut farm = Farm::with([2, 1, 1], OverUse::Allow);
    let records = |farm: &Farm| Vec::from_iter(farm.server.state.records().skip(1));
    let empty = records(&farm);
    assert!(farm.refusal(farm.file("design", 3)).contains("\"reserve 3 for group DESIGN\" for A in Default"));
    assert_eq!(records(&farm), empty);
    assert_eq!(farm.run(farm.file("design", 2)), Outcome::Done);
    let applied = records(&farm);
    assert_eq!(farm.run(farm.file("design", 2)), Outcome::Done);
    assert_eq!(records(&farm), applied);
}

#[test]
fn a_file_moves_a_full_reservation_unless_another_change_came_first() {
    let mut farm = Farm::with([2, 1, 1], OverUse::Allow);
    farm.run(farm.file("design", 2));
    farm.ask_as(0, 1, "ann");
    let [first, second] = ["sales", "field"].map(|group| farm.file(group, 2));
    assert_eq!(farm.run(first), Outcome::Done);
    assert_eq!(farm.refusal(second), Refusal::changed().message);
    assert_eq!(
        Vec::from_iter(farm.server.state.allocation_groups(farm.server.vas[0]).map(|group| &group.name)),
        ["sales"]
    );
    assert_eq!(farm.held_under_rules(), [1]);
}
