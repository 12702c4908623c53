//! Who may use central: users, two-factor authentication, SSO, and API tokens.

mod sign_in;
mod tokens;
mod users;

pub use sign_in::*;
pub use tokens::*;
pub use users::*;
