"""Reads topics through the Python library and the command line."""

import distlog


def connect(cluster, who="root", token=None):
    files = cluster.credentials(who)
    identity = {"token": token} if token else {"cert": files.certificate, "key": files.key}
    return distlog.Client(cluster.addresses(), ca=files.ca, **identity)


def numbers(first, end):
    return [b"%d" % number for number in range(first, end)]


def read(client, topic, **fields):
    return [value for _, _, value in client.in_order(log=topic, whole_topic=True, **fields)[0]]
