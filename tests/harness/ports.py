"""Ports of loopback for servers of tests."""

import random
import socket

_locks = {}


def reserve(port, reuse=False):
    """Whether the port is free. If so, no other test takes it until this one ends. reuse: closed connections may linger."""
    try:
        if port not in _locks:
            with socket.socket(socket.AF_UNIX) as lock:
                lock.bind(f"\0kedge-port-{port}")
                _locks[port] = lock.dup()
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, reuse)
            probe.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True


def free_port():
    """Below the ports that the system gives to connections, so a member that is stopped finds it free when it starts again.
    tests/interop/member takes them in the same way."""
    while (port := random.SystemRandom().randrange(20000, 32000)) in _locks or not reserve(port):
        pass
    return port


def reserved():
    return set(_locks)


def release(ports):
    for port in ports:
        _locks.pop(port).close()
