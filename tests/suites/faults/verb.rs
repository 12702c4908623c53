//! Commands of an operator, during any fault.

use super::fault::{Node, Site};
use super::promise::Promise;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::process::Command;
use testkit::cluster::{VIP, WITNESS, path};

/// A command, or a mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verb {
    Switchover,
    Deploy,
    Backup,
    Promote,
    /// Removes a node and lets it join again.
    Replace,
    /// Removes the virtual address from the active node.
    TakeAddressOff,
}

use Verb::*;

impl Verb {
    pub fn draw(random: &mut StdRng) -> Self {
        let often = [Switchover, Switchover, Switchover, Deploy, Promote, Backup, TakeAddressOff, Replace];
        *often.choose(random).unwrap()
    }
}

impl Site {
    /// Runs the command at a sound node. Commands that the status offers must succeed. Others may be refused.
    pub fn order(&self, verb: Verb, promise: &Promise, random: &mut StdRng) {
        let (by, active) = (promise.by.as_str(), promise.active.as_deref());
        let at = active.filter(|active| self.sound().contains(active)).unwrap_or(by);
        match verb {
            Switchover => match promise.safe.choose(random) {
                Some(successor) if active.is_some() => self.give(at, true, &["ha", "switchover", "--to", successor]),
                _ => self.give(at, false, &["ha", "switchover"]),
            },
            Deploy => self.give(at, promise.is_normal(), &["ha", "deploy", "--vip", VIP]),
            Backup => self.back_up(by, active.is_some()),
            Promote => self.promote(promise),
            Replace => self.replace(promise, random),
            TakeAddressOff => self.take_address_off(promise),
        }
    }

    fn give(&self, at: &str, must: bool, args: &[&str]) {
        let (code, said) = self.cluster.ends(at, args);
        // On a busy machine, a hand-over may take too long. Then nothing changes.
        let late = said.contains("did not take over in time");
        assert!(!must || late || code == Some(0), "licraft {} on {at} was refused: {said}", args.join(" "));
    }

    fn back_up(&self, by: &str, must: bool) {
        let [secret, file] = ["secret", "saved"].map(|name| path(&self.cluster.folder(by).join(name)));
        std::fs::write(&secret, "correct horse battery staple").unwrap();
        let _ = std::fs::remove_file(&file);
        self.give(by, must, &["backup", "save", &file, "--passphrase-file", &secret]);
    }

    /// Promotes with `--yes`, which confirms that the others are off. With a majority it must be refused. Without
    /// `--accept-data-loss` it must not lose data.
    fn promote(&self, promise: &Promise) {
        let all_off = !self.faults.is_empty() && self.faults.values().all(|fault| fault.is_dead());
        if promise.active.is_none() && !all_off {
            return;
        }
        let (code, said) = self.cluster.ends(&promise.by, &["ha", "promote", "--yes"]);
        let promoted = code == Some(0) && promise.active.is_some();
        assert!(!promoted, "{} was promoted next to a majority: {said}", promise.by);
    }

    /// Only without faults. Otherwise it would wait for nodes that are repaired later.
    fn replace(&self, promise: &Promise, random: &mut StdRng) {
        if promise.active.is_none() || !self.faults.is_empty() {
            return;
        }
        // Just after a switchover, a standby's status may still name the former active node.
        let active = &self.cluster.active();
        let others: Vec<&Node> = self.nodes.iter().filter(|node| active != **node).collect();
        let node = others.choose(random).unwrap();
        // "A connection string outlasts five rotations" (docs/certificates.md), and these products never get another.
        let rotations = self.rotations.get() + u32::from(**node != WITNESS);
        if rotations > 5 {
            return;
        }
        self.rotations.set(rotations);
        self.cluster.run(active, &["ha", "remove", node, "--yes"]);
        self.cluster.join_by(active, node, &["--replace"]);
        self.cluster.normal();
    }

    fn take_address_off(&self, promise: &Promise) {
        let Some(active) = &promise.active else { return };
        let address = format!("{VIP}/32");
        let space = self.cluster.host(active).space;
        // The address may have moved in the meantime.
        let _ = Command::new("ip").args(["-n", &space, "addr", "del", &address, "dev", "eth0"]).output();
    }
}
