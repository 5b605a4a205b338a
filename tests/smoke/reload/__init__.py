"""The test of reloads: each key of the schema goes from a value A to a value B, and back.

keys.yaml       what the schema cannot tell: scenes, values, guards, and reasons to leave keys out
cases.py        the two configurations of each key, and the batches that share a reload
files.py        the certificates and other files that they name
origin.py       the servers, which report what they have received
client.py       the HTTP client of a case
credentials.py  its logins and signatures
probes.py       what clients and an operator can observe
keep_alive.py   the next request on a connection that was opened before the reload
guards.py       the probes for guards that single requests do not show
kafka.py        the client of the log
rig.py          the processes, and the comparisons
"""
