"""Runs a checkout example against a server with the wrong certificate: wrong_server.py COMMAND...

This needs no licraft server, so it runs on every system. The product must load its SDK, create its state in a directory
with an unusual name, start a TLS handshake, reject the certificate before it sends the token, and report the reason.
"""

import os
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

DEADLINE_SECONDS = 120


def self_signed(directory: Path) -> ssl.SSLContext:
    key = directory / "key.pem"
    certificate = directory / "certificate.pem"
    # Not every OpenSSL for Windows finds its own configuration.
    config = directory / "openssl.cnf"
    config.write_text("[req]\ndistinguished_name = names\n[names]\n")
    options = ["req", "-x509", "-newkey", "rsa:2048", "-nodes"]
    options += ["-subj", "/CN=127.0.0.1", "-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run(["openssl", *options, "-config", config, "-keyout", key, "-out", certificate], check=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return context


def serve(listener: socket.socket, context: ssl.SSLContext, greeted: threading.Event, leaked: threading.Event) -> None:
    while True:
        connection, _ = listener.accept()
        try:
            # The type of a handshake record.
            if connection.recv(1, socket.MSG_PEEK) == b"\x16":
                greeted.set()
            with context.wrap_socket(connection, server_side=True) as stream:
                if stream.recv(1):
                    leaked.set()
        except OSError as error:
            print("the server saw:", error)


def main(directory: Path) -> None:
    listener = socket.create_server(("127.0.0.1", 0))
    greeted = threading.Event()
    leaked = threading.Event()
    threading.Thread(target=serve, args=(listener, self_signed(directory), greeted, leaked), daemon=True).start()

    state = directory / "Prüfung 1"
    connection = f"licraft://token@127.0.0.1:{listener.getsockname()[1]}/sha256:{'0' * 64}"
    product = subprocess.run(
        [*sys.argv[1:], state],
        env=os.environ | {"LICRAFT_CONNECTION": connection, "VENDOR_ROOT": "any"},
        capture_output=True,
        timeout=DEADLINE_SECONDS,
        check=False,
    )
    print(product)
    assert greeted.is_set(), "the product started no handshake"
    assert not leaked.is_set(), "the product sent a request to the wrong server"
    assert product.returncode != 0 and b"certificate" in product.stderr, "the product did not report the reason"
    assert not state.exists(), "the product has made a state directory before it knew that it needs one"
    print("The product rejected the certificate.")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(temporary))
