//! Sends random changes of valid messages to each entry point that unknown clients can reach. Signatures and
//! checksums are calculated again, so that the messages pass the first check. Each test runs for a few seconds;
//! `LICRAFT_FUZZ_SECONDS=3600 cargo test --test local fuzz::` runs each for an hour. Inputs that make the program panic
//! are stored in `target/fuzz`.

mod mutate;

use crate::product::server::{BASE, Site, TOKEN};
use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use central::Service;
use central::admin::{Caller, Request};
use central::import::{Import, Reading};
use client::message::{PATHS, REQUEST_TYP};
use documents::{
    Der, Digest, FormerKey, Life, NewKeys, Proof, RegistrationRequest, SignedRequest, SyncRequest, Unverified,
};
use http::StatusCode;
use machine::wall_clock;
use mutate::fuzz;
use net::Peer;
use pki::ca::{certificate_key, csr, csr_public_key, uris};
use pki::jws::{Algorithm, Header, Jws, SigningKey};
use pki::registration::RegistrationCode;
use prost::Message;
use proto::pairing::JoinRequest;
use raft::Ledger;
use serde_json::{Value, json};
use sha2::Digest as _;
use std::net::Ipv4Addr;
use store::read_snapshot;
use tower::ServiceExt;

fn key() -> SigningKey {
    SigningKey::generate(Algorithm::EdDsa).unwrap()
}

#[test]
fn the_product_port_answers_every_message() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (site, key) = (Site::new(), key());
    let router = site.routers().product;
    let payload = |members: &Value| {
        let mut all = json!({"protocol": 1, "nonce": "0123456789abcdef", "time": machine::wall_clock()().0});
        all.as_object_mut().unwrap().extend(members.as_object().unwrap().clone());
        all.to_string().into_bytes()
    };
    let request = STANDARD.encode(csr(&key, "x").unwrap());
    let register = json!({"type": "register", "token": TOKEN, "csr": request, "udi": {"pid": "P", "sn": "1"},
        "host_name": "h", "product_type": "Router", "software_version": "1", "devices": [{"pid": "P", "sn": "2"}]});
    let send = |body: Vec<u8>, source: u32| {
        let peer = Peer((Ipv4Addr::from_bits(source), 1).into());
        let request = http::Request::post(PATHS[0]).extension(peer).body(Body::from(body)).unwrap();
        runtime.block_on(async {
            let answer = router.clone().oneshot(request).await.unwrap();
            let status = answer.status();
            (status, axum::body::to_bytes(answer.into_body(), usize::MAX).await.unwrap())
        })
    };
    let signed = |payload: &[u8], kid: Option<&str>| {
        let header = Header::typ(REQUEST_TYP).with_key(&key.public_key());
        let header = kid.iter().fold(header, |header, kid| header.with_kid(*kid));
        serde_json::to_vec(&Jws::sign(&key, header, payload).unwrap()).unwrap()
    };
    assert_eq!(send(signed(&payload(&register), None), 0).0, StatusCode::OK);
    let id = site.ledger.state().instances(None).next().unwrap().id.to_string();
    let authorize = json!({"type": "authorize", "number": 1, "licenses": [{"tag": BASE, "count": 1}]});
    let renew = json!({"type": "renew-id", "number": 2, "csr": request});
    let corpus = [(payload(&register), None), (payload(&authorize), Some(id.as_str())), (payload(&renew), Some(&id))];
    fuzz("product", 2_000, |mutator| {
        let (payload, kid) = mutator.pick(&corpus);
        let body = match mutator.flip() {
            true => signed(&mutator.change(payload), *kid),
            false => mutator.change(&signed(payload, *kid)),
        };
        let source = mutator.number();
        (body.clone(), Box::new(move || assert_ne!(send(body, source).0, StatusCode::INTERNAL_SERVER_ERROR)))
    });
}

