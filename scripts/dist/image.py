"""Packs a folder as an archive in the OCI image layout, which `ctr images import`, skopeo and `docker load` take.

The same folder gives the same archive: every file belongs to root, and has the time SOURCE_DATE_EPOCH (0 without it).
"""

import argparse
import gzip
import hashlib
import io
import json
import os
import platform
import re
import tarfile
import time
from pathlib import Path

MEDIA_TYPE = "application/vnd.oci.image"
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
NAME = re.compile(r"([\w.-]+(:\d+)?/)?[a-z0-9][a-z0-9._/-]*:\w[\w.-]{0,127}", re.ASCII)
EPOCH = int(os.environ.get("SOURCE_DATE_EPOCH") or 0)


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def blob_path(data: bytes) -> str:
    return f"blobs/sha256/{sha256(data)}"


def descriptor(kind: str, data: bytes) -> dict[str, object]:
    return {"mediaType": f"{MEDIA_TYPE}.{kind}", "digest": f"sha256:{sha256(data)}", "size": len(data)}


def encode(document: object) -> bytes:
    return json.dumps(document, sort_keys=True).encode()


def plain(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = ""
    entry.mtime = EPOCH
    return entry


def pack_folder(root: Path) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for child in sorted(root.iterdir()):
            tar.add(child, arcname=child.name, filter=plain)
    return packed.getvalue()


def layout(options: argparse.Namespace) -> dict[str, bytes]:
    """Returns the files of the archive by their paths."""
    files = pack_folder(options.root)
    layer = gzip.compress(files, options.gzip_level, mtime=0)

    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(EPOCH))
    target = {"architecture": options.architecture, "os": "linux"}
    process = {
        "Entrypoint": [options.entrypoint],
        "User": options.user,
        "Env": ["PATH=/usr/bin:/bin"],
        "Labels": {"org.opencontainers.image.created": created, **dict(options.label)},
    }
    config = encode(
        {
            **target,
            "created": created,
            "config": process,
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{sha256(files)}"]},
            "history": [{"created": created, "created_by": "scripts/image.sh"}],
        }
    )
    manifest = encode(
        {
            "schemaVersion": 2,
            "mediaType": f"{MEDIA_TYPE}.manifest.v1+json",
            "config": descriptor("config.v1+json", config),
            "layers": [descriptor("layer.v1.tar+gzip", layer)],
        }
    )

    # containerd reads the whole name, other tools only the tag.
    entry = {**descriptor("manifest.v1+json", manifest), "platform": target}
    entries = [
        {**entry, "annotations": {"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name.split(":")[-1]}}
        for name in options.names
    ]
    return {
        "oci-layout": encode({"imageLayoutVersion": "1.0.0"}),
        "index.json": encode({"schemaVersion": 2, "mediaType": f"{MEDIA_TYPE}.index.v1+json", "manifests": entries}),
        # Docker reads this in place of the index, unless it keeps its images in containerd.
        "manifest.json": encode([{"Config": blob_path(config), "RepoTags": options.names, "Layers": [blob_path(layer)]}]),
        **{blob_path(blob): blob for blob in (manifest, config, layer)},
    }


def write_archive(out: Path, files: dict[str, bytes]) -> None:
    with tarfile.open(out, "w") as tar:
        for path in ("blobs", "blobs/sha256"):
            folder = plain(tarfile.TarInfo(path))
            folder.type, folder.mode = tarfile.DIRTYPE, 0o755
            tar.addfile(folder)

        for path, data in files.items():
            entry = plain(tarfile.TarInfo(path))
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))


def names(text: str) -> list[str]:
    for name in text.split(","):
        if not NAME.fullmatch(name):
            raise argparse.ArgumentTypeError(f"'{name}' is no name of an image: write REPOSITORY:TAG, in lower case")
    return text.split(",")


def label(text: str) -> tuple[str, str]:
    key, value = text.split("=", 1)
    return key, value


def main() -> None:
    machine = platform.machine()
    parser = argparse.ArgumentParser(prog="image.sh", description=__doc__)
    parser.add_argument("out", type=Path, help="the archive to write")
    parser.add_argument("names", type=names, help="REPOSITORY:TAG, or several separated by commas")
    parser.add_argument("root", type=Path, help="the folder that becomes the root file system")
    parser.add_argument("entrypoint", help="the program to start, by its path in the image")
    parser.add_argument("--user", default="65532:65532", help="UID:GID of the process (%(default)s)")
    parser.add_argument("--architecture", default=ARCHITECTURES.get(machine, machine), help="of the programs (%(default)s)")
    parser.add_argument("--label", type=label, action="append", default=[], metavar="KEY=VALUE")
    parser.add_argument("--gzip-level", type=int, choices=range(10), default=0, help="0, the default, does not compress")
    options = parser.parse_args()

    if not options.root.is_dir():
        parser.error(f"{options.root} is no folder: give the one that holds the image's files")
    write_archive(options.out, layout(options))


if __name__ == "__main__":
    main()
