"""Drives a channel of gRPC's C core. ../matrix_driver.go describes the protocol.

Only the stubs are aetcd's, because its client takes a single endpoint.
"""

import asyncio
import sys

import grpc
from aetcd import rpc

TIMEOUT_SECONDS = 10


def prefix_range(prefix: str) -> dict[str, bytes]:
    return {"key": prefix.encode(), "range_end": (prefix[:-1] + chr(ord(prefix[-1]) + 1)).encode()}


def reply(*words: object) -> None:
    print(*words, flush=True)


class Driver:
    async def connect(self, _call: str, endpoints: str) -> None:
        self.channel = grpc.aio.insecure_channel("ipv4:" + endpoints)
        self.kv = rpc.KVStub(self.channel)

    async def put(self, call: str, key: str) -> None:
        response = await self.kv.Put(rpc.PutRequest(key=key.encode(), value=key.encode()), timeout=TIMEOUT_SECONDS)
        reply(call, "result", response.header.member_id, response.header.revision)

    async def list(self, call: str, prefix: str) -> None:
        response = await self.kv.Range(rpc.RangeRequest(**prefix_range(prefix)), timeout=TIMEOUT_SECONDS)
        reply(call, "result", response.header.member_id, len(response.kvs))

    async def watch(self, call: str, prefix: str, revision: str) -> None:
        create = rpc.WatchCreateRequest(**prefix_range(prefix), start_revision=int(revision))
        stream = rpc.WatchStub(self.channel).Watch()
        await stream.write(rpc.WatchRequest(create_request=create))
        async for response in stream:
            for event in response.events:
                reply(call, "result", response.header.member_id, event.kv.mod_revision)
            if response.canceled:
                stream.cancel()
                return

    async def keep(self, call: str, key: str, ttl: str) -> None:
        """Like Python's etcd libraries, opens a stream for each renewal. etcd's gRPC proxy cancels a half-closed one."""
        leases, interval = rpc.LeaseStub(self.channel), int(ttl) / 3
        lease = await leases.LeaseGrant(rpc.LeaseGrantRequest(TTL=int(ttl)))
        await self.kv.Put(rpc.PutRequest(key=key.encode(), lease=lease.ID))
        while True:
            pause = 0.5
            stream = leases.LeaseKeepAlive(timeout=interval)
            try:
                await stream.write(rpc.LeaseKeepAliveRequest(ID=lease.ID))
                if response := await stream.read():
                    if response.TTL <= 0:
                        return
                    reply(call, "result", response.header.member_id, response.TTL)
                    pause = interval
            except (grpc.aio.AioRpcError, asyncio.InvalidStateError) as error:
                print("renewal:", error, file=sys.stderr)
            stream.cancel()
            await asyncio.sleep(pause)

    async def run(self, call: str, operation: str, *arguments: str) -> None:
        try:
            await getattr(self, operation)(call, *arguments)
            reply(call, "done")
        except grpc.aio.AioRpcError as error:
            reply(call, "error", error.code().name, repr(error.details()))
        except asyncio.InvalidStateError as error:  # a write to a stream that has failed
            reply(call, "error", error)


async def main() -> None:
    driver = Driver()
    async with asyncio.TaskGroup() as calls:
        while line := await asyncio.to_thread(sys.stdin.readline):
            calls.create_task(driver.run(*line.split()))
        sys.exit()


asyncio.run(main())
