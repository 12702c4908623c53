//! A second site of a release: a pair with two vendors, subscriptions, a rule file and denial records. The first site
//! cannot have them, because its story must also continue with the data of older releases.

use super::{data, story};
use std::path::Path;
use testkit::pins::{self, FIRST_DAY, RELEASES, Site, assert_breaks};

const SITE: &str = "pair.tar.gz";
const RECORDS: &str = "pair-records.txt";
const SHOWN: &str = "shown-pair.txt";

/// Writes the pins into `directory`.
fn make(program: &Path, directory: &Path) {
    let mut site = Site::new(program);
    site.play(FIRST_DAY);
    site.play(&story::part("fill a pair"));
    pins::write(&directory.join(SHOWN), &data::shown(&mut site, "pair"));
    site.pack(&directory.join(SITE));
    pins::write(&directory.join(RECORDS), &data::records(&site));
}

#[test]
fn the_pair_of_a_release_shows_the_same_and_goes_on() {
    for release in RELEASES.iter().filter(|release| release.has(SITE)) {
        let archive = release.pin(SITE, |directory| make(&testkit::release(release.commit), directory));
        let mut site = Site::unpack(testkit::program().as_ref(), &archive);
        release.holds(RECORDS, &data::records(&site));
        site.play("start central primary-node secondary-node");
        story::activate(&mut site, "primary-node");
        release.holds(SHOWN, &data::shown(&mut site, "pair"));

        site.play(&story::part("a pair goes on"));
        // The comparison sees a changed record.
        assert_breaks(&release.facts(SHOWN), &data::shown(&mut site, "pair"), "suspended");
    }
}
