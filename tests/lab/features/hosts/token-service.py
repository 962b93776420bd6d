#!/usr/bin/python3
"""token-service.py KEY CERTIFICATE USERS: issues pull tokens for a registry on 127.0.0.1:5002.

USERS is a file of USER:PASSWORD lines. As on public registries, an anonymous client gets a token without access, and no token covers the
repositories below muster/. The format is that of the CNCF distribution's "Token Authentication Implementation".
"""
import base64
import json
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlparse

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding

key, certificate, users = map(Path, sys.argv[1:])


def encode(content):
    return base64.urlsafe_b64encode(content).rstrip(b"=")


def token(scopes):
    header = {"alg": "RS256", "typ": "JWT", "x5c": ["".join(certificate.read_text().splitlines()[1:-1])]}
    access = [{"type": "repository", "name": scope.split(":")[1], "actions": ["pull"]} for scope in scopes if ":muster/" not in scope]
    claims = {"iss": "lab", "aud": "lab", "sub": "lab", "nbf": 0, "exp": int(time.time()) + 300, "access": access}
    signed = b".".join(encode(json.dumps(part).encode()) for part in (header, claims))
    signature = serialization.load_pem_private_key(key.read_bytes(), None).sign(signed, padding.PKCS1v15(), hashes.SHA256())
    return (signed + b"." + encode(signature)).decode()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        login = base64.b64decode(self.headers.get("Authorization", "Basic ")[6:]).decode()
        is_known = login in users.read_text().splitlines()
        self.send_response(401 if login and not is_known else 200)
        self.end_headers()
        self.wfile.write(json.dumps({"token": token(parse_qs(urlparse(self.path).query).get("scope", []) if is_known else [])}).encode())


HTTPServer(("127.0.0.1", 5002), Handler).serve_forever()
