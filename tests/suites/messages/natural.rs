//! The order of names with numbers.

use proto::natural;

#[test]
fn numbers_count_by_their_value() {
    let huge = format!("s{}", "9".repeat(50));
    let sorted = ["", "3.9", "3.10", "s", "s 1", "s0", "S2", "s2a", "s2B", "s02", "s10", &huge, "sa", "Ä2", "ä10"];
    for (n, a) in sorted.iter().enumerate() {
        for (m, b) in sorted.iter().enumerate() {
            assert_eq!(natural(a).cmp(&natural(b)), n.cmp(&m), "{a} {b}");
        }
    }
}
