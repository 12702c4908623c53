//! A name from DHCP costs a laptop nothing, and a static name still tells clones apart.

use super::machine::Machine;
use testkit::lab::succeeded;
use testkit::pins::{FIRST_DAY, Site};

const ID: &str = "5f0c1a7e9b2d4c68a3e1f7b04d6c8e92";
const DENIED: &str = "not-enough-licenses";

/// A site with one seat of LAPTOP, and a machine in its office.
fn office(counted_by: &str, name: &str) -> (Site, Machine) {
    let mut site = Site::new(testkit::program().as_ref());
    site.play(FIRST_DAY);
    site.play(&format!(
        "central entitle --smart-account Example --virtual-account Headquarters --license LAPTOP --name Laptop \
         --quantity 1 --perpetual --overage refuse --lease 60 --borrow 30 --counted-by {counted_by}
         carry TEST laptop"
    ));
    let mut machine = Machine::new(&site, ID, name);
    machine.connection = Some(site.fill("$token.connection"));
    machine.is_online = true;
    (site, machine)
}

/// The borrowed seat works at home, and back in the office under yet another name.
fn travel(site: &mut Site, laptop: &mut Machine) {
    laptop.is_online = false;
    laptop.take_name_from_network("fedora");
    laptop.start("CAD", "LAPTOP").unwrap();
    let status = laptop.agent_json("status");
    assert!(status["licenses"][0]["borrowedUntil"].is_string(), "{status}");

    laptop.is_online = true;
    laptop.take_name_from_network("dhcp-42.corp.example");
    laptop.start("CAD", "LAPTOP").unwrap();
    assert_eq!(site.json("seat list").as_array().unwrap().len(), 1);
}

#[test]
fn a_borrowed_seat_survives_each_name_from_dhcp() {
    let (mut site, mut laptop) = office("run", "localhost");
    laptop.take_name_from_network("dhcp-17.corp.example");
    laptop.borrow("CAD", "LAPTOP");
    travel(&mut site, &mut laptop);
}

#[test]
fn a_directory_that_is_named_after_the_host_is_taken_over() {
    for counted_by in ["run", "device"] {
        // A static name gives the directory and the hash that an older agent has made from any name.
        let (mut site, mut laptop) = office(counted_by, "dhcp-17.corp.example");
        laptop.borrow("CAD", "LAPTOP");
        assert!(laptop.home().join(".local/state/licraft/CAD@dhcp-17.corp.example").is_dir());
        travel(&mut site, &mut laptop);
    }
}

#[test]
fn a_device_keeps_its_license_when_its_name_leaves_the_hash() {
    let (_site, mut laptop) = office("device", "dhcp-17.corp.example");
    laptop.borrow("CAD", "LAPTOP");
    laptop.take_name_from_network("dhcp-17.corp.example");
    laptop.start("VIEWER", "LAPTOP").unwrap();
    laptop.take_name_from_network("dhcp-42.corp.example");
    laptop.start("PRINTER", "LAPTOP").unwrap();
}

#[test]
fn clones_with_static_names_stay_apart() {
    for counted_by in ["run", "device"] {
        // The clone has the same machine ID, and the same home directory.
        let (_site, mut machine) = office(counted_by, "original");
        machine.borrow("CAD", "LAPTOP");
        machine.set_static_name("clone");
        assert_eq!(machine.denial("CAD", "LAPTOP"), DENIED, "{counted_by}");
        machine.set_static_name("original");
        machine.is_online = false;
        machine.start("CAD", "LAPTOP").unwrap();
    }
}

#[test]
fn a_command_tells_the_end_of_its_borrowing_once_at_each_start() {
    let (_site, mut laptop) = office("run", "localhost");
    for (name, days) in [("dhcp-17.corp.example", "5"), ("fedora", "")] {
        laptop.take_name_from_network(name);
        laptop.is_online = !days.is_empty();
        let output = laptop.agent("run --dir state --license LAPTOP=1 -- true").env("LICRAFT_BORROW", days).output();
        let output = output.unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stderr).matches("is borrowed until").count(), 1, "{output:?}");
        succeeded("the command", output);
    }
}
