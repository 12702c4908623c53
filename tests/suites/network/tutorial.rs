//! The tutorial, word for word, on hosts that have only what the package installs.

use super::guide::{Site, blocks, chapter};
use testkit::cluster::{CENTRAL, CLIENT, PRIMARY, SECONDARY, VIP};
use testkit::lab::PUBLIC;

const PAGE: &str = include_str!("../../../docs/tutorial.md");

/// Counts what a reader enters. A line that hides several commands is refused.
fn commands(text: &str) -> usize {
    let all = blocks(text).concat();
    for line in all.lines() {
        assert!(line.matches("licraft ").count() == 1 && !line.contains(['&', ';', '|', '>', '$']), "{line}");
    }
    all.lines().count()
}

/// The words up to an ellipsis, without the digits of dates and addresses.
fn constant_words(text: &str) -> String {
    let words = text.split_whitespace().take_while(|word| !word.contains('…'));
    Vec::from_iter(words.map(|word| word.replace(|c: char| c.is_ascii_digit(), ""))).join(" ")
}

/// Without these capabilities, root is an ordinary user for the files of others.
fn a_second_user_gets_a_license(site: &mut Site, connection: &str) {
    let user = format!(
        "HOME=\"$PWD\" LICRAFT_CONNECTION={connection} setpriv --bounding-set=-dac_override,-dac_read_search licraft agent"
    );
    site.run(CLIENT, "chown -R 1 /var/lib/licraft-agent");
    for _ in 0..2 {
        site.run(CLIENT, &format!("{user} run --license BASE=1 -- true"));
    }
    assert_eq!(site.json(PRIMARY, "licraft license list")[0]["inUse"], 2);
    site.run(CLIENT, &format!("{user} deregister"));
    site.run(CLIENT, "chown -R 0 /var/lib/licraft-agent");
}

fn the_string_of_another_vendor_gets_a_warning(site: &Site, connection: &str) {
    let mut other: agent::ConnectionString = connection.parse().unwrap();
    other.token = agent::marked_token(b"another root", &"x".repeat(43));
    let run = format!("LICRAFT_CONNECTION={other} licraft agent run --license BASE=1 -- true");
    let output = site.command(&site.lab.host(CLIENT), &run).output().unwrap();
    assert!(output.status.success() && String::from_utf8_lossy(&output.stderr).contains("its own --dir"), "{output:?}");
}

#[test]
fn six_commands_license_a_product_and_three_more_add_a_standby() {
    let (first_license, pair) = PAGE.split_once("\n## Add a standby").unwrap();
    assert_eq!((commands(first_license), commands(pair)), (6, 3));

    let mut site = Site::new();
    site.lab.add_router();
    let first_node = site.start_node(PRIMARY);
    site.start_node(SECONDARY);
    let (start, sale) = chapter(PAGE, "The vendor").split_once("### 2.").unwrap();
    let start = &blocks(start)[0];
    let central = site.start_central(CENTRAL, start.trim());
    site.follow(sale, &[CENTRAL, CENTRAL]);
    site.follow(chapter(PAGE, "The customer"), &[PRIMARY, PRIMARY, CLIENT]);
    assert_eq!(site.json(PRIMARY, "licraft license list")[0]["inUse"], 1);
    let first_string = site.connection().to_owned();
    a_second_user_gets_a_license(&mut site, &first_string);
    the_string_of_another_vendor_gets_a_warning(&site, &first_string);

    site.follow(pair, &[PRIMARY, SECONDARY, PRIMARY]);
    site.until_status(SECONDARY, "Cluster is normal");
    let printed = Vec::from_iter(site.printed.lines().map(constant_words));
    for shown in PAGE.lines().filter_map(|line| line.strip_prefix("    ")) {
        let words = constant_words(shown);
        assert!(printed.iter().any(|line| line.starts_with(&words)), "no command has printed {shown:?}");
    }
    let (connect, product) = chapter(PAGE, "The customer").split_once("### 6.").unwrap();
    site.follow(product, &[CLIENT]);

    // The product keeps its first string. The one that is printed now has all addresses, and is accepted too.
    site.until_status(PRIMARY, "safe to promote.\"");
    site.follow(connect.split_once("### 5.").unwrap().1, &[PRIMARY]);
    let first_host = format!("{PUBLIC}5");
    assert_eq!(site.connection(), first_string.replace(&first_host, &format!("{VIP},{first_host},{PUBLIC}10")));
    let run = format!("LICRAFT_CONNECTION={} licraft agent status", site.connection());
    assert_eq!(String::from_utf8(site.command(&site.lab.host(CLIENT), &run).output().unwrap().stderr).unwrap(), "");

    // The active node is lost while a second account waits for central.
    site.run(CENTRAL, "licraft central customer create Example --virtual-account Lab");
    let invited = site.json(CENTRAL, "licraft central invite Example --virtual-account Lab");
    let connect = format!("licraft connect {}", invited["invitation"].as_str().unwrap());
    site.kill(central);
    assert!(!site.command(&site.lab.host(PRIMARY), &connect).status().unwrap().success());
    site.kill(first_node);
    site.start_central(CENTRAL, start.trim());
    site.run(CLIENT, &format!("LICRAFT_CONNECTION={first_string} licraft agent renew"));
    site.follow(product, &[CLIENT]);
    assert!(site.run(SECONDARY, &connect).contains("Example - Lab"));
    for (list, length) in [("account", 2), ("token", 2), ("instance", 1)] {
        assert_eq!(site.json(SECONDARY, &format!("licraft {list} list")).as_array().unwrap().len(), length, "{list}");
    }
}
