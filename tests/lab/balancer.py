#!/usr/bin/env python3
"""Balance TCP connections to 192.0.2.1:6443 over the API servers of n1 to n3 that are ready."""
import asyncio
import itertools
import ssl

BALANCER, PORT = "192.0.2.1", 6443
SERVERS = ["192.0.2.11", "192.0.2.12", "192.0.2.13"]


async def is_ok(host, tls, path):
    """One request, on a new connection."""
    async def ask():
        reader, writer = await asyncio.open_connection(host, PORT, ssl=tls)
        try:
            writer.write(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            return b" 200 " in await reader.readline()
        finally:
            writer.close()
    try:
        return await asyncio.wait_for(ask(), 2)
    except (OSError, asyncio.TimeoutError):
        return False


async def balance():
    ready, turns = dict.fromkeys(SERVERS, False), itertools.count()
    unverified = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # as a load balancer's health check usually is
    unverified.check_hostname, unverified.verify_mode = False, ssl.CERT_NONE

    async def check(server):
        while True:
            ready[server] = await is_ok(server, unverified, "/readyz")
            await asyncio.sleep(1)

    async def copy(reader, writer):
        try:
            while data := await reader.read(65536):
                writer.write(data)
                await writer.drain()
        finally:
            writer.close()

    async def serve(reader, writer):
        choice = [server for server in SERVERS if ready[server]] or SERVERS[:1]
        try:
            back, forth = await asyncio.open_connection(choice[next(turns) % len(choice)], PORT)
        except OSError:
            return writer.close()
        await asyncio.gather(copy(reader, forth), copy(back, writer), return_exceptions=True)

    async with await asyncio.start_server(serve, BALANCER, PORT):
        await asyncio.gather(*map(check, SERVERS))


asyncio.run(balance())
