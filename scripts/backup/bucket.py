"""Places that hold backups, as the tests see them: folders, and the buckets of a MinIO on loopback."""

import hashlib
import hmac
import os
import secrets
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from typing import Protocol
from urllib.parse import quote
from xml.etree import ElementTree

from cluster import BASE_PORT, LOOPBACK, Failure, until

# Beyond the ports of both clusters.
S3_PORT = BASE_PORT + 90
S3_REGION = "us-east-1"
REQUEST_TIMEOUT_S = 60


class Store(Protocol):
    def names(self) -> list[str]: ...

    def get(self, name: str) -> bytes | None: ...

    def put(self, name: str, content: bytes) -> None: ...

    def delete(self, name: str) -> None: ...


@dataclass(frozen=True)
class Folder:
    path: Path

    def names(self) -> list[str]:
        # os.walk passes over a folder that retention removes meanwhile.
        files = (Path(folder, name) for folder, _, names in os.walk(self.path) for name in names)
        return sorted(str(file.relative_to(self.path)) for file in files)

    def get(self, name: str) -> bytes | None:
        with suppress(FileNotFoundError):
            return (self.path / name).read_bytes()
        return None

    def put(self, name: str, content: bytes) -> None:
        (self.path / name).write_bytes(content)

    def delete(self, name: str) -> None:
        (self.path / name).unlink()


@dataclass(frozen=True)
class S3:
    """A server, and the key that it accepts."""

    port: int
    key_id: str
    secret: str

    def request(self, method: str, path: str, query: dict[str, str] | None = None, body: bytes = b"") -> tuple[int, bytes]:
        """Source: AWS, "Signature Version 4", for a payload in a single chunk."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        scope, path = f"{now[:8]}/{S3_REGION}/s3/aws4_request", quote(path)
        parameters = "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted((query or {}).items()))
        digest = hashlib.sha256(body).hexdigest()
        headers = {"host": f"{LOOPBACK}:{self.port}", "x-amz-content-sha256": digest, "x-amz-date": now}

        signed = ";".join(headers)
        canonical = [method, path, parameters, *(f"{name}:{value}" for name, value in headers.items()), "", signed, digest]
        text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256("\n".join(canonical).encode()).hexdigest()])
        key = f"AWS4{self.secret}".encode()
        for part in *scope.split("/"), text:
            key = hmac.digest(key, part.encode(), "sha256")
        credential = f"Credential={self.key_id}/{scope}, SignedHeaders={signed}, Signature={key.hex()}"

        connection = HTTPConnection(LOOPBACK, self.port, timeout=REQUEST_TIMEOUT_S)
        try:
            connection.request(
                method, f"{path}?{parameters}", body, headers | {"authorization": f"AWS4-HMAC-SHA256 {credential}"}
            )
            answer = connection.getresponse()
            return answer.status, answer.read()
        finally:
            connection.close()

    def demand(self, method: str, path: str, query: dict[str, str] | None = None, body: bytes = b"") -> bytes:
        status, answer = self.request(method, path, query, body)
        if status >= 300:
            raise Failure(f"the S3 server answers {status} to {method} {path}: {answer!r}")
        return answer

    def is_ready(self) -> bool:
        with suppress(OSError):
            return self.request("GET", "/")[0] == 200
        return False

    def create_bucket(self, name: str) -> "Bucket":
        self.demand("PUT", f"/{name}")
        return Bucket(self, name)


@dataclass(frozen=True)
class Bucket:
    server: S3
    name: str

    def names(self) -> list[str]:
        names: list[str] = []
        query = {"list-type": "2"}
        while True:
            page = ElementTree.fromstring(self.server.demand("GET", f"/{self.name}", query))
            names += (key.text or "" for key in page.iterfind("{*}Contents/{*}Key"))
            if not (token := page.findtext("{*}NextContinuationToken")):
                return names
            query["continuation-token"] = token

    def get(self, name: str) -> bytes | None:
        status, content = self.server.request("GET", f"/{self.name}/{name}")
        if status not in (200, 404):
            raise Failure(f"the S3 server answers {status} for {name}: {content!r}")
        return content if status == 200 else None

    def put(self, name: str, content: bytes) -> None:
        self.server.demand("PUT", f"/{self.name}/{name}", body=content)

    def delete(self, name: str) -> None:
        self.server.demand("DELETE", f"/{self.name}/{name}")


@contextmanager
def minio(binary: Path, home: Path) -> Iterator[S3]:
    """A server with a new key, which listens on loopback alone and asks nobody for updates."""
    server = S3(S3_PORT, secrets.token_hex(10), secrets.token_hex(20))
    (home / "data").mkdir(parents=True)
    environment = {
        "HOME": str(home),
        "MINIO_ROOT_USER": server.key_id,
        "MINIO_ROOT_PASSWORD": server.secret,
        "MINIO_BROWSER": "off",
        "MINIO_UPDATE": "off",
        "MINIO_CALLHOME_ENABLE": "off",
    }
    command = [str(binary), "server", "--quiet", "--address", f"{LOOPBACK}:{server.port}", str(home / "data")]
    with (home / "minio.log").open("w") as log, subprocess.Popen(command, env=environment, stdout=log, stderr=log) as process:
        try:
            until("the S3 server answers", lambda: process.poll() is not None or server.is_ready())
            if process.poll() is not None:
                raise Failure(f"the S3 server does not come up: {Path(log.name).read_text()}")
            yield server
        finally:
            process.kill()
