//! More sites of a release, with what the first site cannot have, because its story must also continue with the data of
//! older releases. `story.txt` has the parts `fill NAME`, `NAME` and `NAME goes on` for each.

use super::{conversion, data, story};
use std::path::Path;
use testkit::pins::{self, FIRST_DAY, NODES, RELEASES, Site, assert_breaks};

/// Writes the pins of a site into `directory`.
fn make(name: &str, program: &Path, directory: &Path) {
    let mut site = Site::new(program);
    site.play(FIRST_DAY);
    site.play(&story::part(&format!("fill {name}")));
    pins::write(&directory.join(format!("shown-{name}.txt")), &data::shown(&mut site, name));
    site.pack(&directory.join(format!("{name}.tar.gz")));
    pins::write(&directory.join(format!("{name}-records.txt")), &data::records(&site));
}

/// Opens this site of each release that has it. When it goes on, a shown value that has the words `changed` changes.
fn shows_the_same_and_goes_on(name: &str, nodes: &[&str], changed: &str) {
    let archive = format!("{name}.tar.gz");
    let shown = format!("shown-{name}.txt");
    for release in RELEASES.iter().filter(|release| release.has(&archive)) {
        let archive = release.pin(&archive, |directory| make(name, &testkit::release(release.commit), directory));
        let mut site = Site::unpack(testkit::program().as_ref(), &archive);
        release.holds(&format!("{name}-records.txt"), &data::records(&site));
        if let [node] = nodes {
            site.play(&format!("start central {node}\nuntil cluster=standalone ha status"));
        } else {
            conversion::start(&mut site, release, nodes);
        }
        conversion::holds(release, &shown, &data::shown(&mut site, name));

        if nodes.len() > 1 {
            conversion::pair_again(&mut site, release, nodes);
        }
        site.play(&story::part(&format!("{name} goes on")));
        // The comparison sees a changed record.
        assert_breaks(&release.facts(&shown), &data::shown(&mut site, name), changed);
    }
}

/// It has two vendors, subscriptions, a rule file and denial records.
#[test]
fn the_pair_of_a_release_shows_the_same_and_goes_on() {
    shows_the_same_and_goes_on("pair", &NODES[..2], "suspended");
}

/// It has subscriptions that are set by their state, a seat history, an erased user and a rotated CA.
#[test]
fn the_hosting_server_of_a_release_shows_the_same_and_goes_on() {
    shows_the_same_and_goes_on("hosting", &NODES[..1], "\"bob\"");
}

/// It has named users, license files, and users of central with roles.
#[test]
fn the_named_users_and_license_files_of_a_release_show_the_same_and_go_on() {
    shows_the_same_and_goes_on("selling", &NODES[..1], "\"bob\"");
}
