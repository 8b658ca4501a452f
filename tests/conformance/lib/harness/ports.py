"""Ports for the servers that a test starts."""

import socket

reservations: list[socket.socket] = []


def free_port() -> int:
    """Reserves a port of 127.0.0.1 until this process ends.

    A socket stays bound to the port without listening. Linux then gives the port to no other
    caller and to no outgoing connection, while a server with SO_REUSEADDR can listen on it.
    """
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    reservations.append(reservation)
    return int(reservation.getsockname()[1])
