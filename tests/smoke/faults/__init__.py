"""The fault sweep fails each call site of the daemons' system calls and ring operations. It runs
copies of the daemons that are linked with ../inject_faults.c.

sites.py         finds the call sites in those programs, and arms one of them
node.py          the daemons and their servers
scenes.py        the short scenes in which a call fails
sweep.py         the trials, and the properties that each one checks
exemptions.yaml  the sites for which a property does not hold, with the reasons
"""
