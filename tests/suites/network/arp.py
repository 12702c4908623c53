"""Prints each ARP packet that this host sends on eth0: its time, its operation, its sender's MAC and IP address, and
its target. The times are the kernel's, so a busy machine does not bunch them."""

import socket
import struct

ALL_PROTOCOLS = 3
SO_TIMESTAMP = 29

link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_PROTOCOLS))
link.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMP, 1)
link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
link.bind(("eth0", 0))
while True:
    frame, ancillary, _, source = link.recvmsg(64, 64)
    if frame[12:14] == b"\x08\x06" and source[2] == socket.PACKET_OUTGOING:
        seconds, microseconds = struct.unpack("ll", ancillary[0][2])
        sender, target = socket.inet_ntoa(frame[28:32]), socket.inet_ntoa(frame[38:42])
        print(f"{seconds}.{microseconds:06}", frame[21], frame[22:28].hex(":"), sender, target, flush=True)
