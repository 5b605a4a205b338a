"""The test of change: one node runs every feature under load, while an operator changes it.

tables.py    the features, read from the data plane's own tables
load.py      what a load must do; loads_*.py have one for each feature
peers.py     the node's servers and outside peers, which can stall
node.py      the data plane's processes
relay.py     a relay in the channel of an upgrade, which kills a process at a given step
scene.py     all of these together, and the changes
"""
