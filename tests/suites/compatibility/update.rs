//! One cluster of the real program of the last release and today's.

use super::story;
use std::path::Path;
use std::sync::mpsc::{TryRecvError, channel};
use testkit::pins::{NODES, Release, Site};

/// Makes changes through both data nodes and by a product, with each data node as the active one.
fn work(site: &mut Site, round: &mut u64) {
    for (active, standby) in [("secondary-node", "primary-node"), ("primary-node", "secondary-node")] {
        *round += 1;
        story::activate(site, active);
        site.play(&format!(
            "@{active} virtual-account create Round-{round} --account TEST
             @{standby} license transfer Base --account TEST --from Default --to Round-{round} --quantity 1
             @{standby} user create user-{round}
             agent register --dir product-{round} --url $token.url --ca $token.ca --token=$token.token --sn {round}
             agent request --dir product-{round} --license SEAT=1 --borrow 1 --user user-{round}
             agent measure TRAFFIC=1 --dir product-{round}
             agent report --dir product-{round}
             @{active} sync now --account TEST
             until cluster=normal ha status"
        ));
        let checks = site.attempt(&format!("@{active} doctor")).0;
        let digests = checks.as_array().unwrap().iter().find(|check| check["name"] == "replicas");
        assert!(digests.is_some_and(|check| check["result"] == "passed"), "{checks:#}");
    }
}

/// Gives a node another program, while a product of the release asks for ever more licenses. None may get lost.
fn replace(site: &mut Site, node: &str, program: &Path, product: &Path) {
    let command = site.runner(product);
    site.program = program.to_owned();
    let (running, ended) = channel::<()>();
    let asking = std::thread::spawn(move || {
        let mut count = 0;
        while count == 0 || ended.try_recv() == Err(TryRecvError::Empty) {
            count += 1;
            let output =
                command().args(format!("agent request --dir router --license BASE={count}").split(' ')).output();
            assert!(output.as_ref().unwrap().status.success(), "{output:?}");
        }
        count
    });
    site.play(&format!("stop {node}\nstart {node}\nuntil cluster=normal ha status"));
    drop(running);
    site.play(&format!("until licenses.0.count={} instance show router", asking.join().unwrap()));
}

#[test]
#[ignore = "long: restarts each node, and works after each step"]
fn a_cluster_of_the_last_release_is_updated_node_by_node() {
    let release = Release::previous();
    let [old, new] =
        [testkit::release(release.commit), testkit::program().into()].map(|path| path.canonicalize().unwrap());
    let (mut site, mut round) = (Site::unpack(&old, &story::pinned(release)), 0);
    story::start(&mut site);
    site.play(&story::part("go on"));
    let [primary, secondary, witness] = NODES;
    for (node, program) in [(secondary, &new), (secondary, &old), (witness, &new), (primary, &new), (secondary, &new)] {
        replace(&mut site, node, program, &old);
        work(&mut site, &mut round);
    }
    // Central has had the old program so far.
    site.play("ha upgrade --finish --yes\nsync now --account TEST\nstop central\nstart central");
    work(&mut site, &mut round);
    site.play("audit verify\nuntil 0.amount=54 central usage");
    // The release's agent works with an old and with a new connection string after a key rotation.
    site.play("cert rotate-keys --yes\nfresh = token create --account TEST");
    site.program = old;
    site.play(
        "agent register --dir old-string --url $token.url --ca $token.ca --token=$token.token --sn OLD
         agent register --dir new-string --url $fresh.url --ca $fresh.ca --token=$fresh.token --sn NEW-STRING",
    );
}
