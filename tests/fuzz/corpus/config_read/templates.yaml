stream:
  access-log:
    path: /var/log/weir/access.log
    format: '{client} {uri} {tls_version} "{header:X-Tenant}"'
    fields: [{name: uri, value: "{path}"}]
rate-limits: [{name: open, key: address, algorithm: concurrent, max-concurrent: 5, count-tunnels: on}]
listeners: [8080]
routes:
  - name: wiki
    backend: app
    rate-limits: [open]
    replace-text:
      keep-last-modified: on
      once: on
      strings: [{find: "http://wiki.internal", with: "https://{host}"}]
backends: [{name: app, servers: [127.0.0.1:9001]}]
