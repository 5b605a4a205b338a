backends:
- {name: a, servers: [{address: '192.0.2.1:80'}], retry: {<<: {tries: 5}, attempts: 6}}
