//! The public types of requests and replies.

pub use crate::access::{TokenRow, UserRow};
pub use crate::api::{
    AdminReply, AdminRequest, CustomerKey, CustomerReply, CustomerRequest, HostingRequest, InvitationRequest,
    OperateRequest, Reply, Request, SalesReply, SalesRequest, ShopReply, ShopRequest,
};
pub use crate::caller::Caller;
pub use crate::catalog::{Grace, PolicyChange, attribute, rules_in_words};
pub use crate::customers::{
    AccountRow, Balance, Customer, CustomerRow, Destination, Ending, Happening, OverUsed, RENEWAL_DAYS, Renewals,
};
pub use crate::day::Day;
pub use crate::events::{AddWebhook, AuditRow, EVENT_KINDS, Event, NewWebhook, WebhookRow};
pub use crate::hosting::{CODE_DAYS, Cluster, ClusterAccess, Hosted, Hosting, TOKEN_DESCRIPTION, Tenant, Undelivered};
pub use crate::issuing::IssuingRow;
pub use crate::moment::Moment;
pub use crate::orders::{
    AddOrder, Booking, BookingOptions, CancelOrder, CancelSubscription, CatalogRow, ChangeOrder, ChangeSubscription,
    Converted, Effect, Entitle, Exception, FindOrders, Holding, LineRow, NewLine, OldLicense, OrderAction, OrderEvent,
    OrderReply, OrderRequest, OrderRow, QuantityFrom, Quote, Reach, RenewOrder, RenewSubscription, Renewal,
    RenewalRules, Sale, SaleLine, SetCatalog, SetLicense, SetOldLicense, SetPolicy, Subscription, SubscriptionAction,
    SubscriptionEvent, SubscriptionItem, SubscriptionState, SubscriptionStatus, tag_and_quantity,
};
pub use crate::servers::{
    INVITATION_DAYS, Invited, MeterSum, NewInvitation, OfflineTerms, RegistrationRow, ServerRow, Site, Unmet,
};
pub use crate::settings::{PUBLIC_HOST, SettingRow};
pub use crate::store::{Binding, CentralEvent, CustomerDetails, Order, WithDetails};
