"""A proxy on loopback that counts bytes, and can delay HTTP requests as a distant store would.

meter.py PORT:TARGET[:PUT_MS:GET_MS]...   answers each line of standard input with the bytes that
the ports without delays have carried, and ends with its input
"""

import asyncio
import contextlib
import sys
from functools import partial

carried = 0


async def copy(
    source: asyncio.StreamReader, sink: asyncio.StreamWriter, delays: dict[bytes, float] | None
) -> None:
    global carried
    with contextlib.suppress(OSError), contextlib.closing(sink):
        while data := await source.read(1 << 20):
            if delays is None:
                carried += len(data)
            elif delay := delays.get(data[:5]):
                await asyncio.sleep(delay)
            sink.write(data)
            await sink.drain()


async def serve(
    target: int, ms: list[int], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    with contextlib.suppress(OSError), contextlib.closing(writer):
        answers, onward = await asyncio.open_connection("127.0.0.1", target, limit=1 << 20)
        delays = {b"PUT /": ms[0] / 1000, b"GET /": ms[1] / 1000} if ms else None
        await asyncio.gather(
            copy(reader, onward, delays), copy(answers, writer, {} if ms else None)
        )


async def main() -> None:
    for route in sys.argv[1:]:
        port, target, *ms = map(int, route.split(":"))
        await asyncio.start_server(partial(serve, target, ms), "127.0.0.1", port, limit=1 << 20)
    while await asyncio.to_thread(sys.stdin.readline):
        print(carried, flush=True)


if __name__ == "__main__":
    asyncio.run(main())
