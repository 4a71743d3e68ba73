"""check_image.py ARCHIVE LAYER: checks every digest and size in an image's archive, and writes its one layer to LAYER.

It prints the image's names, architecture, version, user and entry point.
"""

import gzip
import hashlib
import json
import sys
import tarfile
from pathlib import Path
from typing import Any


def require(holds: bool, what: str) -> None:
    if not holds:
        sys.exit(f"{sys.argv[1]}: expected {what}")


def digest(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def read(archive: tarfile.TarFile, path: str) -> bytes:
    file = archive.extractfile(path)
    assert file is not None, f"{path} is no file"
    return file.read()


def path_of(descriptor: dict[str, Any]) -> str:
    return f"blobs/{descriptor['digest'].replace(':', '/')}"


def blob(archive: tarfile.TarFile, descriptor: dict[str, Any]) -> bytes:
    data = read(archive, path_of(descriptor))
    require((digest(data), len(data)) == (descriptor["digest"], descriptor["size"]), f"a blob that fits {descriptor}")
    return data


def main() -> None:
    with tarfile.open(sys.argv[1]) as archive:
        require(json.loads(read(archive, "oci-layout")) == {"imageLayoutVersion": "1.0.0"}, "the layout 1.0.0")
        entries = json.loads(read(archive, "index.json"))["manifests"]
        manifests = {blob(archive, entry) for entry in entries}
        require(len(manifests) == 1, "one image under all names")

        manifest = json.loads(manifests.pop())
        config = json.loads(blob(archive, manifest["config"]))
        [layer] = manifest["layers"]
        files = gzip.decompress(blob(archive, layer))
        require(config["rootfs"]["diff_ids"] == [digest(files)], "the digest of the unpacked layer in the configuration")

        names = [entry["annotations"]["io.containerd.image.name"] for entry in entries]
        for_docker = [{"Config": path_of(manifest["config"]), "RepoTags": names, "Layers": [path_of(layer)]}]
        require(json.loads(read(archive, "manifest.json")) == for_docker, f"{for_docker} in manifest.json")

    Path(sys.argv[2]).write_bytes(files)
    process = config["config"]
    version = process["Labels"]["org.opencontainers.image.version"]
    print(",".join(names), config["architecture"], version, process["User"], *process["Entrypoint"])


if __name__ == "__main__":
    main()
