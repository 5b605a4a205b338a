vips:
  - {name: b, address: 10.9.0.1, port: 53, protocol: udp, pool: second}
  - {name: c, address: 10.9.0.2, protocol: icmp, pool: sixth}
node:
  name: lab
  cores: [5, 0-2]
  poll: busy
  sleep-max: 1ms
  burst-size: 16
  memory: 2GiB
  huge-pages: off
  socket: /tmp/x.sock
  hash-seed: 18446744073709551615
  log: {level: debug, format: json}
  flows: {per-worker: 2048, tcp-opening: 500ms, tcp-established: 2h, tcp-closing: 1s, udp: 2m, affinities: 4096}
  syn-proxy: {threshold: 500, hold: 2m}
ports:
  - name: front
    device: 0000:01:00.0
    vlan: 4094
    queues: 2
    descriptors: 64
    mtu: 9000
    addresses: [10.1.0.1/24, fd00:1::1/64]
    local-addresses: [10.1.0.200, fd00:1::200]
    gateway: [10.1.0.254, fd00:1::fe]
    routes: [{to: 192.0.2.0/24, via: 10.1.0.253}]
    punt: {interface: weir-punt0, rate: 5/s}
  - {name: bond, device: net_bonding0, link: {speed: 25G, fec: rs, pause: rx}, bond: {mode: 802.3ad, lacp-rate: fast, up-delay: 35s, members: [0000:02:00.0, 0000:02:00.1]}}
pools:
  - {name: first, affinity: {timeout: 10m, prefix-ipv4: 24, prefix-ipv6: 56}}
  - name: second
    balancer: weighted-round-robin
    forward: ipip
    slow-start: 30s
    members:
      - {name: s1, address: 10.1.0.9, port: 53, weight: 0, state: drain}
  - {name: fourth, forward: fullnat, client-address: proxy-v2, members: [{address: 10.1.0.9, port: 5353}]}
  - {name: fifth, forward: fullnat, client-address: toa, members: [{address: 10.1.0.9, port: 5354}]}
  - {name: sixth, forward: fullnat, members: [{address: 10.1.0.9}]}
  - {name: third, forward: gue, balancer: ring, second-chance: 3}
access:
  - {name: a1, action: deny, protocol: tcp, from: [10.0.0.0/8, 'fd00::/8'], to: 10.1.0.0/16, source-ports: 1-2, ports: [80, 8000-8999]}