#[test]
fn central_reads_every_document() {
    let dir = tempfile::tempdir().unwrap();
    let operator = Caller::operator("tester");
    let service = Service::create(&dir.path().join("central"), "Test", None, &operator, wall_clock()).unwrap();
    let virtual_accounts = vec!["V".to_owned()];
    service.request(&operator, Request::CreateAccount { smart_account: "S".into(), virtual_accounts }).unwrap();
    let (server, account, signer, code) = (key(), key(), key(), RegistrationCode::generate());
    let (id, days) = (code.name(), 1);
    let (smart_account, virtual_account, proof_key) = ("S".to_owned(), "V".to_owned(), Digest(code.key().0));
    let make = Request::CreateRegistration { smart_account, virtual_account, id, key: proof_key, days };
    service.request(&operator, make).unwrap();

    let registration = RegistrationRequest {
        version: documents::VERSION,
        id: "1".into(),
        server: "00ff".into(),
        life: Life { incarnation: 1, since: 1 },
        account: "A".into(),
        smart_account: "S".into(),
        virtual_account: "V".into(),
        requested_by: "ann".into(),
        time: 1,
        ca_csr: Der(csr(&account, "A").unwrap()),
        signer_key: signer.public_key().to_jwk(),
        certificate: None,
    };
    // A newer server has fields that this central does not know.
    let newer = |text: String| text.replacen('{', r#"{"new":{"request":[1]},"#, 1);
    let register = |text: String| {
        let proof = Some(Proof { code: code.name(), mac: Digest(code.key().proof(text.as_bytes())) });
        let request = SignedRequest::new(text, proof, &server, vec![]).unwrap();
        documents::sign::<RegistrationRequest>(&request.payload(), &account, Header::default()).unwrap()
    };
    let answer = service.answer(&register(newer(documents::text(&registration)))).unwrap();
    let response: documents::RegistrationResponse = Unverified::parse(&answer).unwrap().claims().unwrap();
    let sync = SyncRequest {
        freed_early: Default::default(),
        shortfalls: Default::default(),
        advice: Default::default(),
        counts_runs: true,
        sharing_products: Default::default(),
        version: documents::VERSION,
        server: "00ff".into(),
        life: registration.life,
        account: "A".into(),
        seq: 1,
        previous: Digest::of(documents::text(&response).as_bytes()),
        cut: 1,
        instances: 1,
        usage: vec![documents::TagUsage { tag: "T".into(), in_use: 1, substitution: 0 }],
        certificate: None,
        closing: false,
        reports: vec![],
        conversions: vec![],
        keys: Some(NewKeys {
            ca_csr: registration.ca_csr.clone(),
            signer_key: registration.signer_key.clone(),
            before: FormerKey::new(&signer, &registration.signer_key).unwrap(),
        }),
    };
    let synchronize = |text: String| {
        let request = SignedRequest::new(text, None, &server, vec![]).unwrap();
        documents::sign::<SyncRequest>(&request.payload(), &signer, Header::default()).unwrap()
    };
    type Sign<'a> = &'a dyn Fn(String) -> Vec<u8>;
    let requests: [(String, Sign<'_>); 2] =
        [(newer(documents::text(&registration)), &register), (newer(documents::text(&sync)), &synchronize)];
    fuzz("central", 1_000, |mutator| {
        let (text, sign) = mutator.pick(&requests);
        let signed = match mutator.flip() {
            true => sign(String::from_utf8_lossy(&mutator.change(text.as_bytes())).into_owned()),
            false => mutator.change(&sign(text.clone())),
        };
        let service = &service;
        (signed.clone(), Box::new(move || drop(service.answer(&signed))))
    });
}

#[test]
fn the_pairing_port_reads_every_message() {
    let request = JoinRequest {
        name: "secondary-node".into(),
        public_address: "10.0.0.10".into(),
        cluster_address: "10.0.0.10:7441".into(),
        csr: csr(&key(), "x").unwrap().into(),
        ..JoinRequest::default()
    };
    fuzz("pairing", 10_000, |mutator| {
        let csr = mutator.change(&request.csr);
        let message = mutator.change(&JoinRequest { csr: csr.clone().into(), ..request.clone() }.encode_to_vec());
        let read = move || {
            let _ = JoinRequest::decode(&*message).map(|request| csr_public_key(&request.csr));
            let _ = (csr_public_key(&csr), certificate_key(&csr), uris(&csr));
        };
        (request.encode_to_vec(), Box::new(read))
    });
}

/// A snapshot has magic and format, the header and its checksum, chunks with their checksums, an empty chunk, and
/// the checksum of everything.
#[test]
fn a_node_reads_every_snapshot() {
    let good = std::fs::read(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/golden/snapshot-1.snap")).unwrap();
    let size = |at: usize| u32::from_le_bytes(good[at..at + 4].try_into().unwrap()) as usize;
    let (head, mut at, mut chunks) = (14 + size(10) + 4, 14 + size(10) + 4, Vec::new());
    while size(at) > 0 {
        chunks.push(good[at + 8..at + 8 + size(at)].to_vec());
        at += 8 + size(at);
    }
    fuzz("snapshot", 1_000, |mutator| {
        let mut file = good[..head].to_vec();
        for chunk in &chunks {
            let chunk = mutator.change(chunk);
            file.extend((chunk.len() as u32).to_le_bytes());
            file.extend(crc32c::crc32c(&chunk).to_le_bytes());
            file.extend(chunk);
        }
        file.extend([0; 4]);
        let sum = sha2::Sha256::digest(&file);
        file.extend(sum);
        (file.clone(), Box::new(move || drop(read_snapshot(&*file))))
    });
}

#[test]
#[ignore = "long: only people who have signed in reach most of these readers"]
fn the_readers_take_every_file() {
    use crate::inputs::certificates::{Files, PKCS7, PKCS12};
    let files = Files::new();
    let scripts = [
        "cat all.pem leaf.key",
        "for n in leaf issuing; do openssl x509 -in $n.pem -outform DER; done; openssl ec -in leaf.key -outform DER",
        "openssl ec -in leaf.key -des3 -passout pass:secret",
        "openssl pkcs8 -topk8 -iter 1 -in leaf.key -outform DER -passout pass:secret",
        &format!("{PKCS7} -outform DER"),
        &format!("{PKCS12} -iter 1 -passout pass:secret"),
        &format!("{PKCS12} -iter 1 -nomac -legacy -passout pass:secret"),
    ];
    let mut corpus = scripts.map(|script| files.sh(script)).to_vec();
    corpus.push(crate::inputs::resave::powershell(&testkit::response::forged_response("A")));
    let sheets = [
        include_bytes!("../../../src/central/pages/import-example.csv").to_vec(),
        b"Title\r\n\r\nCustomer;Tag;Name;Qty;Start;Days\r\n\"M\xfcller\";A;A;1.200,0;31. Dez 2030 0:00;9\r\nTotal"
            .to_vec(),
        "sep=|\nCustomer|Tag|Name|Qty|Start|End\n東|A|A|１２|47848|2031年1月2日\nB|A||=\"3\"|20300102|1/13/31".into(),
    ];
    let (dir, operator) = (tempfile::tempdir().unwrap(), &Caller::operator("tester"));
    let central = &Service::create(&dir.path().join("central"), "Test", None, operator, wall_clock()).unwrap();
    fuzz("readers", 500, |mutator| {
        let file = if mutator.flip() { mutator.pick(&corpus) } else { mutator.pick(&sheets) };
        let file = mutator.change(file);
        let kept = file.clone();
        let read = move || {
            let _ = pki::import::brought(&file, None, "secret", &[], wall_clock()());
            let _ = (pki::bundle::private_key(&file, "secret"), pki::bundle::root(&file));
            let _ = (Unverified::parse(&file), input::pem::or_text(&file), input::secret::line(&file));
            let text = String::from_utf8_lossy(&file);
            let _ = (input::typed::fingerprints(&text), input::secret::spellings(&text), input::name::same(&text, ""));
            assert!(input::text::spellings(&file).len() <= input::text::MAX_SPELLINGS);
            let import = Import { file: Der(file.clone()), reading: Reading::default(), dry_run: true };
            central.request(operator, Request::Import(import)).unwrap();
        };
        (kept, Box::new(read))
    });
}
