//! The keys of records.

use license::*;
use proptest::prelude::*;

fn key() -> impl Strategy<Value = RecordKey> {
    let kinds = prop::sample::select(vec![
        AlertKind::InsufficientLicenses,
        AlertKind::SynchronizationOverdue,
        AlertKind::SynchronizationFailed,
        AlertKind::AccountPending,
        AlertKind::ClusterDegraded,
        AlertKind::WitnessLost,
        AlertKind::CommonNamePending,
        AlertKind::CertificateExpiring,
        AlertKind::LicensesExpiring,
        AlertKind::LicensesExpired,
        AlertKind::FailedToConnect,
        AlertKind::FailedToRenew,
        AlertKind::DiskSpace,
        AlertKind::ClockSkew,
        AlertKind::Conflict,
        AlertKind::DeviceClaimed,
        AlertKind::NodeMoved,
        AlertKind::LicensesRunningOut,
        AlertKind::BackupFailed,
        AlertKind::NoticesDelayed,
    ]);
    prop_oneof![
        Just(RecordKey::Meta),
        Just(RecordKey::Settings),
        any::<u64>().prop_map(|id| RecordKey::Account(AccountId(id))),
        any::<u64>().prop_map(|id| RecordKey::VirtualAccount(VirtualAccountId(id))),
        any::<u64>().prop_map(|id| RecordKey::License(LicenseId(id))),
        any::<(u64, u64)>().prop_map(|(va, id)| RecordKey::Pool(VirtualAccountId(va), LicenseId(id))),
        any::<u64>().prop_map(|id| RecordKey::Token(TokenId(id))),
        any::<u64>().prop_map(|id| RecordKey::Instance(InstanceId(id))),
        any::<u64>().prop_map(RecordKey::Events),
        (kinds, ".{0,4}").prop_map(|(kind, source)| RecordKey::Alert(AlertKey { kind, source })),
        ".{0,4}".prop_map(RecordKey::User),
        any::<u64>().prop_map(RecordKey::Member),
        any::<(u64, u64)>().prop_map(|(at, term)| RecordKey::RoleChange(Millis(at), term)),
        any::<u128>().prop_map(RecordKey::Request),
        any::<[u8; 32]>().prop_map(RecordKey::Session),
        ".{0,4}".prop_map(RecordKey::ApiClient),
        any::<u64>().prop_map(RecordKey::Audit),
        any::<u64>().prop_map(|id| RecordKey::Readmitted(InstanceId(id))),
        Just(RecordKey::ServerCertificate),
        any::<u64>().prop_map(RecordKey::PastAlert),
        any::<(u64, u64)>().prop_map(|(day, block)| RecordKey::Revoked(day, block)),
        Just(RecordKey::RevocationList),
        Just(RecordKey::BrowserCertificate),
        Just(RecordKey::Sealing),
        ".{0,4}".prop_map(RecordKey::Receiver),
        any::<u64>().prop_map(RecordKey::Notices),
        any::<u64>().prop_map(RecordKey::Deliveries),
        ".{0,4}".prop_map(RecordKey::AdminIdentity),
        any::<(u64, u64)>().prop_map(|(va, id)| RecordKey::Usage(VirtualAccountId(va), LicenseId(id))),
    ]
}

proptest! {
    #[test]
    fn bytes_sort_as_keys_do(a in key(), b in key()) {
        prop_assert_eq!(a.to_bytes().cmp(&b.to_bytes()), a.cmp(&b));
    }
}
