//! The whole upgrade of `docs/upgrade.md`, over the network, with the real old program as the agent.

use super::site::Site;
use testkit::wait::until;

#[test]
#[ignore = "long: builds the program of 37524fa"]
fn a_cluster_and_central_are_upgraded_while_old_agents_go_on() {
    let old = testkit::release("37524fa");
    let site = Site::made_by(&old);
    let central = site.central();
    let primary = site.waiting("primary-node", "licraft ha promote");
    primary.json("ha promote --yes");
    primary.agent(&old, "request --license BASE=1", "plain");

    let others = [("secondary-node", "join"), ("witness", "join --witness")].map(|(name, verb)| {
        let (node, code) = (site.waiting(name, "ha join ADDRESS --replace"), primary.json("ha invite"));
        let [join, code] = [&code["joinAddress"], &code["code"]].map(|text| text.as_str().unwrap());
        node.json(&format!("ha {verb} --replace --yes {join} --code {code}"));
        assert_eq!(node.json("ha set-aside list").as_array().unwrap().len(), 1);
        node
    });
    let tolerant = r#""failure_tolerance": 1"#;
    until("the cluster is whole", || primary.output("-o json ha status").is_ok_and(|status| status.contains(tolerant)));

    primary.json(&format!("settings set central-url {}", central.url()));
    until("both accounts synchronize by themselves", || primary.log().matches("account-certified").count() == 2);
    primary.agent(&old, "renew --id --new-key", "plain");
    primary.agent(testkit::program(), "renew", "moved");
    let single = site.serving("single");
    single.json(&format!("settings set central-url {}", central.url()));
    single.json("sync now --account BRANCH");
    single.agent(&old, "renew", "newest");

    let admin = primary.json("ha status")["nodes"][0]["public_address"].as_str().unwrap().to_owned();
    let identity = "--identity ops.pem --cluster-ca cluster/primary-node/cluster-ca.pem";
    site.json(&format!("--endpoint https://{admin}:{} {identity} account list", site.admin_port()));

    // New keys bring a certificate for products from the server's own issuer.
    let issuers = primary.json("cert show")["authorities"].clone();
    primary.json("cert rotate-keys --yes");
    primary.json("sync now --account TEST");
    assert_ne!(primary.json("cert show")["authorities"], issuers);
    primary.json("ha switchover");
    others[0].agent(&old, "request --license BASE=2", "plain");
    others[0].agent(testkit::program(), "renew", "stack");
    others[0].register_new_product();
}
