#!/bin/bash
# Makes the domain CORP in the current folder. Its controller offers only LDAP, at the loopback address $1.
set -euo pipefail
: >smb.conf
options=("server services=ldap" "interfaces=$1/8" "bind interfaces only=yes"
    "vfs objects=dfs_samba4 acl_xattr xattr_tdb" "pid directory=$PWD/dc" "ncalrpc dir=$PWD/dc/rpc" "log file=$PWD/dc/log"
    "tls keyfile=$PWD/key.pem" "tls certfile=$PWD/cert.pem" "tls cafile=$PWD/company.pem")
samba-tool domain provision -s smb.conf --targetdir="$PWD/dc" --realm=CORP.EXAMPLE --domain=CORP --host-name=dc1 \
    --host-ip="$1" --dns-backend=NONE "${options[@]/#/--option=}"
/usr/bin/python3 - <<'PYTHON'
from samba import auth, param, samdb

settings = param.LoadParm()
settings.load("dc/etc/smb.conf")
domain = samdb.SamDB(settings.samdb_url(), session_info=auth.system_session(), lp=settings)
domain.create_ou("OU=Staff,DC=corp,DC=example")
domain.newuser("service", "Pass-word-1")
for name in ["bea", "carl", "dora", "emil", "fay lee"]:
    domain.newuser(name, "Pass-word-1", userou="OU=Staff", force_password_change_at_next_login_req=name == "dora")
domain.modify_ldif("""dn: CN=bea,OU=Staff,DC=corp,DC=example
changetype: modify
replace: userPrincipalName
userPrincipalName: bea.long@example.com
""")
for group, member in [("Team", "bea"), ("Büro", "Team")]:
    domain.newgroup(group)
    domain.add_remove_group_members(group, [member])
PYTHON
