# A site with files, a backend and PHP.
node: {name: bench, socket: FOLDER/site-weir.sock}
stream: {cores: [CORE], connections: 4000}
backends:
  - name: origin
    servers: [{name: one, address: "127.0.0.1:18000"}]
    connections: {max-idle: 1024}
  - name: php
    servers: [{name: one, address: FOLDER/php.sock}]
    connections: {protocol: fastcgi}
  - name: php-kept
    servers: [{name: one, address: FOLDER/php-kept.sock}]
    connections: {protocol: fastcgi, fastcgi-keep-conn: on}
    max-connections: 16
listeners:
  - {name: web, address: "127.0.0.1:18080"}
routes:
  - {name: kept, paths: [/kept.php], backend: php-kept, cgi: {root: FOLDER}}
  - {name: php, path-regex: ['\.php$'], backend: php, cgi: {root: FOLDER}}
  - {name: static, paths: [/1k, /1m], files: {root: FOLDER}}
  - {name: site, files: {root: FOLDER, try: ["{path}"]}, backend: origin}
