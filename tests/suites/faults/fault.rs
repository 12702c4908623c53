//! The faults, and how the tests cause and end them.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::collections::BTreeMap;
use std::process::Command;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex};
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, THIRD, Topology, VIP, WITNESS, until};
use testkit::disk::Disk;
use testkit::lab::{FAR, Net, PUBLIC, succeeded};
use testkit::mount::{BackgroundSession, mount};

pub type Node = &'static str;

/// A node has only one fault at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// All its processes are killed.
    Killed,
    /// Its process dies, and its supervisor notifies the others.
    Crashed,
    /// Data that was not synced to its disk is lost or damaged.
    PowerCut,
    Frozen,
    /// It has no network.
    Unplugged,
    /// It has no connection to the other nodes, but products still reach it.
    CutOff,
    /// It receives messages from the other nodes, but they receive none from it.
    Mute,
    /// As [`Self::Mute`], but only for one other node.
    MuteToOne,
    /// The link of its public interface is down.
    NoPublicLink,
    /// Its public network is dead behind the switch. The link stays up.
    DeadPublicNetwork,
    /// Its firewall closes the port for products.
    PortClosed,
    AdminPortClosed,
    /// It can call the other nodes, but they cannot call it.
    RaftPortClosed,
    /// The private network drops the large packets to it, and there is a large change.
    LargePacketsLost,
    /// It has lost its route to the products.
    NoRoute,
    /// It comes back with new addresses.
    Moved,
    /// It comes back behind the router.
    OtherSubnet,
    ClockOff,
    DiskSlow,
    DiskHangs,
    DiskFull,
    WritesFail,
    ReadsFail,
    /// `licraft ha stop`.
    Stopped,
    /// Its service manager stops it.
    Terminated,
}

use Fault::*;

impl Fault {
    const ALL: [Self; 25] = [
        Killed,
        Crashed,
        PowerCut,
        Frozen,
        Unplugged,
        CutOff,
        Mute,
        MuteToOne,
        NoPublicLink,
        DeadPublicNetwork,
        PortClosed,
        AdminPortClosed,
        RaftPortClosed,
        LargePacketsLost,
        NoRoute,
        Moved,
        OtherSubnet,
        ClockOff,
        DiskSlow,
        DiskHangs,
        DiskFull,
        WritesFail,
        ReadsFail,
        Stopped,
        Terminated,
    ];

    /// Whether all other nodes notice it. Their promises then include it.
    pub const fn shows(self) -> bool {
        !matches!(self, MuteToOne | DiskSlow) && !self.is_latent() && !self.comes_alone()
    }

    /// Whether even the node notices it only when it next uses that part of its disk.
    pub const fn is_latent(self) -> bool {
        matches!(self, DiskFull | WritesFail | ReadsFail)
    }

    /// Whether it needs a cluster that is well otherwise.
    const fn comes_alone(self) -> bool {
        matches!(self, AdminPortClosed | RaftPortClosed | LargePacketsLost | NoRoute | Moved | OtherSubnet)
    }

    /// Whether the node leaves in order. Then the others continue, even if another node is offline.
    pub const fn is_planned(self) -> bool {
        matches!(self, Stopped | Terminated | Moved | OtherSubnet)
    }

    /// Whether no process of the node runs any more.
    pub const fn is_dead(self) -> bool {
        matches!(self, Killed | Crashed | PowerCut | Terminated)
    }
}

/// A disk of a node that can fail.
struct TestDisk {
    disk: Arc<Mutex<Disk>>,
    /// While this exists, the disk does not answer.
    hangs: Option<Sender<()>>,
    _mounted: BackgroundSession,
    _at: tempfile::TempDir,
}

/// A cluster and its present faults.
pub struct Site {
    // Declared before the disks, because processes must end before their disks are unmounted.
    pub cluster: Cluster,
    disks: BTreeMap<Node, TestDisk>,
    pub nodes: &'static [Node],
    pub faults: BTreeMap<Node, Fault>,
    /// How often a node was killed or frozen. It cannot remove its address then, so the kernel does within a second.
    pub abandoned_addresses: u64,
    /// How often a data node was removed, which rotates the keys.
    pub rotations: std::cell::Cell<u32>,
}

impl Drop for Site {
    fn drop(&mut self) {
        // A process cannot end while its disk hangs.
        self.disks.values_mut().for_each(|disk| disk.hangs = None);
    }
}

