"""The test of reloads: each key of the schema goes from a value A to a value B, and back.

keys.yaml    what the schema cannot tell: scenes, some values, and the reasons to leave keys out
cases.py     the two configurations of each key, and the batches that share a reload
origin.py    the servers, which report what they have received
probes.py    what clients and an operator can observe
rig.py       the processes, and the comparisons
"""
