//! One member of a cluster. The test of two versions builds this program with and without the feature `next`.
//!
//! `member DIR ID ADDRESS`: the keys are in `DIR`. Each line of standard input is a command, with one line as answer.

use license::{Command, Outcome, Role, Sealed, User};
use licraft_raft::{Replica, ReplicaOptions, StoreParts, Transport};
use pki::seal::Sealer;
use pki::tls::{Identity, NodeTls};
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use store::{Epoch, NodeInfo, Store, StoreHandle, StoreOptions, read_snapshot, state_digest, write_snapshot};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpListener;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn info(id: u64, address: &str) -> NodeInfo {
    let (name, public_address) = (format!("node-{id}"), "127.0.0.1".into());
    NodeInfo { name, public_address, cluster_address: address.into(), witness: false }
}

struct Member {
    id: u64,
    address: String,
    replica: Arc<Replica>,
    store: StoreHandle,
}

impl Member {
    async fn start(dir: &Path, id: u64, address: &str) -> Result<Self> {
        let read = |name: &str| std::fs::read(dir.join(name));
        let identity = Identity { chain: vec![read("certificate")?], key_pkcs8: read("key")?.into() };
        let tls = NodeTls::new(&read("ca")?, &identity)?;
        let auth = Some(Arc::new(Sealer::from_bytes(&read("sealing")?)?) as Arc<_>);
        let options = StoreOptions { auth: auth.clone(), disk_reserve_bytes: 0, ..StoreOptions::default() };
        let (log, machine, store) = Store::open(&dir.join("data"), options)?;
        let epoch = Epoch { counter: 1, id: 7 };
        let options = ReplicaOptions { auth, ..ReplicaOptions::new(id, "c0ffee".into(), epoch, info(id, address)) };
        let transport = Transport::Grpc { listener: TcpListener::bind(address).await?, tls, local: None };
        let replica = Replica::start_apart(options, StoreParts::new(log, machine, store.clone()), transport).await?;
        Ok(Self { id, address: address.into(), replica, store })
    }

    async fn answer(&self, line: &str) -> Result<String> {
        let words: Vec<&str> = line.split(' ').collect();
        Ok(match words[..] {
            ["found"] => {
                self.replica.membership().initialize(info(self.id, &self.address)).await?;
                let administrator = User::new("admin".into(), Role::SystemAdministrator, Sealed(vec![1]), false);
                self.propose(Command::Initialize {
                    server_uid: "ab".repeat(16),
                    administrator,
                    data_version: license::DATA_VERSION,
                })
                .await?
            }
            ["finish"] => self.propose(Command::UseDataVersion { version: license::DATA_VERSION }).await?,
            ["add", id, address] => {
                let id = id.parse()?;
                let voter =
                    self.replica.membership().add_voter(id, info(id, address), Duration::from_secs(30), |_, _| {});
                voter.await?;
                "Done".into()
            }
            ["hand-over", id] => {
                self.replica.transfer_to(id.parse()?, std::future::ready(())).await?;
                "Done".into()
            }
            ["user", name] => {
                let user = User::new(name.into(), Role::ReadOnly, Sealed(vec![2]), false);
                self.propose(Command::CreateUser { user }).await?
            }
            #[cfg(feature = "next")]
            ["note", name, note] => self.propose(Command::NoteUser { name: name.into(), note: note.into() }).await?,
            ["write", path] => {
                write_snapshot(&self.store.state(), &Default::default(), None, std::fs::File::create(path)?)?;
                "Done".into()
            }
            ["read", path] => hex(&state_digest(&read_snapshot(std::fs::File::open(path)?)?.1)?),
            ["state"] => {
                let (state, applied) = self.store.state_at();
                let serving = self.replica.guard().serving_until().is_some();
                let applied = applied.map_or(0, |applied| applied.index);
                format!("{} {serving} {applied} {}", state.data_version(), hex(&state_digest(&state)?))
            }
            _ => return Err(format!("this version does not know {line:?}").into()),
        })
    }

    async fn propose(&self, command: Command) -> Result<String> {
        while self.replica.guard().serving_until().is_none() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        Ok(match self.replica.ledger().propose(0, "tester", command).await? {
            Outcome::Refused(refusal) => refusal.message,
            outcome => format!("{outcome:?}"),
        })
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[tokio::main]
async fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().collect();
    let member = Member::start(Path::new(&args[1]), args[2].parse()?, &args[3]).await?;
    println!("ready");
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    let ended = member.replica.until_ended();
    tokio::pin!(ended);
    loop {
        let line = tokio::select! {
            line = lines.next_line() => line?,
            why = &mut ended => return Err(why.into()),
        };
        let Some(line) = line else { break };
        match member.answer(&line).await {
            Ok(answer) => println!("{answer}"),
            Err(error) => println!("error: {error}"),
        }
    }
    member.replica.shutdown().await;
    let store = member.store;
    tokio::task::spawn_blocking(move || store.close()).await?;
    Ok(())
}
