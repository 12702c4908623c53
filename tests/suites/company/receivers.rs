//! Each kind of receiver and the way to it, against Exim, rsyslog, Tinyproxy and `cloud.cjs`.

use super::*;

const MAIL_TLS: u16 = MAIL + 7;
const SYSLOG_PLAIN: u16 = MAIL + 8;

fn command(lab: &Lab, line: &str) -> std::process::Output {
    lab.command(PRIMARY, &line.split_whitespace().collect::<Vec<_>>()).current_dir(lab.path("")).output().unwrap()
}

pub fn works(lab: &Lab, line: &str) {
    let output = command(lab, line);
    assert!(output.status.success(), "{line}: {output:?}");
}

fn fails(lab: &Lab, line: &str, why: &str) {
    let output = command(lab, line);
    assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(why), "{line}: {output:?}");
}

pub fn got(lab: &Lab, path: &str) -> Vec<Value> {
    lab.read(&format!("got-{path}")).lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

#[test]
fn mail_reaches_exim_in_each_way_without_copies_or_a_lockout() {
    testkit::need_root();
    testkit::need_program("/usr/sbin/exim4", "exim4-daemon-light");
    let lab = Lab::start();
    // The proxy refuses the other port of the mail server.
    let (_cloud, _proxy) = (lab.cloud(), lab.proxy(&[CLOUD, MAIL_TLS]));
    let (plain, tls) = (port(MAIL), port(MAIL_TLS));
    let macros = format!("FOLDER = {}\nPLAIN_PORT = {plain}\nSECURE_PORT = {tls}\n", lab.path("").display());
    let config = lab.write("exim.conf", &(macros + include_str!("exim.conf")));
    lab.shell("chmod 755 .; chmod 644 key.pem cert.pem exim.conf; install -d -o Debian-exim spool");
    let _exim = lab.listening(&["/usr/sbin/exim4", "-C", &config, "-bdf", "-oP", &lab.write("exim.pid", "")], MAIL);
    for (file, secret) in [("right", "mail secret"), ("wrong", "old secret"), ("client", "client secret&")] {
        lab.write(file, secret);
    }
    let set = |name: &str, rest: &str| {
        format!(
            "notification set {name} {rest} --from {name}@example.com --to a@example.com;b@example.com; --kind notices-delayed"
        )
    };
    let log = || lab.read("spool/mainlog");
    let locked = format!("smtp://127.0.0.1:{plain} --report order-list --user ann --secret-file");
    works(&lab, &set("locked", &format!("{locked} wrong")));
    works(&lab, &set("slow", &format!("smtp+plain://127.0.0.1:{plain} --report order-list")));
    let login = "--user ann --secret-file right";
    fails(&lab, &set("relay", &format!("smtp+plain://127.0.0.1 {login}")), "takes no login");

    let oauth = format!("smtp://127.0.0.1:{plain}?client-id=licraft&token-url=https://127.0.0.1:{}/token", port(CLOUD));
    for (name, rest, logged) in [
        ("relay", format!("smtp+plain://127.0.0.1:{plain}"), "P=esmtp "),
        ("named", format!("smtp://127.0.0.1:{plain}?ehlo=licenses.example.com"), "(licenses.example.com)"),
        ("tls", format!("smtps://127.0.0.1:{tls} {login}"), "A=password"),
        ("oauth", format!("{oauth} --secret-file client"), "A=token"),
    ] {
        works(&lab, &set(name, &rest));
        works(&lab, &format!("notification test {name}"));
        let log = log();
        let line = log.lines().find(|line| line.contains(&format!("<= {name}@"))).unwrap();
        assert!(line.contains(logged) && line.ends_with("for a@example.com b@example.com"), "{line}");
    }
    assert!(lab.tunnels(MAIL_TLS) > 0 && lab.tunnels(CLOUD) > 0);
    works(&lab, &set("oauth", &format!("{oauth} --secret-file wrong")));
    fails(&lab, "notification test oauth", "invalid_client");

    let deliveries = || lab.run(PRIMARY, &["notification", "log", "-o", "plain"]);
    until("the slow mail", || deliveries().contains("\tslow\t") && log().contains("<= slow@"));
    assert_eq!(["a slow copy", "authenticator failed"].map(|text| log().matches(text).count()), [1, 1], "{}", log());
    assert!(
        deliveries().contains("refused the login (next attempt in 60 minutes") && !deliveries().contains("no answer")
    );
    works(&lab, &set("locked", &format!("{locked} right")));
    until("the mail after the right password", || log().contains("<= locked@"));
}

#[test]
fn chats_webhooks_syslog_and_central_are_reached_as_they_expect() {
    let lab = Lab::start();
    let (_cloud, _proxy) = (lab.cloud(), lab.proxy(&[CLOUD]));
    let at = format!("127.0.0.1:{}", port(CLOUD));
    webhooks(&lab, &at);
    syslog(&lab);

    // Central behind a box that inspects TLS.
    let (sync, before) = ("sync now --account TEST", lab.tunnels(CLOUD));
    works(&lab, &format!("settings set central-url https://{at} --yes"));
    works(&lab, sync);
    assert!(lab.tunnels(CLOUD) > before && !lab.read("got-v1").is_empty());
    lab.write("cloud.json", r#"{"change": true}"#);
    fails(&lab, sync, "response is not accepted");
    lab.write("cloud.json", "{}");
    lab.set("proxy-login", "");
    for line in [sync, "notification test slack"] {
        lab.set("proxy-exceptions", "corp.example");
        fails(&lab, line, "needs a name and a password");
        lab.set("proxy-exceptions", "corp.example, 127.0.0.0/8");
        works(&lab, line);
    }
    lab.set("trusted-ca", "");
    fails(&lab, sync, "`trusted-ca`");
}

fn webhooks(lab: &Lab, at: &str) {
    lab.write("cloud.json", r#"{"gone": [410], "busy": [429, "", {"retry-after": "3600"}], "broken": [500]}"#);
    lab.write("hook-key", HOOK_KEY.trim_start_matches("whsec_"));
    lab.write("routing-key", &"k".repeat(32));
    lab.write("teams-url", &format!("https://{at}/teams/run?sig=hidden-part"));
    let set = |rest: &str| works(lab, &format!("notification set {rest} --kind licenses-running-out"));
    for name in ["signed", "gone", "busy", "broken"] {
        set(&format!("{name} https://{at}/{name} --secret-file hook-key"));
    }
    set(&format!("slack slack://{at}/slack/hidden-part"));
    // Saved again as it is shown.
    set("slack slack://127.0.0.1");
    set("teams teams:// --secret-file teams-url");
    set(&format!("duty pagerduty://{at} --secret-file routing-key"));
    works(lab, "notification test signed");
    lab.set("notice-retry-seconds", "1");
    lab.set("licenses-in-use-percent", "40");
    until("the alert", || ["slack", "teams", "v2", "gone", "busy"].iter().all(|path| !got(lab, path).is_empty()));
    lab.set("licenses-in-use-percent", "0");

    let link = lab.vip("/alerts");
    let [slack, teams, duty] = ["slack", "teams", "v2"].map(|path| got(lab, path).remove(0));
    assert!(slack["text"].as_str().unwrap().ends_with(&format!("<{link}|Open in licraft>")), "{slack}");
    assert_eq!(teams["attachments"][0]["contentType"], "application/vnd.microsoft.card.adaptive");
    assert_eq!(teams["attachments"][0]["content"]["actions"][0]["url"], link);
    assert_eq!(
        json!([duty["routing_key"], duty["event_action"], duty["payload"]["severity"], duty["links"][0]["href"]]),
        json!(["k".repeat(32), "trigger", "warning", link])
    );
    let resolves = |event: &Value| event["event_action"] == "resolve" && event["dedup_key"] == duty["dedup_key"];
    until("the end of the incident", || got(lab, "v2").iter().any(resolves));

    until("further attempts", || got(lab, "broken").len() >= 4);
    assert_eq!(got(lab, "gone").len(), 1);
    // During a pause, only a newer alert is attempted.
    let busy = got(lab, "busy");
    assert!(busy[1..].iter().all(|body| body["type"] == "alert.raised" && body["id"] != busy[0]["id"]), "{busy:?}");
    lab.write("cloud.json", "{}");
    works(lab, "notification test gone");
    until("the notices that waited", || lab.read("got-gone").contains("alert.cleared"));
    assert!(!lab.run(PRIMARY, &["notification", "list", "-o", "json"]).contains("hidden-part"));
    lab.hides("hidden-part");
}

fn syslog(lab: &Lab) {
    let (dir, tls, plain) = (lab.path("").display().to_string(), port(SYSLOG), port(SYSLOG_PLAIN));
    let config = format!(
        r#"global(DefaultNetstreamDriverCAFile="{dir}company.pem" DefaultNetstreamDriverCertFile="{dir}cert.pem"
            DefaultNetstreamDriverKeyFile="{dir}key.pem")
        module(load="imudp")
        module(load="imptcp")
        module(load="imtcp" StreamDriver.Name="ossl" StreamDriver.Mode="1" StreamDriver.AuthMode="x509/certvalid")
        input(type="imudp" address="127.0.0.1" port="{plain}")
        input(type="imptcp" address="127.0.0.1" port="{plain}")
        input(type="imtcp" address="127.0.0.1" port="{tls}")
        template(name="parsed" type="string" string="%inputname% %protocol-version% %app-name% %msgid%\n")
        action(type="omfile" file="{dir}syslog" template="parsed")"#
    );
    works(lab, &format!("notification set siem syslog+udp://127.0.0.1:{plain}"));
    fails(lab, "notification test siem", "refused");
    let _syslog = lab.rsyslog(&config);
    works(lab, &format!("notification set siem syslog://127.0.0.1:{tls}"));
    fails(lab, "notification test siem", "not delivered");
    lab.write("word", "word");
    lab.shell(
        "openssl pkcs12 -export -in cert.pem -inkey key.pem -certfile company.pem -passout file:word -out own.pfx",
    );
    for (rest, input) in [
        (format!("syslog://127.0.0.1:{tls} --certificate own.pfx --secret-file word"), "imtcp"),
        (format!("syslog+tcp://127.0.0.1:{plain}"), "imptcp"),
        (format!("syslog+udp://127.0.0.1:{plain}"), "imudp"),
    ] {
        works(lab, &format!("notification set siem {rest}"));
        works(lab, "notification test siem");
        until(input, || lab.read("syslog").contains(&format!("{input} 1 licraft test")));
    }
}
