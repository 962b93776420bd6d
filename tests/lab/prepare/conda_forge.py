"""conda_forge.py FOLDER PACKAGE…: unpacks conda-forge packages into FOLDER, without their dependencies, and writes the
digest of each archive into FOLDER/digests. For hosts without micromamba. Requires py-rattler."""

import asyncio
import pathlib
import sys

from rattler import Client, Gateway
from rattler.package_streaming import download_and_extract


async def newest_build(gateway, package):
    found = await gateway.query(["conda-forge"], ["linux-64"], [package], recursive=False)
    builds = [record for records in found for record in records]
    if not builds:
        sys.exit(f"conda-forge has no {package}")
    return max(builds, key=lambda record: record.build_number)


async def main(directory, packages):
    gateway, client = Gateway(), Client.default_client()
    with open(directory / "digests", "w") as digests:
        for package in packages:
            record = await newest_build(gateway, package)
            digest, _ = await download_and_extract(client, record.url, directory / record.file_name, record.sha256)
            print(digest.hex(), "", record.file_name, file=digests)


asyncio.run(main(pathlib.Path(sys.argv[1]), sys.argv[2:]))
