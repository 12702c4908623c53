//! The vendor's server, the documents, and the client that sends them.

pub use super::release_0_1::next_server_key;
pub use ::central::{Batch, CentralError, Keys, Refusal, Service, Store, StoreError};
pub use ::documents::RefusalReason;
pub use ::upstream::{Asked, LinkError, SyncService, Synchronized, Upstream, UpstreamError, VendorRoot};

pub mod admin {
    pub use ::central::admin::{
        AccountRow, AddOrder, AddWebhook, AdminReply, AdminRequest, AuditRow, Balance, Booking, BookingOptions, Caller,
        CancelOrder, CatalogRow, CentralEvent, ChangeOrder, Converted, Customer, CustomerRow, Day, EVENT_KINDS, Effect,
        Ending, Entitle, Exception, FindOrders, Grace, Happening, Holding, IssuingRow, LineRow, MeterSum, NewLine,
        NewWebhook, OfflineTerms, OldLicense, OperateRequest, Order, OrderAction, OrderEvent, OrderReply, OrderRequest,
        OrderRow, OverUsed, PolicyChange, QuantityFrom, Quote, RENEWAL_DAYS, Reach, RegistrationRow, RenewOrder,
        Renewal, Renewals, Sale, SaleLine, SalesReply, SalesRequest, ServerRow, SetCatalog, SetLicense, SetOldLicense,
        SetPolicy, SettingRow, ShopReply, ShopRequest, TokenRow, Unmet, UserRow, WebhookRow, attribute, rules_in_words,
        tag_and_quantity,
    };
}

pub mod document {
    pub use ::documents::{
        BillingKind, Body, CENTRAL_URI, CertificateRequest, DOCUMENT_TYPE, DOCUMENTS_PATH, Der, DeviceRecords, Digest,
        DocumentError, FormerKey, LicenseTerms, Life, MAX_DOCUMENT_BYTES, NewKeys, OldQuestion, Proof, RefusalReason,
        RegistrationRequest, RegistrationResponse, Response, ServerSignature, SignedRequest, SyncRequest, SyncResponse,
        TagUsage, TermTerms, Unverified, VERSION, Verified, WITH_TIME_RULES, addressee, next_server_key, sign, text,
        version_for,
    };
}

pub mod import {
    pub use super::super::release_0_2::Column;
    pub use ::central::import::{
        Choice, Counts, Fault, IGNORE, Import, MAX_FILE, PreviewRow, Question, Reading, Report,
    };
}

pub mod schedule {
    pub use ::upstream::schedule::{is_due, next};
}

pub mod serve {
    pub use ::central::serve::{DOCUMENT_TYPE, DOCUMENTS_PATH, Running, ServeError, ask, socket_path, start};
}
