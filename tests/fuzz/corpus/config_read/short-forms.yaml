node: {dns-max-ttl: 30s}
certificates: [{name: site, local-ca: {domains: localhost}}]
listeners: [8080, {address: 8443, tls: on}]
routes: [{name: all, paths: /*, backend: app, timeout: 5m}]
backends: [{name: app, restart-wait: 10s, servers: [127.0.0.1:9001, /run/app.sock]}]
