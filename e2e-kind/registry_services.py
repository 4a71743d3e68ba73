"""registry_services.py FOLDER ADDRESS PORT: the token service and the blob storage of a test's OCI registry, over HTTPS.

FOLDER has tls.crt and tls.key, which also sign the tokens, and the registry's files under `storage`.
"""

import base64
import json
import ssl
import subprocess
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

folder, address, port = Path(sys.argv[1]), sys.argv[2], int(sys.argv[3])
LOGIN = "Basic " + base64.b64encode(b"ci:secret").decode()


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def token(service: str, scope: str) -> str:
    kind, name, actions = scope.split(":")
    certificate = base64.b64encode(ssl.PEM_cert_to_DER_cert((folder / "tls.crt").read_text())).decode()
    access = [{"type": kind, "name": name, "actions": actions.split(",")}]
    claims = {"iss": "test", "aud": service, "exp": int(time.time()) + 300, "access": access}
    signed = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256", "x5c": [certificate]}, claims))
    signature = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", folder / "tls.key"], input=signed.encode())
    return f"{signed}.{encode(signature)}"


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        url, authorization = urlsplit(self.path), self.headers["Authorization"]
        if url.path == "/token" and authorization == LOGIN:
            query = parse_qs(url.query)
            body = json.dumps({"token": token(query["service"][0], query["scope"][0])}).encode()
        elif url.path.startswith("/docker/") and ".." not in url.path and authorization is None:
            body = (folder / "storage" / url.path[1:]).read_bytes()
        else:
            # Like S3, the storage refuses a request that brings other credentials.
            self.send_error(401)
            return

        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


server = ThreadingHTTPServer((address, port), Handler)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(folder / "tls.crt", folder / "tls.key")
server.socket = tls.wrap_socket(server.socket, server_side=True)
server.serve_forever()
