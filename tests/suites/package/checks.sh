# shellcheck shell=bash
# What both packages promise. The script that reads this defines `put REVISION` and `remove`.
# shellcheck source=tests/suites/package/host.sh
source tests/suites/package/host.sh
add_host host.example.com 192.0.2.5

state() { echo "<$(host systemctl is-enabled "$1" || true) $(property "$1" ActiveState)>"; }
# is UNIT ENABLED ACTIVE
is() { says "<$2 $3>" state "$1"; }
fetch() { host curl --silent --show-error --fail --max-time 20 --output /dev/null "$@"; }
serves() { soon fetch --insecure https://192.0.2.5/readyz; }
central_serves() {
    soon fetch --cacert /var/lib/licraft-central/vendor-root.pem --resolve "$1:192.0.2.5" \
        "https://$1/api/v1/openapi.json"
}
as_user() { host setpriv --reuid "$1" --regid "$(host id -g "$1")" --clear-groups "${@:2}"; }
runs() { property licraft InvocationID && property licraft-central InvocationID; }

# without_restart COMMAND...
without_restart() {
    local before
    before=$(runs)
    "$@"
    [ "$(runs)" = "$before" ]
    serves
}

installs_unattended() {
    echo "== a node file and secrets that only root can read are there first"
    (
        umask 077
        mkdir -p "$root/etc/licraft/secrets"
        cd "$root/etc/licraft" || exit
        echo 'a secret that joins the nodes' >secrets/join
        echo 'Plum-Kettle-93-Harbour!' >secrets/password
        printf '%s\n' '[cluster]' 'peers = ["192.0.2.5"]' 'secret_file = "/etc/licraft/secrets/join"' \
            'password_file = "/etc/licraft/secrets/password"' | tee node.toml >/run/node.toml
    )
    says "licraft ha status" put 2
    serves
    is licraft enabled active
    cmp /run/node.toml "$root/etc/licraft/node.toml"
    not as_user nobody test -r /etc/licraft/secrets/join
    not as_user licraft test -w /etc/licraft/secrets/join
    host grep -q override_rc /etc/needrestart/conf.d/licraft.conf

    echo "== a secret that comes later"
    host install -m 600 /dev/null /etc/licraft/secrets/later
    host systemctl restart licraft
    as_user licraft test -r /etc/licraft/secrets/later
}

runs_central() {
    echo "== central"
    is licraft-central disabled inactive
    not host systemctl start licraft-central
    host sh -ec "$(grep -m1 '^licraft central start' docs/tutorial.md) --root-key /root/root-key.pem"
    central_serves central.example.com:9444
    host licraft central customer list
    host sh -c "echo four quite unrelated words | licraft central backup /root/first --passphrase-file -"
    host licraft central issuing-ca rollover --yes --root-key /root/root-key.pem
    not as_user licraft test -r /var/lib/licraft-central
    host sh -c "echo 'OPTIONS=--listen 0.0.0.0:9445 --host other.example.com' >/etc/licraft/central.env"
    host systemctl restart licraft-central
    central_serves other.example.com:9445
    host rm /etc/licraft/central.env
    host systemctl restart licraft-central
    central_serves host.example.com:9444
}

upgrades() {
    echo "== an upgrade restarts nothing"
    without_restart says "licraft ha upgrade" put 10
    cmp /run/node.toml "$root/etc/licraft/node.toml"

    echo "== the node starts the new program, and for systemd the service goes on"
    local main
    main=$(property licraft MainPID)
    says deleted host readlink "/proc/$main/exe"
    without_restart says "has passed the checks" host licraft ha upgrade --yes
    [ "$(host readlink "/proc/$main/exe")" = /usr/bin/licraft ]
    is licraft enabled active
    soon says alone property licraft StatusText

    echo "== both services start with the host"
    power_off
    boot
    serves
    central_serves host.example.com:9444

    echo "== stopped and disabled services stay so"
    host systemctl stop licraft
    put 2
    is licraft enabled inactive
    host systemctl disable licraft
    put 10
    is licraft disabled inactive
    host systemctl enable --now licraft
}

comes_back_after_removal() {
    echo "== remove and install"
    remove
    [ "$(property licraft ActiveState) $(property licraft-central ActiveState)" = "inactive inactive" ]
    not host test -e /usr/bin/licraft
    # Without this file, only the old data can make the node serve.
    host rm /etc/licraft/node.toml
    says "licraft ha status" put 10
    is licraft enabled active
    serves
}