impl Site {
    pub fn of(topology: Topology) -> Self {
        let mut cluster = Cluster::with(topology.nodes(), "");
        cluster.add_router();
        cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
        cluster.normal();
        cluster.licensed();
        let nodes = topology.nodes();
        // The test itself reads files of the primary, so it needs a normal disk.
        let with_disk = nodes.iter().filter(|node| [SECONDARY, THIRD].contains(*node));
        let disks = with_disk.map(|node| (*node, TestDisk::of(&mut cluster, node))).collect();
        Self { cluster, disks, nodes, faults: BTreeMap::new(), abandoned_addresses: 0, rotations: 0.into() }
    }

    pub fn kill(&mut self, node: &str) {
        self.abandoned_addresses += 1;
        self.cluster.kill(node);
    }

    /// The data nodes without a fault.
    pub fn sound(&self) -> Vec<Node> {
        let sound = |node: &&Node| **node != WITNESS && !self.faults.contains_key(**node);
        self.nodes.iter().filter(sound).copied().collect()
    }

    /// Selects a node without a fault, and a fault for it.
    pub fn draw(&self, random: &mut StdRng) -> Option<(Node, Fault)> {
        let sound: Vec<Node> = self.nodes.iter().filter(|node| !self.faults.contains_key(**node)).copied().collect();
        let node = *sound.choose(random)?;
        let fits = |fault: &&Fault| match fault {
            PowerCut | DiskSlow | DiskHangs | DiskFull | WritesFail | ReadsFail => self.disks.contains_key(node),
            NoPublicLink => node != WITNESS,
            // Only other nodes can see these, and only by comparison with one that is well.
            DeadPublicNetwork | PortClosed | NoRoute => node != WITNESS && self.faults.is_empty(),
            _ => self.faults.is_empty() || !fault.comes_alone(),
        };
        let only = std::env::var("LICRAFT_FAULTS_ONLY").ok();
        let wanted =
            |fault: &&Fault| only.as_ref().is_none_or(|only| only.split(',').any(|name| name == format!("{fault:?}")));
        let faults: Vec<&Fault> = Fault::ALL.iter().filter(fits).filter(wanted).collect();
        Some((node, **faults.choose(random)?))
    }

    /// Causes a fault. An error is the message of a node that refuses to stop.
    pub fn inflict(&mut self, node: Node, fault: Fault, random: &mut StdRng) -> Result<(), String> {
        let host = self.cluster.host(node);
        match fault {
            Killed => self.kill(node),
            Crashed => drop(self.cluster.crash(node)),
            PowerCut => {
                self.kill(node);
                self.disks[node].cut_power(random);
            }
            Frozen => {
                self.abandoned_addresses += 1;
                self.cluster.freeze(node, true);
            }
            Unplugged | CutOff => self.plug(node, fault, false),
            Mute => host.mute(),
            MuteToOne => {
                let others: Vec<&Node> = self.nodes.iter().filter(|other| **other != node).collect();
                host.mute_to(&self.cluster.host(others.choose(random).unwrap()));
            }
            NoPublicLink => self.cluster.lab.cable(&host, Net::Public, false),
            DeadPublicNetwork => self.cluster.lab.connect(&host, Net::Public, false),
            PortClosed => host.block("tcp dport 443"),
            AdminPortClosed => host.block("tcp dport 7440"),
            RaftPortClosed => host.block("tcp dport 7441"),
            LargePacketsLost => {
                // Afterwards, two nodes without a witness have no active one.
                let active = self.cluster.active();
                host.block("iifname eth1 meta length > 1300");
                let [large, small] = ["\u{1f511}".repeat(500), String::new()];
                for message in [large, small] {
                    self.cluster.run_any(&active, &["settings", "set", "message-of-the-day", &message]);
                }
            }
            NoRoute => host.route_via(None),
            Moved => self.relocate(node, PUBLIC, 100),
            OtherSubnet => self.relocate(node, FAR, 0),
            ClockOff => {
                let off = [-3_600_000, -15_000, 15_000, 18_000_000];
                self.cluster.set_clock(node, *off.choose(random).unwrap());
            }
            DiskSlow | DiskHangs | DiskFull | WritesFail | ReadsFail => self.disks.get_mut(node).unwrap().fail(fault),
            Stopped => match self.cluster.ends(node, &["ha", "stop", "--yes"]) {
                (Some(0), _) => {}
                (_, said) => return Err(said),
            },
            Terminated => assert_eq!(self.cluster.terminate(node), Some(0), "the exit code of {node}"),
        }
        self.faults.insert(node, fault);
        Ok(())
    }

