//! The list of named users, and freeing one.

use super::*;
use crate::cli::named_users::{assign, sell};

#[test]
fn only_an_administrator_of_the_account_frees_a_name() {
    let api = Api::new();
    assign(&api.node);
    let admin = api.token(&["--server", "--role", "system-administrator"]);
    let reader = api.token(&["--account", "TEST", "--role", "read-only"]);
    let stranger = api.token(&["--account", "OTHER"]);
    let list = "/api/v1/accounts/TEST/named-users";
    let ann = "/api/v1/accounts/TEST/licenses/ENH/named-users/ann";
    let free = |token: &str| api.call(Method::DELETE, ann, token, &Value::Null);

    let names = api.get(list, &reader).ok();
    assert_eq!(
        [&names[0]["user"], &names[0]["count"], &names[0]["canBeFreed"]],
        [&json!("ann"), &json!(1), &json!(false)]
    );
    api.get(list, &stranger).problem(404);
    free(&admin).problem(409);

    sell(&api.node, 1);
    assert_eq!(api.get(list, &reader).ok()[0]["canBeFreed"], true);
    free(&reader).problem(403);
    free(&stranger).problem(404);
    assert!(free(&admin).status.is_success());
    assert_eq!(api.get(list, &reader).ok().as_array().unwrap().len(), 1);
    free(&admin).problem(404);
}
