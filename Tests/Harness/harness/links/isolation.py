"""Cuts a server off from its cluster."""


def cut_off(node):
    """Restarts a server so that it refuses the other servers. Clients still reach it."""
    node.terminate()
    node.is_cut_off = True
    usual = node.command
    node.command = lambda: usual()[:-1] + [node.id]
    node.start()
