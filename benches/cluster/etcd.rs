//! etcd with three members, and its clients: plain puts, and puts during a failover.

use super::report::Runs;
use super::sample::Sample;
use super::system::{FAILOVER_CLIENTS, FAILOVER_TIME, KILL_AFTER, RETRY_AFTER, first_line};
use anyhow::{Context, Result, bail, ensure};
use std::net::{IpAddr, Ipv4Addr};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use testkit::lab::Host;
use tokio::task::JoinSet;
use tonic::transport::Channel;

/// The messages of etcd's v3 API that are used here, by their field numbers.
mod api {
    #[derive(Clone, PartialEq, prost::Message)]
    pub struct ResponseHeader {
        #[prost(uint64, tag = "2")]
        pub member_id: u64,
    }
    #[derive(Clone, PartialEq, prost::Message)]
    pub struct StatusResponse {
        #[prost(message, optional, tag = "1")]
        pub header: Option<ResponseHeader>,
        #[prost(uint64, tag = "4")]
        pub leader: u64,
    }
    #[derive(Clone, PartialEq, prost::Message)]
    pub struct PutRequest {
        #[prost(bytes = "vec", tag = "1")]
        pub key: Vec<u8>,
        #[prost(bytes = "vec", tag = "2")]
        pub value: Vec<u8>,
    }
    #[derive(Clone, PartialEq, prost::Message)]
    pub struct PutResponse {}
}

static NEXT_KEY: AtomicU64 = AtomicU64::new(0);

/// The name and version of etcd, if it is installed.
pub fn version() -> Option<String> {
    Some(first_line(Command::new("etcd").arg("--version")).ok()?.replace(" Version:", ""))
}

/// Three members. They end when this value is dropped.
pub struct Cluster {
    members: Vec<Child>,
    client_urls: [String; 3],
    _dir: tempfile::TempDir,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for member in &mut self.members {
            let _ = member.kill();
            let _ = member.wait();
        }
    }
}

impl Cluster {
    pub fn pids(&self) -> Vec<u32> {
        self.members.iter().map(Child::id).collect()
    }

    /// The heartbeat interval of licraft, and the shortest election timeout that etcd accepts with it.
    fn timing_ms() -> (u128, u128) {
        let heartbeat = raft::Timings::default().heartbeat_interval().as_millis();
        (heartbeat, 5 * heartbeat)
    }

    fn licraft_timing() -> [String; 2] {
        let (heartbeat, election) = Self::timing_ms();
        [format!("--heartbeat-interval={heartbeat}"), format!("--election-timeout={election}")]
    }

    pub async fn with_licraft_timing() -> Result<Self> {
        Self::start(&Self::licraft_timing()).await
    }

    /// Starts the members on loopback. `options` are further arguments of each member.
    pub async fn start(options: &[String]) -> Result<Self> {
        let loopback = [IpAddr::from(Ipv4Addr::LOCALHOST); 3];
        Self::start_at(loopback, loopback, |_| Command::new("etcd"), options).await
    }

    /// Starts a member on each host, with licraft's timing.
    pub async fn on_hosts(hosts: &[Host; 3]) -> Result<Self> {
        let (public, private) = (hosts.each_ref().map(Host::address), hosts.each_ref().map(Host::private));
        Self::start_at(public, private, |i| hosts[i].command("etcd"), &Self::licraft_timing()).await
    }