    /// Ends the fault of a node.
    pub fn fix(&mut self, node: Node) {
        let host = self.cluster.host(node);
        match self.faults.remove(node).unwrap() {
            Killed | Crashed | PowerCut | Terminated => self.cluster.start(node),
            Frozen => self.cluster.freeze(node, false),
            fault @ (Unplugged | CutOff) => self.plug(node, fault, true),
            Mute | MuteToOne => host.unmute(),
            NoPublicLink => self.cluster.lab.cable(&host, Net::Public, true),
            DeadPublicNetwork => self.cluster.lab.connect(&host, Net::Public, true),
            PortClosed | AdminPortClosed | RaftPortClosed | LargePacketsLost => host.unblock(),
            NoRoute => host.route_via(Some(PUBLIC)),
            Moved | OtherSubnet => self.relocate(node, PUBLIC, 0),
            ClockOff => self.cluster.set_clock(node, 0),
            DiskSlow | DiskHangs => self.disks.get_mut(node).unwrap().fix(),
            DiskFull | WritesFail | ReadsFail => {
                self.disks.get_mut(node).unwrap().fix();
                // One failed write ends the node, now or soon, so the machine is started again.
                self.kill(node);
                self.cluster.start(node);
            }
            Stopped => drop(self.cluster.run_any(node, &["ha", "start"])),
        }
    }

    /// Moves a node, and confirms that as its administrator would.
    fn relocate(&mut self, node: Node, subnet: &str, offset: u8) {
        assert_eq!(self.cluster.terminate(node), Some(0), "the exit code of {node}");
        self.cluster.start_at(node, subnet, offset);
        let confirm = || self.cluster.ends(&self.cluster.active(), &["alert", "ack", "node-moved", node]).0 == Some(0);
        let other = self.sound().into_iter().find(|other| *other != node).unwrap();
        let address = format!("{subnet}{}", self.cluster.host(node).number + offset);
        self.cluster.status(other, &format!("{node} at {address}"), |status| {
            status["nodes"].as_array().unwrap().iter().any(|n| n["public_address"] == address && n["state"] == "online")
        });
        until(&format!("the confirmation of the move of {node}"), confirm);
    }

    fn plug(&self, node: Node, fault: Fault, plugged: bool) {
        let nets: &[Net] = if fault == CutOff { &[Net::Private] } else { &[Net::Private, Net::Public] };
        nets.iter().for_each(|net| self.cluster.lab.connect(&self.cluster.host(node), *net, plugged));
    }
}

impl TestDisk {
    /// Moves the data of a node to a disk that can fail.
    fn of(cluster: &mut Cluster, node: Node) -> Self {
        let (at, disk) = (tempfile::tempdir().unwrap(), Arc::new(Mutex::new(Disk::default())));
        let mounted = mount(&disk, at.path());
        assert_eq!(cluster.terminate(node), Some(0));
        let data = cluster.folder(node).join("data");
        succeeded("cp", Command::new("cp").arg("-r").arg(data.join(".")).arg(at.path()).output().unwrap());
        // Otherwise the first power cut would delete data that the node had synced before the copy.
        let synced = Command::new("find").arg(at.path()).args(["-exec", "sync", "{}", "+"]).output().unwrap();
        succeeded("sync", synced);
        std::fs::remove_dir_all(&data).unwrap();
        std::os::unix::fs::symlink(at.path(), &data).unwrap();
        cluster.start(node);
        cluster.normal();
        Self { disk, hangs: None, _mounted: mounted, _at: at }
    }

    /// No process may use it.
    fn cut_power(&self, random: &mut StdRng) {
        let mut disk = self.disk.lock().unwrap();
        *disk = std::mem::take(&mut *disk).after_cut(random, true);
    }

    fn fail(&mut self, fault: Fault) {
        if fault == DiskHangs {
            let ((release, until), disk) = (channel(), self.disk.clone());
            std::thread::spawn(move || {
                let _hung = disk.lock().unwrap();
                until.recv().unwrap_or_default();
            });
            self.hangs = Some(release);
            return;
        }
        let mut disk = self.disk.lock().unwrap();
        match fault {
            DiskFull => disk.capacity = disk.used(),
            WritesFail => disk.fails = true,
            ReadsFail => disk.reads_fail = true,
            _ => disk.slow_log = true,
        }
    }

    fn fix(&mut self) {
        self.hangs = None;
        let mut disk = self.disk.lock().unwrap();
        (disk.capacity, disk.fails, disk.reads_fail, disk.slow_log) = (Disk::default().capacity, false, false, false);
    }
}
