//! The index of unmet demand.

use license::internals::{Demands, Stage};
use license::{Denial, InstanceId, Millis, UnmetDemand, VirtualAccountId};

fn demand(requester: &str, tag: &str, expires: u64, is_standing: bool) -> UnmetDemand {
    UnmetDemand {
        va: VirtualAccountId(1),
        key: (requester.to_owned(), tag.to_owned()),
        license: None,
        instance: InstanceId(1),
        name: String::new(),
        user: String::new(),
        requested: 1,
        missing: 1,
        shared_by: None,
        reason: Denial::Unknown,
        rule: None,
        since: Millis(0),
        is_standing,
        expires: Some(Millis(expires)),
        attempted: Millis(0),
    }
}

#[test]
fn a_request_finds_only_the_demands_that_it_could_shorten() {
    let mut index = Demands::default();
    for expires in 0..=1_000 {
        index.add(&demand("pc", &format!("T{expires}"), expires, false));
    }
    index.add(&demand("pc", "STANDING", 5, true));
    index.add(&demand("pc2", "OTHER", 2_000, false));
    let requester = (VirtualAccountId(1), "pc".to_owned());
    let found = |stage| Vec::from_iter(index.outlasting(&requester, stage, Millis(999)));
    assert_eq!(found(Stage::LockedOut), ["T1000"]);
    assert_eq!(found(Stage::Standing), ["STANDING"]);
    assert!(found(Stage::GivenUp).is_empty());
}
