"""The file that CLIENT_SECURITY names, for the drivers in Python.

It holds librdkafka's properties, one on each line, and for OAUTHBEARER a line `token=`.
"""

import os
import ssl
from typing import Any


def properties() -> dict[str, str]:
    if "CLIENT_SECURITY" not in os.environ:
        return {}
    with open(os.environ["CLIENT_SECURITY"]) as file:
        return dict(line.rstrip("\n").split("=", 1) for line in file)


def keywords() -> dict[str, Any]:
    """As kafka-python and aiokafka take them."""
    given = properties()
    if not given:
        return {}
    size = given.get("max.partition.fetch.bytes")
    return {
        **({"max_partition_fetch_bytes": int(size)} if size else {}),
        "security_protocol": given["security.protocol"],
        "ssl_context": ssl.create_default_context(cafile=given["ssl.ca.location"]),
        "sasl_mechanism": given["sasl.mechanism"],
        "sasl_plain_username": given["sasl.username"],
        "sasl_plain_password": given["sasl.password"],
    }
