//! The Helm chart on a real API server, with the real controllers and kube-proxy. `kubelet.py` runs its pods.

use super::engine::{Engine, SYSTEM_PATH, attach, run, source};
use serde_json::{Value, json};
use std::fs::File;
use std::process::Command;
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, VIP, path};
use testkit::tools::conda;
use testkit::wait::until;

const TOOLS: [&str; 4] =
    ["kubernetes-helm=4.2.0", "kubernetes-server=1.34.3", "kubernetes-client=1.34.3", "etcd=3.4.16"];
const PODS: [&str; 3] = ["licraft-0", "licraft-1", "licraft-2"];

struct Kubernetes {
    // First, because it must end before its host.
    engine: Engine,
    cluster: Cluster,
}

impl Kubernetes {
    /// The installed chart, with a registered product.
    fn start() -> Self {
        let cluster = Cluster::empty(testkit::program());
        let mut this = Self { engine: Engine::start(&cluster), cluster };
        let folder = &this.engine.folder;
        let log = File::create(folder.join("kubernetes.log")).unwrap();
        let mut start = this.command("setsid --fork");
        run(start
            .arg(source("tests/suites/containers/kubernetes.sh"))
            .arg(VIP)
            .stdout(log.try_clone().unwrap())
            .stderr(log));
        until("the API server", || folder.join("started").exists());
        for (name, pod) in PODS.into_iter().chain([PRIMARY, SECONDARY]).zip(PODS.iter().cycle()) {
            attach(&this.cluster, name, &folder.join("volumes").join(pod).join("run"));
        }
        this.install();
        this.cluster.licensed();
        this.cluster.register("router");
        this
    }

    fn install(&self) {
        let values = format!("image.repository=localhost/licraft,service.type=LoadBalancer,names={{{VIP}}}");
        self.run(&format!("helm install licraft ./helm --set {values}"));
        // As a cloud does.
        let address = json!({"status": {"loadBalancer": {"ingress": [{"ip": VIP}]}}});
        self.run(&format!("kubectl patch service licraft --subresource status --patch {address}"));
        self.settled();
    }

    fn command(&self, line: &str) -> Command {
        let tools = TOOLS.map(|tool| path(&conda(tool).join("bin"))).join(":");
        let mut words = line.split(' ');
        let mut command = self.engine.command(words.next().unwrap());
        command.args(words).env("PATH", format!("{tools}:{SYSTEM_PATH}"));
        command
    }

    fn run(&self, line: &str) -> String {
        run(&mut self.command(line))
    }

    /// Null if there is no such object.
    fn get(&self, object: &str) -> Value {
        serde_json::from_str(&self.run(&format!("kubectl get {object} --ignore-not-found -o json"))).unwrap_or_default()
    }

    /// Waits until all pods are ready, and the Service has the active one and no other.
    fn settled(&self) {
        self.run("kubectl rollout status statefulset/licraft --timeout 5m");
        self.cluster.normal();
        until("the active pod as the only endpoint", || {
            let all = "-l kubernetes.io/service-name=licraft -o jsonpath={.items[*].endpoints[*].addresses[*]}";
            let active = self.get(&format!("pod {}", self.cluster.active()));
            active["status"]["podIP"] == self.run(&format!("kubectl get endpointslices {all}"))
        });
        until("an answer through the Service", || self.cluster.ready(VIP) == Some(200));
    }

    /// Whether `kubectl drain` could take this pod now.
    fn may_evict(&self, pod: &str) -> bool {
        let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}});
        std::fs::write(self.engine.folder.join("eviction"), eviction.to_string()).unwrap();
        let url = format!("/api/v1/namespaces/licensing/pods/{pod}/eviction?dryRun=All");
        let output = self.command(&format!("kubectl create --raw {url} -f eviction")).output().unwrap();
        let refused = String::from_utf8_lossy(&output.stderr).contains("disruption budget");
        assert!(refused || output.status.success(), "{output:?}");
        !refused
    }

    fn events(&self) -> String {
        std::fs::read_to_string(self.engine.folder.join("events")).unwrap()
    }

    /// Upgrades to the next commit, while a product asks for licenses. Returns what happened to the pods.
    fn upgrade(&self) -> String {
        let before = self.events().len();
        run(Command::new(source("tests/suites/containers/next-commit"))
            .arg(testkit::program())
            .arg(&self.engine.folder));
        self.engine.podman(&["load", "--input", "image.tar"]);
        self.run("helm upgrade licraft ./helm --reuse-values");
        let mut count = 0;
        for event in PODS.iter().rev().flat_map(|pod| ["alive", "named", "ready"].map(|event| format!("{pod} {event}")))
        {
            until(&event, || {
                count += 1;
                self.cluster.request("router", count);
                self.events()[before..].contains(&event)
            });
        }
        self.settled();
        assert_eq!(self.cluster.in_use(&self.cluster.active()), count);
        self.events().split_off(before)
    }
}

