//! Usage reaches central exactly once, even with losses. Requests and answers are lost or late at random, files and the
//! network are mixed, and nodes die during the exchange and are replaced by another one.

use super::*;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

const STEPS: usize = 240;
const ACCOUNTS: [&str; 3] = ["TEST", "SECOND", "THIRD"];

/// What the connection to central does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Open,
    /// Nothing arrives.
    Shut,
    /// The request arrives, but not the answer.
    Deaf,
}

/// More bytes than the client sends in a TLS handshake, but fewer than a handshake and a document. After this many
/// bytes, the request was sent.
const HANDSHAKE: usize = 900;
/// More bytes than the session tickets, which central sends before it has read the request.
const TICKETS: usize = 500;

/// A relay in front of central, which can interrupt connections. Returns its address.
async fn relay(central: watch::Receiver<String>, way: watch::Receiver<Way>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (to, way) = (central.borrow().trim_start_matches("https://").to_owned(), *way.borrow());
            tokio::spawn(async move {
                if way != Way::Shut
                    && let Ok(server) = TcpStream::connect(to).await
                {
                    carry(client, server, way == Way::Deaf).await;
                }
            });
        }
    });
    url
}

/// Copies data in both directions. With `cut`, the connection ends when the response arrives, so that central has
/// finished with the request.
async fn carry(mut client: TcpStream, mut server: TcpStream, cut: bool) {
    let (mut sent, mut up, mut down) = (0, vec![0; 16_384], vec![0; 16_384]);
    let mut received_after_request = 0;
    loop {
        tokio::select! {
            read = client.read(&mut up) => match read {
                Ok(count) if count > 0 => {
                    sent += count;
                    if server.write_all(&up[..count]).await.is_err() {
                        return;
                    }
                }
                _ => return,
            },
            read = server.read(&mut down) => match read {
                Ok(count) if count > 0 => {
                    if sent > HANDSHAKE {
                        received_after_request += count;
                    }
                    if cut && received_after_request > TICKETS {
                        return;
                    }
                    if client.write_all(&down[..count]).await.is_err() {
                        return;
                    }
                }
                _ => return,
            },
        }
    }
}

/// By number: the usage by tag, and the number of product instances.
type Reports = BTreeMap<u64, (Vec<(String, u64)>, u64)>;

/// The stored data of an account's synchronizations, and the data that central has received.
#[derive(Default)]
struct Book {
    frozen: Reports,
    taken: Reports,
}

struct Play {
    scene: Scene,
    accounts: Vec<(&'static str, AccountId)>,
    products: Vec<InstanceId>,
    books: BTreeMap<AccountId, Book>,
    number: u64,
    /// Lost answers that may arrive later as files.
    late: Vec<Vec<u8>>,
    rng: StdRng,
    central: watch::Sender<String>,
    way: watch::Sender<Way>,
    /// How often each case has occurred.
    met: BTreeMap<&'static str, u64>,
}

impl Play {
    async fn new(seed: u64) -> Self {
        let scene = Scene::new().await;
        let mut accounts = vec![("TEST", scene.account)];
        for name in &ACCOUNTS[1..] {
            let account = request_account(&scene.ledger, name, name);
            admit(&scene.central.home(), &scene.node, account).await.unwrap();
            accounts.push((name, account));
        }
        let (central, to) = watch::channel(scene.central.url());
        let (way, how) = watch::channel(Way::Open);
        for name in &ACCOUNTS[1..] {
            let Request::SetLicense(base) = entitlement("BASE", 7) else { panic!() };
            scene.central.ask(Request::SetLicense(SetLicense { virtual_account: (*name).into(), ..base })).await;
        }
        for (_, account) in &accounts {
            scene.node.synchronize(*account, "admin").await.unwrap();
        }
        point_at(&scene.ledger, &relay(to, how).await);
        let products = accounts.iter().enumerate().map(|(n, (_, account))| {
            let va = scene.ledger.state().account(*account).unwrap().default_va;
            product(&scene.ledger, va, n as u8 + 1)
        });
        let (products, books) = (products.collect(), BTreeMap::new());
        let (rng, late, met) = (StdRng::seed_from_u64(seed), Vec::new(), BTreeMap::new());
        let mut play = Self { scene, accounts, products, books, number: 0, late, rng, central, way, met };
        play.look().await;
        play
    }

