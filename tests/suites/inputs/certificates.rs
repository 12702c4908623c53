//! Certificates and keys as OpenSSL and keytool write them.

use pki::bundle;
use pki::import::{Brought, ImportError, brought};
use std::process::Command;

/// A folder with `root`, `issuing` and `leaf`, each as `.pem` and `.key`. None has an extended key usage.
pub struct Files(pub tempfile::TempDir);

const NEW: &str = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256";
const SERVER: &str = "-subj /CN=lm.example -addext subjectAltName=DNS:lm.example";
pub const PKCS7: &str = "openssl crl2pkcs7 -nocrl -certfile all.pem";
pub const PKCS12: &str = "openssl pkcs12 -export -in all.pem -inkey leaf.key";

impl Files {
    pub fn new() -> Self {
        let files = Self(tempfile::tempdir().unwrap());
        files.sh(&format!(
            "{NEW} -noenc -keyout root.key -out root.pem -subj /CN=Root
             {NEW} -noenc -keyout issuing.key -out issuing.pem -subj /CN=Issuing -CA root.pem -CAkey root.key
             {NEW} -noenc -keyout leaf.key -out leaf.pem {SERVER} -CA issuing.pem -CAkey issuing.key \
                 -addext basicConstraints=CA:FALSE
             cat issuing.pem root.pem leaf.pem > all.pem"
        ));
        files
    }

    pub fn sh(&self, script: &str) -> Vec<u8> {
        let output = Command::new("sh").args(["-ec", script]).current_dir(self.0.path()).output().unwrap();
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    }

    /// A self-signed certificate with its key.
    pub fn on_curve(&self, curve: &str) -> Vec<u8> {
        let new = if curve == "ed25519" { "openssl req -x509 -newkey ed25519" } else { &NEW.replace("P-256", curve) };
        self.sh(&format!("{new} -noenc -keyout - {SERVER}"))
    }

