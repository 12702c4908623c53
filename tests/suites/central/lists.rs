//! The indexes behind the lists agree with a model after any change.

use super::rest::Rest;
use super::shop::*;
use super::*;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;

#[test]
fn lists_follow_random_sales_renames_and_deletions() {
    let shop = Shop::new();
    let mut random = rand::rngs::StdRng::seed_from_u64(1);
    // For each customer: whether it has a virtual account, and the ids of its orders, newest first.
    let mut model = BTreeMap::from([("Example", (true, Vec::<Value>::new()))]);
    for _ in 0..150 {
        let [name, other] = [(); 2].map(|()| ["Example", "Example 2", "Exam", "A/S"][random.random_range(0..4)]);
        let mut place = json!({"smart_account": name, "virtual_account": "Default"});
        match (random.random_range(0..4), model.get(name).map(|known| known.0)) {
            (0, Some(_)) if !model.contains_key(other) => {
                shop.ask(json!({"rename-account": {"smart_account": name, "name": other}})).unwrap();
                let moved = model.remove(name).unwrap();
                model.insert(other, moved);
            }
            (1, Some(true)) => {
                shop.ask(json!({"delete-virtual-account": place})).unwrap();
                model.get_mut(name).unwrap().0 = false;
            }
            (1 | 2, Some(false)) => {
                shop.ask(json!({"delete-account": {"smart_account": name}})).unwrap();
                model.remove(name);
            }
            (_, Some(true)) => {
                place["lines"] = json!([{"tag": "X", "quantity": 1, "first_day": "2029-01-01", "days": 1}]);
                model
                    .get_mut(name)
                    .unwrap()
                    .1
                    .insert(0, shop.ask(json!({"order": {"add": place}})).unwrap()["id"].clone());
            }
            _ => {
                shop.ask(json!({"create-account": {"smart_account": name, "virtual_accounts": ["Default"]}})).unwrap();
                model.entry(name).or_default().0 = true;
            }
        }
        let rows = |request| shop.ask(request).unwrap().as_array().unwrap().clone().into_iter();
        let listed: Value = rows(json!("list-accounts"))
            .map(|row| json!([row["smart_account"], row["virtual_account"].is_string()]))
            .collect();
        assert_eq!(listed, model.iter().map(|(name, known)| json!([name, known.0])).collect::<Value>());
        for (name, (_, orders)) in &model {
            let listed: Vec<_> =
                rows(json!({"order-book": {"smart_account": name}})).map(|row| row["id"].clone()).collect();
            assert_eq!(listed, *orders, "{name}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_page_is_a_part_of_the_whole_list() {
    let scene = Scene::new().await;
    let rest = Rest::new(&scene.central, &[]);
    for (name, accounts) in [("A", vec!["1", "2"]), ("B", vec![]), ("C", vec!["1"])] {
        rest.ok("POST", "/customers", Some(json!({"name": name, "virtual_accounts": accounts}))).await;
        rest.ok("POST", "/registrations", Some(json!({"smart_account": name, "virtual_account": "1", "days": 1})))
            .await;
    }
    for list in ["accounts", "customers", "registrations", "servers"] {
        // A search reads the whole list.
        let whole = rest.ok("GET", &format!("/{list}?search="), None).await[list].as_array().unwrap().clone();
        for offset in 0..=whole.len() {
            let page = rest.request("GET", &format!("/{list}?limit=2&offset={offset}")).send().await.unwrap();
            assert_eq!(page.headers()["x-total-count"], whole.len().to_string());
            assert_eq!(page.json::<Value>().await.unwrap()[list], json!(whole[offset..whole.len().min(offset + 2)]));
        }
    }
}
