use super::*;
use MemberKind::{Host, Subnet, User};

const FILE: &str = r#"account = "TEST"

[overage]
"regid.2026.SOLVER,1.0" = "10%"

[licenses."*"]
deny-unidentified = true
idle = "30m"

[licenses.SOLVER]
reserve."group R&D" = 2
cap."user *" = 4
allow = [
  "group R&D",
  "label night",
]
deny = ['user CORP\tom']
allow-borrow = ["user Jo O'Neil"]
deny-borrow = true
max-borrow.everyone = "36h"
max-borrow."user ann" = "14d"
keep = 6

[groups."R&D"]
users = ["müller"]
hosts = ["cad-*"]
subnets = ["192.0.2.0/24"]

[virtual-accounts."Lab 2".groups.empty]

[virtual-accounts."Lab 2".groups.nightly]
external = ["users"]
hosts = ["lab-*"]
"#;

#[test]
fn a_file_with_every_kind_of_rule_is_written_as_it_was_read() {
    let file: RuleFile = FILE.replace('\n', "\r\n").parse().unwrap();
    assert_eq!(file.to_string(), FILE);
    assert!(RuleKind::all().all(|kind| file.main.licenses.values().flatten().any(|(rule, _)| rule.0 == kind)));
}

#[test]
fn a_mistake_in_a_file_is_named_with_its_line() {
    for (right, wrong, words) in [
        ("keep =", "kepe =", "line 22: \"kepe\" is not one of"),
        ("\"30m\"", "30", "line 8: a duration"),
        ("\"label night\"", "\"night\"", "line 15: \"night\" is not a target"),
        ("'user CORP\\tom'", "\"user CORP\\tom\"", "single quotes"),
        ("cap.\"user *\"", "cap", "`cap.\"group design\" = 2`"),
        ("= 6", "= -6", "number of licenses"),
        ("[\"users\"]", "[\"hosts\"]", "both external and listed"),
        ("[\"users\"]", "[\"people\"]", "`external` lists"),
        ("0/24", "7/24", "line 27"),
        ("\"10%\"", "“10%”", "typographic quote"),
        (FILE, "# The export has failed.", "it is empty"),
        (FILE, "GROUP design ann", "import-flexnet"),
    ] {
        let error = FILE.replace(right, wrong).parse::<RuleFile>().unwrap_err();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn each_line_of_an_options_file_is_converted_or_listed() {
    let options = r#"GROUPCASEINSENSITIVE ON
INCLUDE f1 GROUP cad # defined below
GROUP cad Ann \
    "Eve Adams" \
HOST_GROUP cad n1 10.1.*.*
RESERVE 1 f1 HOST_GROUP cad
RESERVE 2 f1 HOST_GROUP cad
MAX 2 f1 USER ALL_USERS
EXCLUDEALL INTERNET 192.0.2.*
INCLUDE_BORROW f1 PROJECT field
BORROW_LOWWATER f1 3
MAX_BORROW_HOURS f1 24
MAX_BORROW_HOURS f1 48
TIMEOUTALL 900
MAX_OVERDRAFT f1 0
LINGER f1 60
EXCLUDE f1 DISPLAY tty1
EXCLUDE "f1 VERSION=2.0" USER joe
EXCLUDE f1 USER joe kim
INCLUDE f2 GROUP missing
EXCLUDE f1 USER stud??
INCLUED f1 USER joe"#;
    let expected = r#"virtual-account = "Lab"
overage.f1 = "refuse"
[groups]
cad.users = ["ann", "eve adams"]
cad-2 = { hosts = ["n1"], subnets = ["10.1.0.0/16"] }
"subnet-192.0.2.0-24".subnets = ["192.0.2.0/24"]
missing = {}
[licenses]
"*" = { deny = ["group subnet-192.0.2.0-24"], idle = "15m" }
f2.allow = ["group missing"]
[licenses.f1]
allow = ["group cad"]
reserve."group cad-2" = 3
cap."user *" = 2
allow-borrow = ["label field"]
keep = 3
max-borrow = "2d""#;
    let conversion = flexnet::convert(options, "Lab").unwrap();
    assert_eq!(conversion.file, expected.parse().unwrap());
    assert_eq!(Vec::from_iter(conversion.skipped.iter().map(|skipped| skipped.line)), Vec::from_iter(16..=22));
    let qualified = &conversion.skipped[2].reason;
    assert!(qualified.contains("whole line is omitted") && qualified.contains("are not denied"), "{qualified}");
    assert!(flexnet::convert("SERVER lic1 0011aabb 27000", "Lab").is_err());
}

#[test]
fn an_omitted_include_line_says_who_has_access() {
    let options = r#"INCLUDE f1:VERSION=2.0 USER ann
INCLUDE "f2 VERSION=3.0" USER ann
INCLUDE f1 USER bob
INCLUDEALL_BORROW USER bob"#;
    let skipped = flexnet::convert(options, "Lab").unwrap().skipped;
    assert_eq!(skipped.len(), 2, "{skipped:?}");
    assert!(skipped[0].reason.contains("only those whom other lines include"), "{skipped:?}");
    assert!(skipped[1].reason.contains("everyone who is not denied"), "{skipped:?}");
}

#[test]
fn a_comment_without_a_space_adds_no_members() {
    let conversion = flexnet::convert("GROUP cad ann \"c#\" bob#left in May", "Lab").unwrap();
    assert_eq!(conversion.file.main.groups["cad"], Members::from([(User, "ann".into()), (User, "c#".into())]));
    assert!(conversion.skipped[0].reason.contains("\"bob#left\" and the rest"), "{:?}", conversion.skipped);
}

#[test]
fn a_cap_for_all_groups_goes_to_each_group_without_its_own() {
    let options = "MAX 2 X GROUP ALL_GROUPS\nMAX 5 X GROUP b\nGROUP a ann\nGROUP b bob\nHOST_GROUP c n1";
    let conversion = flexnet::convert(options, "Lab").unwrap();
    let expected: RuleFile = "licenses.X.cap = { 'group a' = 2, 'group b' = 5 }".parse().unwrap();
    assert_eq!(conversion.file.main.licenses, expected.main.licenses);
    assert!(conversion.skipped.is_empty());
    assert!(flexnet::convert("MAX 2 X GROUP ALL_GROUPS", "Lab").unwrap().skipped[0].reason.contains("no group"));
}

#[test]
fn exports_give_their_members() {
    for text in [
        "# design\r\nann,\r\nbob # lead\r\n",
        "design:x:5001:ann,bob",
        "ann:x:1000:1000:Lee, Ann:/home/ann:/bin/sh\nbob:x:1001:1001::/home/bob:/bin/sh",
        "# extended LDIF\n\ndn: cn=design,dc=example\nmemberUid: ann\nmemberUid:: Ym9i\n\nsearch: 2\nresult: 0 Success",
        "dn: cn=design,dc=example\nmember: uid=a\n nn,dc=example\nmember: uid=bob,dc=example",
        "dn: CN=Ann Lee,DC=example\nsAMAccountName: ann\n\ndn: CN=Bob Ray,DC=example\nsAMAccountName: bob",
        "name           : Ann Lee\nSamAccountName : ann\n\nname           : Bob Ray\nSamAccountName : bob",
        "Login,Name,Manager\nann,\"Lee, Ann\",carl\nbob,\"Ray, Bob\",carl\n,,",
        "```csv\nLogin\nann\nbob\n```",
        "sep=;\nName;User name\nLee, Ann;ann\nRay, Bob;bob",
        "Design team\nDisplay Name\tLogin\nAnn Lee\tann\nBob Ray\tbob",
        "#TYPE ADPrincipal\n\"name\",\"SamAccountName\"\n\"Ann\",\"ann\"\n\"Bob\",\"bob\"",
        "\nSamAccountName\n--------------\nann\nbob\n",
    ] {
        assert_eq!(members::read(User, text), Ok(vec!["ann".into(), "bob".into()]), "{text}");
    }
    assert_eq!(members::read(User, "ann,bob\nkim,joe").unwrap().len(), 4);
    assert_eq!(members::read(User, "Eve Adams\nuser").unwrap().len(), 2);
    assert_eq!(members::read(Host, "Name,OS\nlab-7,Linux").unwrap(), ["lab-7"]);
    assert_eq!(members::read(Subnet, "2001:db8:7::/48\n2001:db8::").unwrap().len(), 2);
}

#[test]
fn an_export_that_could_be_misread_is_rejected_with_the_cause() {
    for (text, cause) in [
        ("design:x:5001:ann\nsales:x:5002:bob", "several groups"),
        ("design:x:5001:", "no members"),
        ("dn: CN=Design,DC=example\nmember: CN=Ann Lee,DC=example", "which login name"),
        ("dn: CN=Design,DC=example\nmember;range=0-1499: CN=Ann,DC=example", "only a part"),
        ("dn: uid=ann,dc=example\nuid: ann\n\nresult: 4 Size limit exceeded", "only a part"),
        ("GROUP design ann bob", "import-flexnet"),
        ("Name,Email\nAnn Lee,ann@corp.example", "no column"),
        ("objectClass,SamAccountName\nuser,ann\ngroup,team", "nested groups"),
        ("Login,Name\nann,Ann Lee\n1 row", "no single name"),
        ("Name,UID\nann,1000", "numbers"),
        ("Name,Login\nLee, Ann,ann", "no single name"),
        ("Login,Name\nann,\"Lee\nbob,Ray", "quote"),
        ("Login,Name", "no members"),
        ("Kürzel;Abteilung\nann;Bau", "several columns"),
        ("ann,Ann Lee\nbob,Bob Ray", "several columns"),
        ("user\nann", "title or a name"),
        ("ann bob", "not one name"),
        ("Ann Lee <ann@corp.example>; Bob <bob@corp.example>", "not one name"),
        ("[\"ann\", \"bob\"]", "not one name"),
    ] {
        let result = members::read(User, text);
        assert!(result.as_ref().is_err_and(|error| error.contains(cause)), "{text}: {result:?}");
    }
}
