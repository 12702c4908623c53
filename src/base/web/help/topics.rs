//! Where the Help link of each page leads.

/// Paths of a web UI, each with its topic in `docs`. A path also covers the pages below it.
pub type Topics = &'static [(&'static str, &'static str)];

pub const NODE: Topics = &[
    ("/", "pages.md"),
    ("/accounts", "licenses.md#connect-to-a-vendor"),
    ("/activity", "pages.md#activity"),
    ("/administration", "monitoring.md"),
    ("/alerts", "reference/alerts.md"),
    ("/alerts/expiry", "certificates.md#expiry-and-renewal"),
    ("/api-toolkit", "api.md"),
    ("/backups", "backup.md"),
    ("/connect", "licenses.md#connect-to-a-vendor"),
    ("/conversions", "offline.md#convert-to-smart-licensing"),
    ("/groups", "allocation.md#groups"),
    ("/high-availability", "cluster.md#check-the-status"),
    ("/inventory", "licenses.md"),
    ("/licenses", "licenses.md#view-and-organize-licenses"),
    ("/network", "install.md#ports"),
    ("/notices", "notices.md"),
    ("/offline", "offline.md#offline-activation"),
    ("/password", "users.md#local-users"),
    ("/preferences", "pages.md#navigation-and-search"),
    ("/privacy", "privacy.md"),
    ("/product-instances", "licenses.md#product-instances"),
    ("/register", "licenses.md#tokens"),
    ("/reports", "reports.md"),
    ("/reports/denials", "demand.md#denials-and-waits"),
    ("/reports/order-list", "demand.md#what-to-buy"),
    ("/reports/seat-history", "reports.md#seat-history"),
    ("/reports/seat-use", "reports.md#chargeback"),
    ("/reports/use-by-hour", "reports.md#usage-by-hour"),
    ("/search", "pages.md#navigation-and-search"),
    ("/rule-file", "allocation.md#the-rule-file"),
    ("/seats", "licenses.md#policies-and-floating-seats"),
    ("/seats/named", "licenses.md#named-users"),
    ("/security", "certificates.md"),
    ("/security/browser-certificate", "certificates.md#use-your-own-certificate-for-the-web-ui"),
    ("/security/identities", "users.md#remote-cli-and-api-access"),
    ("/security/keys", "certificates.md#rotate-the-server-keys"),
    ("/settings", "reference/settings.md"),
    ("/setup", "licenses.md#connect-to-a-vendor"),
    ("/setup/code", "cluster.md#set-up-a-cluster"),
    ("/setup/standby", "cluster.md#set-up-a-cluster"),
    ("/stranded", "cluster.md#stranded-products"),
    ("/support", "troubleshooting.md#create-a-support-bundle"),
    ("/synchronization", "synchronization.md"),
    ("/tokens", "licenses.md#tokens"),
    ("/two-factor", "users.md#two-factor-authentication"),
    ("/usage-reports", "offline.md#usage-reports-sl-using-policy"),
    ("/users", "users.md"),
    ("/vendors", "vendors.md"),
];

pub const CENTRAL: Topics = &[
    ("/", "central.md"),
    ("/audit", "central.md#retention"),
    ("/catalog", "customers.md#the-catalog"),
    ("/customers", "customers.md"),
    ("/event-log", "central.md#operate"),
    ("/files", "central.md#synchronize-an-air-gapped-server"),
    ("/hosting", "customers.md#customers-without-a-server"),
    ("/import", "import.md"),
    ("/old-licenses", "offline.md#convert-to-smart-licensing"),
    ("/orders", "central.md#sell"),
    ("/password", "central-operation.md#users-and-tokens"),
    ("/registrations", "central.md#invite-a-customer"),
    ("/renewals", "customers.md#renewals"),
    ("/search", "customers.md"),
    ("/servers", "central.md#operate"),
    ("/settings", "central-operation.md#sso-and-ldap-login"),
    ("/subscriptions", "central.md#sell"),
    ("/tokens", "central-operation.md#users-and-tokens"),
    ("/two-factor", "central-operation.md#two-factor-authentication"),
    ("/usage", "offline.md#usage-reports-sl-using-policy"),
    ("/users", "central-operation.md#users-and-tokens"),
    ("/webhooks", "shop.md#webhooks"),
];

/// The URL of the most specific topic for the page at `path`.
pub fn link(topics: Topics, path: &str) -> String {
    let matching = topics.iter().filter(|(prefix, _)| path.starts_with(prefix));
    match matching.max_by_key(|(prefix, _)| prefix.len()) {
        Some((_, topic)) => format!("/help/docs/{topic}"),
        None => "/help".to_owned(),
    }
}