    async fn start_at(
        public: [IpAddr; 3],
        private: [IpAddr; 3],
        etcd: impl Fn(usize) -> Command,
        options: &[String],
    ) -> Result<Self> {
        let client_url = |i: usize| format!("http://{}:{}", public[i], 22379 + 2 * i);
        let dir = tempfile::Builder::new().prefix("licraft-bench-etcd").tempdir()?;
        let peer = |i: usize| format!("http://{}:{}", private[i], 22380 + 2 * i);
        let all = (0..3).map(|i| format!("n{i}={}", peer(i))).collect::<Vec<_>>().join(",");
        let mut cluster = Self { members: Vec::new(), client_urls: [0, 1, 2].map(client_url), _dir: dir };
        for i in 0..3 {
            let data = cluster._dir.path().join(format!("n{i}"));
            let mut command = etcd(i);
            command.args(["--name", &format!("n{i}"), "--data-dir", &data.to_string_lossy()]);
            command.args(["--listen-client-urls", &client_url(i), "--advertise-client-urls", &client_url(i)]);
            command.args(["--listen-peer-urls", &peer(i), "--initial-advertise-peer-urls", &peer(i)]);
            command.args(["--initial-cluster", &all, "--initial-cluster-state", "new"]);
            command.args(options).stdout(Stdio::null()).stderr(Stdio::null());
            cluster.members.push(command.spawn().context("starting etcd")?);
        }
        let deadline = Instant::now() + Duration::from_secs(30);
        loop {
            if let Ok(Ok(())) = tokio::time::timeout(Duration::from_secs(2), write_to_all(&cluster.client_urls)).await {
                return Ok(cluster);
            }
            if Instant::now() > deadline {
                bail!("etcd did not start within 30 s");
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Loads the leader with puts.
    pub async fn load(&self, clients: usize, time: Duration) -> Result<Sample> {
        // etcd is much faster when its clients share one HTTP/2 connection.
        let channel = connect(&self.client_urls[leader(&self.client_urls).await?]).await?;
        let began = Instant::now();
        let mut tasks = JoinSet::new();
        for _ in 0..clients {
            tasks.spawn(repeat(channel.clone(), began + time));
        }
        let latencies = collect(tasks).await?;
        Sample::new(&Runs(latencies), began.elapsed().as_secs_f64())
    }

    /// Calls `fail` with the leader while clients write to the other members. Returns the longest time without an
    /// acknowledged put, in ms.
    pub async fn failover(self, fail: impl FnOnce(usize)) -> Result<f64> {
        let leader = leader(&self.client_urls).await?;
        let end = Instant::now() + FAILOVER_TIME;
        let mut tasks = JoinSet::new();
        for client in 0..FAILOVER_CLIENTS {
            let follower = (leader + 1 + client % 2) % 3;
            tasks.spawn(put_with_retries(connect(&self.client_urls[follower]).await?, end));
        }
        tokio::time::sleep(KILL_AFTER).await;
        ensure!(self::leader(&self.client_urls).await? == leader, "the leader of etcd changed before the failure");
        fail(leader);
        let mut acknowledged = collect(tasks).await?;
        acknowledged.push(end);
        acknowledged.sort_unstable();
        let gap = acknowledged.array_windows().map(|[a, b]| *b - *a).max();
        Ok(gap.context("etcd acknowledged no put")?.as_secs_f64() * 1e3)
    }
}

async fn connect(url: &str) -> Result<Channel> {
    Ok(Channel::from_shared(url.to_owned())?.connect().await?)
}

/// Writes through every member, which shows that all of them are ready.
async fn write_to_all(urls: &[String]) -> Result<()> {
    for url in urls {
        put(connect(url).await?, b"ready", b"0").await?;
    }
    Ok(())
}

async fn leader(urls: &[String]) -> Result<usize> {
    for (member, url) in urls.iter().enumerate() {
        let status: api::StatusResponse = call(connect(url).await?, "/etcdserverpb.Maintenance/Status", ()).await?;
        if status.header.is_some_and(|header| header.member_id == status.leader) {
            return Ok(member);
        }
    }
    bail!("etcd has no leader")
}

async fn call<Q, A>(channel: Channel, path: &'static str, request: Q) -> Result<A>
where
    Q: prost::Message + Default + 'static,
    A: prost::Message + Default + 'static,
{
    let mut grpc = tonic::client::Grpc::new(channel);
    grpc.ready().await?;
    let codec = tonic_prost::ProstCodec::<Q, A>::default();
    let path = http::uri::PathAndQuery::from_static(path);
    Ok(grpc.unary(tonic::Request::new(request), path, codec).await?.into_inner())
}

async fn put(channel: Channel, key: &[u8], value: &[u8]) -> Result<()> {
    let request = api::PutRequest { key: key.to_vec(), value: value.to_vec() };
    call::<_, api::PutResponse>(channel, "/etcdserverpb.KV/Put", request).await?;
    Ok(())
}

/// One client. Returns its latencies in ms.
async fn repeat(channel: Channel, end: Instant) -> Result<Vec<f64>> {
    let mut latencies = Vec::new();
    while Instant::now() < end {
        let n = NEXT_KEY.fetch_add(1, Ordering::Relaxed);
        let began = Instant::now();
        put(channel.clone(), format!("plain/{n}").as_bytes(), b"checkout").await?;
        latencies.push(began.elapsed().as_secs_f64() * 1e3);
    }
    Ok(latencies)
}

/// One client during a failover. Returns when each put was acknowledged.
async fn put_with_retries(channel: Channel, end: Instant) -> Result<Vec<Instant>> {
    let mut acknowledged = Vec::new();
    while Instant::now() < end {
        match tokio::time::timeout(RETRY_AFTER, put(channel.clone(), b"plain", b"checkout")).await {
            Ok(Ok(())) => acknowledged.push(Instant::now()),
            _ => tokio::time::sleep(Duration::from_millis(2)).await,
        }
    }
    Ok(acknowledged)
}

async fn collect<T: 'static>(mut tasks: JoinSet<Result<Vec<T>>>) -> Result<Vec<T>> {
    let mut all = Vec::new();
    while let Some(task) = tasks.join_next().await {
        all.extend(task??);
    }
    Ok(all)
}
