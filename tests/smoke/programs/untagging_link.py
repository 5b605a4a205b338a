"""untagging_link.py ONE OTHER [ADDRESS]: relays frames between two interfaces, without their VLAN
tags. It drops the ARP messages of ADDRESS, up to and including the second request."""

import select
import socket
import sys

ETH_P_ALL = 3
ARP, ARP_REQUEST = b"\x08\x06", 1

ends = [socket.socket(socket.AF_PACKET, socket.SOCK_RAW) for _ in range(2)]
for end, name in zip(ends, sys.argv[1:3]):
    end.setsockopt(socket.SOL_SOCKET, 33, 8 << 20)  # SO_RCVBUFFORCE
    end.bind((name, ETH_P_ALL))
late_hosts, requests = [socket.inet_aton(each) for each in sys.argv[3:]], 0
print("ready", flush=True)
while True:
    for end in select.select(ends, [], [])[0]:
        frame = end.recv(2048)
        if frame[12:14] == ARP and frame[28:32] in late_hosts and requests < 2:
            requests += frame[21] == ARP_REQUEST
        else:
            ends[end is ends[0]].send(frame)
