//! The public types of requests and replies.

pub use crate::access::{TokenRow, UserRow};
pub use crate::api::{CustomerKey, Reply, Request};
pub use crate::caller::{Caller, Role};
pub use crate::customers::{
    AccountRow, Balance, Customer, CustomerRow, Destination, Ending, Happening, OverUsed, RENEWAL_DAYS, Renewals,
};
pub use crate::events::{AddWebhook, AuditRow, NewWebhook, WebhookRow};
pub use crate::hosting::{ClusterAccess, EndedTenant, Hosted, Hosting, StopHosting, Undelivered};
pub use crate::issuing::IssuingRow;
pub use crate::license_files::{FileReply, TestLicenses, is_test_root, machine_code, test_licenses};
pub use crate::sales::{
    CatalogRow, Converted, Exception, OldLicense, Reach, SetCatalog, SetOldLicense, SharingCause, StillShared,
};
pub use crate::servers::{
    INVITATION_DAYS, Invited, MeterSum, NewInvitation, OfflineTerms, RegistrationRow, ServerRow, Site, Unmet,
};
pub use crate::settings::{PUBLIC_HOST, SettingRow};
pub use crate::store::{CentralEvent, CustomerDetails, Order};
pub use orders::moment::Moment;
pub use orders::{
    AddOrder, Attributes, BillingPeriod, Booking, BookingOptions, CancelOrder, CancelSubscription, ChangeOrder,
    ChangeSubscription, Counting, Day, Effect, FileAction, FileItem, FileRow, FileState, FindOrders, Grace, Holding,
    IssueFile, LineRow, LineStatus, NewLine, OrderAction, OrderEvent, OrderReply, OrderRow, PaidUntil, PolicyChange,
    QuantityFrom, Quote, RenewOrder, RenewSubscription, RenewalRules, ReplaceFile, SetLicense, SetPolicy, Subscription,
    SubscriptionAction, SubscriptionEvent, SubscriptionItem, SubscriptionRow, SubscriptionState, SubscriptionStatus,
    attribute, requires_release_date, rules_in_words, set_release_date_required, tag_and_quantity,
};
