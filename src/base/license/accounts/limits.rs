//! The limits and periods of vendors and accounts.

/// An encrypted key of an account, or its certificate request.
pub const MAX_KEY: usize = 1024;
/// Local accounts. Each page and each round of synchronizations reads all of them.
pub const MAX_ACCOUNTS: usize = 1_000;
/// Vendors. Each one needs an account to be of any use.
pub const MAX_VENDORS: usize = MAX_ACCOUNTS;
/// Virtual accounts of one account. A synchronization reads each of them for each license.
pub const MAX_VIRTUAL_ACCOUNTS: usize = 1_000;
/// The characters in the name of a customer or of a virtual account at central. Legal names of companies fit.
pub(crate) const MAX_CENTRAL_NAME: usize = 200;
