revision: 5
node: {name: n, user: weir, cores: [1]}
ports:
  - {name: a, device: "01:00.0,mprq_en=1", addresses: [10.9.0.1/24]}
  - {name: b, device: "net_tap0,iface=x,persist,driver=net_vhost", addresses: [10.9.1.1/24]}