    pub fn text(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    pub fn chain(&self) -> Vec<Vec<u8>> {
        ["leaf", "issuing", "root"].map(|name| self.sh(&format!("openssl x509 -in {name}.pem -outform DER"))).into()
    }

    /// Imports what the two scripts print. The second one may be empty.
    fn import(&self, file: &str, key: &str, password: &str) -> Result<Brought, String> {
        let (bytes, key_bytes) = (self.sh(file), (!key.is_empty()).then(|| self.sh(key)));
        let now = machine::wall_clock()();
        brought(&bytes, key_bytes.as_deref(), password, &["lm.example".to_owned()], now)
            .map_err(|error| format!("{file}; {key}: {error}"))
    }

    /// Saves `file` as `FILE`, and runs the command that `error` names, with these options added.
    fn convert(&self, file: &[u8], error: &str, options: &str) {
        std::fs::write(self.0.path().join("FILE"), file).unwrap();
        let command = error.split('`').nth(1).unwrap_or_else(|| panic!("no command in: {error}"));
        self.sh(&format!("rm -f new.*; {command} {options}"));
    }
}

#[test]
fn every_form_of_a_chain_is_read_and_sorted() {
    let files = Files::new();
    let chain = files.chain();
    let each = |options: &str| format!("for n in root leaf issuing; do openssl x509 -in $n.pem {options}; done");
    for file in [
        "cat all.pem all.pem".to_owned(),
        each("-text"),
        each("-outform DER"),
        each("-addtrust serverAuth"),
        PKCS7.to_owned(),
        format!("{PKCS7} -outform DER"),
        // The label that the certificate services of Windows write.
        format!("{PKCS7} | sed s/PKCS7/CERTIFICATE/"),
        format!("{PKCS12} -passout pass:"),
        format!("{PKCS12} -passout pass: -legacy"),
        format!("{PKCS12} -passout pass: -nomac -keypbe NONE -certpbe NONE"),
    ] {
        assert_eq!(files.import(&file, "cat leaf.key", "").unwrap().chain, chain, "{file}");
        let as_setting = input::pem::or_text(&files.sh(&file)).unwrap();
        assert_eq!(bundle::certificates(as_setting.as_bytes()).unwrap().len(), 3, "{file}");
        assert_eq!(bundle::root(as_setting.as_bytes()).unwrap(), chain[2], "{file}");
    }
    for options in ["", "-legacy", "-nomac"] {
        let file = format!("{PKCS12} -passout pass:grün {options}");
        assert_eq!(files.import(&file, "", "\u{feff}grün\n").unwrap().chain, chain);
        assert!(files.import(&file, "", "blau").unwrap_err().contains("with this password"));
        assert!(bundle::certificates(&files.sh(&file)).unwrap_err().to_string().contains("has a password"));
    }
    let more = format!("{NEW} -noenc -keyout other.key -subj /CN=Other; cat all.pem leaf.key");
    assert_eq!(files.import(&more, "", "").unwrap().left_out, ["Other"]);
}

#[test]
fn base64_without_a_begin_line_gets_the_command_that_decodes_it() {
    let files = Files::new();
    for encode in ["base64 -w0", r"base64 | sed 's/$/\r/'"] {
        let file = files.sh(&format!("{PKCS12} -passout pass: | {encode}"));
        files.convert(&file, &bundle::certificates(&file).unwrap_err().to_string(), "");
        assert_eq!(files.import("cat new.der", "", "").unwrap().chain, files.chain(), "{encode}");
    }
}

/// Agents store this text as they got it.
#[test]
fn the_ca_of_an_agent_is_read_in_any_layout() {
    let files = Files::new();
    for line_end in ["", "\\n", "\\r\\n", "\n\n", "\n> "] {
        let text = files.text("root.pem").replace('\n', line_end);
        let found = pki::ca::certificates_from_pem(text.as_bytes()).unwrap();
        assert_eq!(found, files.chain()[2..], "{line_end:?}");
    }
}

#[test]
fn encrypted_keys_open_with_their_password() {
    let files = Files::new();
    for form in [
        "pkcs8 -topk8",
        "pkcs8 -topk8 -outform DER",
        "pkcs8 -topk8 -v2 des3 -v2prf hmacWithSHA1",
        "pkcs8 -topk8 -v2 aes128 -v2prf hmacWithSHA512",
        "pkcs8 -topk8 -v2 aes192",
    ] {
        let key = format!("openssl {form} -in leaf.key -passout pass:secret");
        files.import("cat all.pem", &key, "secret").unwrap();
        assert!(files.import("cat all.pem", &key, "").unwrap_err().contains("its password is missing or wrong"));
    }
    files.import("cat all.pem", "openssl ec -in leaf.key -outform DER", "").unwrap();
    let usual = format!("openssl req -x509 -newkey rsa:2048 -keyout own.key -passout pass:secret {SERVER}");
    let own = files.import(&usual, "cat own.key", "secret").unwrap();
    let identity = pki::tls::Identity { chain: own.chain, key_pkcs8: own.key_pkcs8 };
    pki::tls::server_config(&identity, &[b"h2"]).unwrap();
}

#[test]
fn a_key_with_an_old_or_rare_encryption_gets_the_command_that_decrypts_it() {
    let files = Files::new();
    for form in [
        "ec -des3",
        "ec -aes256",
        "pkcs8 -topk8 -v1 PBE-SHA1-3DES",
        "pkcs8 -topk8 -v1 PBE-MD5-DES -provider default -provider legacy",
        "pkcs8 -topk8 -scrypt -outform DER",
    ] {
        let key = files.sh(&format!("openssl {form} -in leaf.key -passout pass:secret"));
        let error = bundle::private_key(&key, "secret").unwrap_err();
        files.convert(&key, &error.to_string(), "-passin pass:secret");
        assert_eq!(files.import("cat all.pem", "cat new.key", "").unwrap().chain, files.chain(), "{form}");
    }
    // The file of the certificates can keep the old key.
    let both = files.sh("cat all.pem; openssl ec -aes256 -in leaf.key -passout pass:secret");
    let error = bundle::identity(&both, None, "secret").err().unwrap();
    files.convert(&both, &error.to_string(), "-passin pass:secret");
    assert_eq!(files.import("cat FILE", "cat new.key", "").unwrap().chain, files.chain());
}

#[test]
fn too_many_iterations_are_refused_before_the_password_is_tried() {
    /// 70,000 as an ASN.1 integer.
    const WRITTEN: [u8; 5] = [0x02, 3, 0x01, 0x11, 0x70];
    /// 8,388,607.
    const TOO_MANY: [u8; 5] = [0x02, 3, 0x7f, 0xff, 0xff];
    let files = Files::new();
    for (script, error) in [
        (PKCS12.to_owned(), ImportError::Pkcs12),
        (format!("{PKCS12} -nomac"), ImportError::Pkcs12),
        (format!("{PKCS12} -nomac -legacy"), ImportError::Pkcs12),
        ("openssl pkcs8 -topk8 -in leaf.key -outform DER".to_owned(), ImportError::Cipher),
    ] {
        let mut file = files.sh(&format!("{script} -iter 70000 -passout pass:secret"));
        while let Some(at) = file.array_windows().position(|bytes| *bytes == WRITTEN) {
            file[at..at + TOO_MANY.len()].copy_from_slice(&TOO_MANY);
        }
        // With another count, the password no longer fits. A reader that did the work would say that.
        assert_eq!(bundle::private_key(&file, "secret").unwrap_err(), error, "{script}");
    }
}

#[test]
fn what_cannot_be_used_gets_its_cause() {
    let files = Files::new();
    let old = format!(
        "openssl req -x509 -sha1 -key leaf.key {SERVER} -addext basicConstraints=CA:FALSE -CA root.pem -CAkey root.key
         cat root.pem"
    );
    for (file, key, cause) in [
        ("openssl req -new -key leaf.key -subj /CN=x", "cat leaf.key", "a request for a certificate"),
        ("gzip < all.pem", "", "this is not a text file"),
        ("head -n -3 all.pem", "", "has a missing or changed BEGIN or END line"),
        ("sed G all.pem", "", "contains an empty line"),
        ("sed 3d all.pem", "", "damaged or cut short"),
        ("cat all.pem", "tar c leaf.key", "in the key file: this is not a text file"),
        ("cat all.pem", "openssl genrsa 1024", "use RSA of 2048 bits or more"),
        ("openssl req -x509 -key leaf.key -subj /CN=lm.example", "cat leaf.key", "subject alternative names"),
        (old.as_str(), "cat leaf.key", "a signature has SHA-1"),
    ] {
        let said = files.import(file, key, "").unwrap_err();
        assert!(said.contains(cause), "{said}");
    }
}

#[test]
#[ignore = "long: needs Java"]
fn the_stores_of_java_are_read_or_named() {
    testkit::need_program("keytool", "default-jdk-headless");
    let files = Files::new();
    let store = |kind: &str| {
        format!(
            "keytool -genkeypair -keyalg EC -dname CN=lm.example -ext san=dns:lm.example -storetype {kind} \
             -keystore {kind} -storepass secret -keypass secret >&2; cat {kind}"
        )
    };
    files.import(&store("PKCS12"), "", "secret").unwrap();
    let jks = files.sh(&store("JKS"));
    let error = bundle::private_key(&jks, "secret").unwrap_err();
    files.convert(&jks, &error.to_string(), "-srcstorepass secret -deststorepass secret");
    files.import("cat new.p12", "", "secret").unwrap();
    let trusted = files.sh("keytool -importcert -noprompt -file root.pem -keystore t -storepass changeit >&2; cat t");
    assert_eq!(bundle::certificates(&trusted).unwrap(), files.chain()[2..]);
}

/// OpenSSL's `PKCS12_create` made these files of a throwaway key with a null password, which its command cannot do.
#[test]
fn pkcs12_without_any_password_is_read() {
    for file in [
        &include_bytes!("no-password/3des-rc2.p12")[..],
        &include_bytes!("no-password/aes.p12")[..],
        &include_bytes!("no-password/plain.p12")[..],
    ] {
        assert_eq!(bundle::identity(file, None, "").unwrap().chain, bundle::certificates(file).unwrap());
        // A byte of the salt of the MAC.
        let mut damaged = file.to_vec();
        damaged[file.len() - 8] ^= 1;
        assert!(bundle::certificates(&damaged).is_err());
    }
}

#[test]
fn pkcs12_with_indefinite_lengths_gets_the_command_that_converts_it() {
    let files = Files::new();
    let convert = |ber: &[u8]| {
        let error = bundle::private_key(ber, "grün").unwrap_err();
        files.convert(ber, &error.to_string(), "-passin pass:grün");
        bundle::identity(files.text("new.pem").as_bytes(), None, "").unwrap().chain
    };
    for options in ["", "-legacy", "-nomac"] {
        let der = files.sh(&format!("{PKCS12} -passout pass:grün {options}"));
        assert_eq!(convert(&[&[0x30, 0x80], &der[4..], &[0, 0]].concat()), files.chain(), "{options}");
    }
    // NSS's `pk12util` exported this throwaway key. It also splits strings into pieces.
    assert_eq!(convert(include_bytes!("nss.p12")).len(), 1);
}

#[test]
fn extensions_that_browsers_reject_are_named() {
    let files = Files::new();
    let import = |extension| files.import(&format!("{NEW} -noenc -keyout - {SERVER} -addext {extension}"), "", "");
    import("keyUsage=critical,digitalSignature").unwrap();
    for (extension, says) in [
        ("keyUsage=critical,keyAgreement", "\"digital signature\""),
        ("1.2.3.4=critical,ASN1:NULL", "critical extension"),
    ] {
        let error = import(extension).unwrap_err();
        assert!(error.contains(says), "{error}");
    }
}
