//! The shipped files have room for every row of the sizing table.

use super::top;

/// For the web UI, for products without a seat, and for HAProxy's own files.
const SPARE_CONNECTIONS: u32 = 5_000;

fn read(path: &str) -> String {
    std::fs::read_to_string(top().join(path)).unwrap()
}

/// The connections that the largest row needs.
fn needed_connections() -> u32 {
    let page = read("docs/performance.md");
    let table = page.lines().skip_while(|line| !line.contains("| of these, seat holders |"));
    let rows = table.skip(2).take_while(|line| line.starts_with('|'));
    let seat_holders = rows.map(|row| row.split('|').nth(2).unwrap().trim().replace(',', "").parse::<u32>().unwrap());
    seat_holders.max().unwrap() + SPARE_CONNECTIONS
}

/// The numbers in the first line that sets `key`.
fn numbers_after(text: &str, key: &str) -> Option<Vec<u32>> {
    let mut lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let (_, value) = lines.find_map(|line| line.split_once(key))?;
    Some(value.split(|c: char| !c.is_ascii_digit()).filter_map(|number| number.parse().ok()).collect())
}

#[test]
fn haproxy_has_a_connection_for_each_seat_holder() {
    let file = read("deploy/haproxy.cfg");
    assert_eq!(numbers_after(&file, "maxconn"), None, "with too few open files for it, HAProxy does not start");
    let open_files = numbers_after(&file, "fd-hard-limit").unwrap()[0];
    assert!(open_files / 2 >= needed_connections(), "{open_files} open files");
}

#[test]
fn the_load_balancer_has_a_source_port_for_each_seat_holder() {
    for path in ["deploy/compose.yaml", "docs/load-balancer.md"] {
        let range = numbers_after(&read(path), "ip_local_port_range").expect(path);
        assert!(range[1] - range[0] >= needed_connections(), "{range:?} in {path}");
    }
}
