//! Changes that are made only if the record has not changed in the meantime.

use fixtures::rig::*;
use license::*;

fn if_unchanged(record: &Record, command: Command) -> Command {
    Command::IfUnchanged { record: record.clone().into(), command: command.into() }
}

#[test]
fn a_conditional_change_has_the_effect_of_the_change_or_none() {
    let mut rig = Rig::initialized();
    let account = rig.active_account("one", catalog(1));
    let va = VirtualAccountId(rig.created(Command::CreateVirtualAccount { account, name: "Lab".into() }));
    let read = |rig: &Rig| rig.state.record(&RecordKey::VirtualAccount(va)).unwrap();
    let rename = |name: &str| Command::RenameVirtualAccount { va, name: name.into() };
    let logged = |rig: &Rig| rig.state.audit(0).last().map(|entry| (entry.seq, entry.action.clone())).unwrap();

    let (first, at, (before, _)) = (read(&rig), rig.now, logged(&rig));
    let command = if_unchanged(&first, rename("Attic"));
    let request = Request { id: RequestId::own(u128::MAX), actor: "ann".into(), command };
    assert_eq!(rig.apply(request.clone(), at).unwrap(), Outcome::Done);
    assert_eq!(logged(&rig), (before + 1, "virtual-account-rename".into()));

    // Another user has read the same record, and is too late.
    assert_eq!(rig.refused(if_unchanged(&first, rename("Cellar"))), Reason::Changed);
    assert_eq!(rig.refused(if_unchanged(&first, Command::DeleteVirtualAccount { va })), Reason::Changed);
    assert_eq!((logged(&rig).0, rig.state.virtual_account(va).unwrap().name.as_str()), (before + 1, "Attic"));
    // If the answer was lost, a repeated request has the same answer, although the condition is no longer true.
    assert_eq!(rig.apply(request, at).unwrap(), Outcome::Done);

    // If the condition is true, the command can still be refused for other reasons.
    let second = read(&rig);
    assert_eq!(rig.refused(if_unchanged(&second, rename("Default"))), Reason::Exists);
    assert_eq!(rig.refused(if_unchanged(&first, if_unchanged(&second, rename("Cellar")))), Reason::Changed);
    rig.run(if_unchanged(&second, Command::DeleteVirtualAccount { va }));
    assert_eq!(rig.refused(if_unchanged(&second, rename("Cellar"))), Reason::Changed);
}
