//! How names are found in a text.

use license::internals::Eraser;
use license::{Millis, State};

#[test]
fn only_whole_names_are_erased() {
    let ann = Eraser::of_user(&State::default(), "Ann", &[]).unwrap();
    let others = "user anna, user joanna, user ann lee, user ann.lee, user ann-marie, user other\\ann";
    assert_eq!(ann.rules(others), others);
    assert_eq!(
        ann.rules("cap user ANN at 2, deny user anna, deny user ann."),
        "cap user [erased] at 2, deny user anna, deny user [erased]."
    );
    assert!(ann.is_word_in("Ann's desk") && ann.is_word_in("for ann."));
    assert!(!ann.is_word_in("joanna, ann.lee, lee.ann, ann_2"));
}

#[test]
fn an_old_rule_stays_unless_it_names_a_user() {
    let old = Eraser::Before(Millis(1));
    for rule in ["cap each user at 2", "deny group interns", "deny products without a user or host"] {
        assert_eq!(old.rules(rule), rule);
    }
    assert_eq!(old.rules("cap each user at 2, deny user ann lee"), "[erased]");
}