    fn met(&mut self, what: &'static str) {
        *self.met.entry(what).or_default() += 1;
    }

    /// Records the stored data on the server and the data at central.
    async fn look(&mut self) {
        for (account, begun) in std::mem::take(&mut *self.scene.ledger.observer.0.lock()) {
            let usage = begun.usage.into_iter().map(|(tag, in_use, _)| (tag, in_use)).collect();
            let frozen = (usage, begun.instances);
            let book = self.books.entry(account).or_default();
            let first = book.frozen.entry(begun.seq).or_insert_with(|| frozen.clone());
            assert_eq!(*first, frozen, "what was frozen for account {account}, {}, has changed", begun.seq);
        }
        let rows = self.scene.central.servers().await;
        let Reply::Accounts(listed) = self.scene.central.ask(Request::ListAccounts).await else { panic!() };
        for (name, account) in &self.accounts {
            let book = self.books.entry(*account).or_default();
            let row = rows.iter().find(|row| row.account.as_deref() == Some(name)).unwrap();
            let usage = &listed.iter().find(|row| row.account.as_deref() == Some(name)).unwrap().usage;
            let has = (usage.iter().map(|u| (u.tag.clone(), u.in_use)).collect(), row.instances);
            let last = book.taken.last_key_value().map_or(1, |(seq, _)| *seq);
            assert!(row.seq == last || row.seq == last + 1, "{name}: central has {}, after {last}", row.seq);
            let first = book.taken.entry(row.seq).or_insert_with(|| has.clone());
            assert_eq!(*first, has, "central has two reports of {name} {}", row.seq);
        }
    }

    /// A product changes its count.
    fn use_some(&mut self, product: usize) {
        self.number += 1;
        let (instance, number) = (self.products[product], self.number);
        let action = InstanceAction::Authorize { usage: vec![("BASE".into(), self.rng.random_range(0..20))] };
        self.scene.ledger.must(Command::Numbered {
            instance,
            number,
            digest: [number as u8; 32],
            action,
            sender: Default::default(),
        });
    }

    fn node(&self, ledger: &Arc<Memory>) -> Upstream {
        node(ledger, &self.scene.sealer, self.scene.central.root())
    }

    /// Over the network, by a node that may die at any step, with a connection that may lose data.
    async fn by_network(&mut self, account: AccountId) {
        let way = [Way::Open, Way::Shut, Way::Deaf, Way::Deaf][self.rng.random_range(0..4)];
        self.way.send_replace(way);
        let dies = self.rng.random_range(0..3) == 0;
        let ledger = match dies {
            true => dying(&self.scene.ledger, self.rng.random_range(0..3), self.rng.random_range(0..2) == 0),
            false => self.scene.ledger.clone(),
        };
        let result = self.node(&ledger).synchronize(account, "admin").await;
        if dies {
            // The next node sees everything that this one has committed.
            self.scene.ledger.replace(ledger.state());
        }
        self.way.send_replace(Way::Open);
        self.met(match (way, &result, dies) {
            (_, Ok(_), false) => "synchronized",
            (_, Ok(_), true) => "synchronized by a node that dies later",
            (_, Err(_), true) => "a node died",
            (Way::Deaf, Err(_), false) => "an answer was lost",
            (_, Err(_), false) => "a request was lost",
        });
        assert!(way != Way::Open || dies || result.is_ok(), "{result:?}");
    }