/// The manifests for these options of `helm template`, or its error message.
fn render(options: &str) -> Result<String, String> {
    let mut helm = Command::new(conda(TOOLS[0]).join("bin/helm"));
    helm.args(["template", "licraft"]).arg(source("deploy/helm"));
    helm.args(["--set", "image.repository=licraft,image.tag=1,existingSecret=own,service.type=LoadBalancer"]);
    let output = helm.args(options.split_whitespace()).output().unwrap();
    if output.status.success() {
        Ok(String::from_utf8(output.stdout).unwrap())
    } else {
        Err(String::from_utf8(output.stderr).unwrap())
    }
}

#[test]
fn on_openshift_the_pods_have_no_fixed_ids_and_may_publish_their_address() {
    let detected = "--api-versions security.openshift.io/v1";
    for (options, openshift) in [
        ("", false),
        ("--set openshift=true", true),
        (detected, true),
        (&format!("{detected} --set openshift=null"), true),
        (&format!("{detected} --set openshift=false"), false),
    ] {
        let manifests = render(options).unwrap();
        assert_eq!(manifests.contains("endpointslices/restricted"), openshift, "{options}");
        for id in ["runAsUser", "runAsGroup", "fsGroup"] {
            assert_eq!(manifests.contains(&format!("\"{id}\":")), !openshift, "{id} with {options}");
        }
        assert!(manifests.contains(r#""runAsNonRoot":true"#), "{options}");
    }
    let kept = render("--set openshift=true,keepUserId=true").unwrap();
    assert!(kept.contains(r#""runAsUser":65532"#) && kept.contains("endpointslices/restricted"), "{kept}");
    let own_id = render("--set openshift=true,podSecurityContext.runAsUser=1000680001").unwrap();
    assert!(own_id.contains(r#""runAsUser":1000680001"#), "{own_id}");
}

#[test]
fn the_traffic_policy_and_the_architecture_are_optional_values() {
    let defaults = render("").unwrap();
    assert!(defaults.contains("externalTrafficPolicy: Local") && defaults.contains("nodeSelector: {}"), "{defaults}");
    // As after `helm upgrade --reuse-values` from a chart without them.
    assert_eq!(render("--set openshift=null,architecture=null,service.externalTrafficPolicy=null").unwrap(), defaults);

    let chosen = render("--set service.externalTrafficPolicy=Cluster,architecture=arm64,nodeSelector.pool=a").unwrap();
    assert!(chosen.contains("externalTrafficPolicy: Cluster"), "{chosen}");
    assert!(chosen.contains(r#"nodeSelector: {"kubernetes.io/arch":"arm64","pool":"a"}"#), "{chosen}");
    assert!(!render("--set service.type=ClusterIP").unwrap().contains("externalTrafficPolicy"));
    for value in ["openshift", "architecture", "service.externalTrafficPolicy"] {
        let error = render(&format!("--set {value}=typo")).unwrap_err();
        assert!(error.contains(&format!("{value} must be")), "{error}");
    }
}

#[test]
fn the_service_follows_the_active_pod_and_the_budget_keeps_the_quorum() {
    let kubernetes = Kubernetes::start();
    kubernetes.run("helm lint --strict ./helm --set image.repository=localhost/licraft");
    let secrets = kubernetes.get("secret licraft")["data"].clone();
    let pinned = kubernetes.run("helm upgrade licraft ./helm --reuse-values --dry-run=server --set image.tag=old");
    assert!(pinned.contains("image.tag keeps the pods at old"), "{pinned}");
    assert!(secrets["join"].is_string() && secrets["password"].is_string());
    kubernetes.run("helm upgrade licraft ./helm --reuse-values");
    assert_eq!(kubernetes.get("secret licraft")["data"], secrets);

    // Backup tools restore the slice without its owner.
    let no_owner = json!({"metadata": {"ownerReferences": null}});
    kubernetes.run(&format!("kubectl patch endpointslice licraft --type merge --patch {no_owner}"));
    until("the owner of the slice", || {
        kubernetes.get("endpointslice licraft")["metadata"]["ownerReferences"][0]["kind"] == "Service"
    });

    let active = kubernetes.cluster.active();
    let other = PODS.into_iter().find(|pod| *pod != active).unwrap();
    until("a budget for one pod", || kubernetes.may_evict(other));
    kubernetes.engine.podman(&["kill", &active]);
    kubernetes.cluster.request("router", 2);
    until("a spent budget", || !kubernetes.may_evict(other));
}

#[test]
#[ignore = "long: replaces every pod twice"]
fn a_rolling_update_takes_one_pod_at_a_time_and_never_the_quorum() {
    let kubernetes = Kubernetes::start();
    let events = kubernetes.upgrade();
    let mut lines = events.lines();
    for pod in PODS.iter().rev() {
        for event in ["stops", "ended with 0", "alive", "named", "ready"].map(|event| format!("{pod} {event}")) {
            assert!(lines.any(|line| line == event), "{event} is out of order in\n{events}");
        }
    }

    // Kubernetes takes the last pod although the first one is down. The one that is left must go on alone.
    kubernetes.engine.podman(&["kill", PODS[0]]);
    until("a spent budget", || !kubernetes.may_evict(PODS[1]));
    let hold = kubernetes.engine.folder.join("hold");
    File::create(&hold).unwrap();
    let before = kubernetes.events().len();
    kubernetes.run("helm rollback licraft");
    until("the end of the last pod", || kubernetes.events()[before..].contains("licraft-2 ended with 0"));
    kubernetes.cluster.request("router", 1_000);
    std::fs::remove_file(hold).unwrap();
    kubernetes.settled();
    assert_eq!(kubernetes.cluster.in_use(PRIMARY), 1_000);
}

#[test]
#[ignore = "long: installs the chart twice"]
fn the_cluster_outlives_a_volume_and_the_release() {
    let kubernetes = Kubernetes::start();
    let Kubernetes { engine, cluster } = &kubernetes;
    cluster.request("router", 7);
    engine.podman(&["kill", PODS[0]]);
    std::fs::remove_dir_all(engine.folder.join("volumes/licraft-0/data")).unwrap();
    kubernetes.run("kubectl delete pod licraft-0");
    kubernetes.settled();
    cluster.equal(&cluster.active());

    kubernetes.run("kubectl delete rolebinding licraft");
    for pod in PODS {
        until("the missing right in the status", || cluster.run_any(pod, &["ha", "status"]).contains("403 Forbidden"));
    }
    cluster.request("router", 8);

    kubernetes.run("helm uninstall licraft");
    kubernetes.run("kubectl wait --for delete pods --all --timeout 2m");
    until("the end of the slice", || kubernetes.get("endpointslice licraft").is_null());
    kubernetes.install();
    assert_eq!(cluster.in_use(PRIMARY), 8);

    // All volumes are lost: the restore of the guide.
    let [backup, passphrase] = ["backup", "volumes/licraft-0/secrets/join"].map(|file| path(&engine.folder.join(file)));
    cluster.run(&cluster.active(), &["backup", "save", &backup, "--passphrase-file", &passphrase]);
    kubernetes.run("kubectl scale statefulset licraft --replicas 0");
    kubernetes.run("kubectl wait --for delete pods --all --timeout 2m");
    std::fs::remove_dir_all(engine.folder.join("volumes")).unwrap();
    kubernetes.run("kubectl scale statefulset licraft --replicas 1");
    cluster.status(PRIMARY, "an empty node", |status| status["cluster"] == "uninitialised");
    let restore = "licraft backup restore /dev/stdin --yes --passphrase-file /etc/licraft/secrets/join";
    run(kubernetes.command(&format!("podman exec -i licraft-0 {restore}")).stdin(File::open(backup).unwrap()));
    kubernetes.run("kubectl scale statefulset licraft --replicas 3");
    kubernetes.settled();
    assert_eq!(cluster.in_use(SECONDARY), 8);
}
