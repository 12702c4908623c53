//! Lets the simulator shrink limits, so that minutes of work reach code that otherwise needs weeks.

/// Returns `usual`. A build with the feature `test-limits` returns `small` if `LICRAFT_TEST_SMALL_LIMITS` is set.
pub fn limit<T>(usual: T, small: T) -> T {
    let shrunk = cfg!(feature = "test-limits") && std::env::var_os("LICRAFT_TEST_SMALL_LIMITS").is_some();
    if shrunk { small } else { usual }
}