    /// With files: one node exports the request, and another one imports the response, or it is lost.
    async fn by_file(&mut self, account: AccountId) {
        let asked = self.node(&self.scene.ledger).request(account, "admin").await.unwrap();
        self.look().await;
        if self.rng.random_range(0..4) == 0 {
            return self.met("a file was not carried");
        }
        let response = self.scene.central.post(&asked.document).await.unwrap();
        self.look().await;
        if self.rng.random_range(0..3) == 0 {
            self.late.push(response);
            return self.met("a file was not brought back");
        }
        let other = self.node(&self.scene.ledger);
        other.import(&response, true, "admin").await.unwrap();
        other.import(&response, false, "admin").await.unwrap();
        other.import(&response, false, "admin").await.unwrap_err();
        assert_eq!(
            self.scene.central.post(&asked.document).await.unwrap(),
            response,
            "the same request must have the same answer"
        );
        self.late.push(response);
        self.met("a file came and went");
    }

    /// A lost answer arrives later. It is accepted if it answers the outstanding request, otherwise refused.
    async fn late(&mut self) {
        if self.late.is_empty() {
            return;
        }
        let response = self.late.remove(self.rng.random_range(0..self.late.len()));
        let before = self.scene.ledger.state();
        let taken = self.node(&self.scene.ledger).import(&response, false, "admin").await;
        if taken.is_err() {
            assert_eq!(*before, *self.scene.ledger.state(), "a refused answer changed something");
        }
        self.met(if taken.is_ok() { "a late answer was taken" } else { "a late answer was refused" });
    }

    async fn step(&mut self) {
        let n = self.rng.random_range(0..self.accounts.len());
        let account = self.accounts[n].1;
        match self.rng.random_range(0..20) {
            0..6 => self.use_some(n),
            6..13 => self.by_network(account).await,
            13..17 => self.by_file(account).await,
            17..19 => self.late().await,
            _ => {
                self.scene.central.stop().await;
                self.scene.central.serve().await;
                self.central.send_replace(self.scene.central.url());
                self.met("central was restarted");
            }
        }
        self.look().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn usage_reaches_central_exactly_once_despite_losses_and_failovers() {
    let mut play = Play::new(5).await;
    for _ in 0..STEPS {
        play.step().await;
    }
    // All faults have ended. The outstanding request succeeds, and then one with the present usage.
    for _ in 0..2 {
        for (_, account) in play.accounts.clone() {
            play.node(&play.scene.ledger).begin_sync(account, "admin").await.unwrap();
            play.look().await;
            play.node(&play.scene.ledger).synchronize(account, "admin").await.unwrap();
            play.look().await;
        }
    }
    let total =
        |reports: &Reports| -> u64 { reports.values().flat_map(|(usage, _)| usage).map(|(_, in_use)| in_use).sum() };
    for (name, account) in &play.accounts {
        let (book, state) = (&play.books[account], play.scene.ledger.state());
        let last = state.account(*account).unwrap().sync.seq;
        let numbers: Vec<u64> = book.taken.keys().copied().collect();
        assert_eq!(numbers, (1..=last).collect::<Vec<_>>(), "{name}: each number once");
        assert!(last > 8, "{name} hardly synchronized: {last}");
        assert_eq!(book.taken, book.frozen, "{name}: central has other data than the server has sent");
        assert_eq!(total(&book.taken), total(&book.frozen), "{name}");
        assert!(total(&book.taken) > 20, "{name} hardly used anything");
    }
    for what in [
        "synchronized",
        "a node died",
        "an answer was lost",
        "a request was lost",
        "a file was not carried",
        "a file was not brought back",
        "a file came and went",
        "a late answer was taken",
        "a late answer was refused",
        "central was restarted",
    ] {
        assert!(play.met.get(what).is_some_and(|count| *count >= 2), "{what} occurred too rarely: {:?}", play.met);
    }
    assert!(!play.scene.central.event_kinds().await.contains(&"fork-refused".to_owned()));
    assert_eq!(play.scene.ledger.state().check(), Vec::<String>::new());
}
