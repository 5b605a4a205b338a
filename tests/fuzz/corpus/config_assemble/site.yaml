# Assembled by Weir. Each #@ comment names the origin of its line.
x-a: &a {status: 200, body: "a #@ b:1:2\n"}
listeners: [{address: 127.0.0.1:80}] #@ /a.yaml:1:1
routes:
- name: a #@ 2:3
  respond: {<<: *a}
  response-headers: [{name: A, value: !env WEIR_SECRET_A}, {name: B, value: !file /b}]
