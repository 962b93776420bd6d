"""Make the API calls of a worker's join, without a machine.

hollow_kubelets.py CA_FILE RESULTS              Serve the joins of hollow_agents on 127.0.0.1:7000
hollow_kubelets.py CA_FILE RESULTS COUNT TOKEN  Join COUNT nodes at once with one shared token

A join performs token discovery if its configuration asks for that. It then uses the kubelet certificate that the machine has, or
requests one with its bootstrap token, and registers a Node. It times out after five minutes, as kubeadm does.

Each join appends "NAME STARTED ENDED ok|failed" to RESULTS, with times in Unix seconds.
"""

import base64
import http.client
import json
import re
import socketserver
import ssl
import sys
import tempfile
import threading
import time

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization as pem
from cryptography.hazmat.primitives.asymmetric import ec

CA_FILE, RESULTS = sys.argv[1:3]
CSRS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
ANONYMOUS = ssl.create_default_context(cafile=CA_FILE)


def call(deadline, path, body=None, token=None, tls=ANONYMOUS):
    headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
    while (left := deadline - time.time()) > 0:
        try:
            api = http.client.HTTPSConnection("192.0.2.11", 6443, context=tls, timeout=left)
            api.request("POST" if body else "GET", path, body and json.dumps(body), headers)
            response = api.getresponse()
            if response.status < 300 or response.status == 409:
                return response
        except OSError:
            pass
        time.sleep(1)
    raise TimeoutError


def request_certificate(name, token, deadline):
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name.from_rfc4514_string(f"CN=system:node:{name},O=system:nodes")
    request = x509.CertificateSigningRequestBuilder().subject_name(subject).sign(key, hashes.SHA256())
    csr = f"csr-{name}-{time.time_ns()}"
    call(deadline, CSRS, {"metadata": {"name": csr}, "spec": {
        "request": base64.b64encode(request.public_bytes(pem.Encoding.PEM)).decode(),
        "signerName": "kubernetes.io/kube-apiserver-client-kubelet",
        "usages": ["digital signature", "client auth"]}}, token).read()
    issued = None
    while not issued:
        for line in call(deadline, f"{CSRS}?watch=1&resourceVersion=0&fieldSelector=metadata.name%3D{csr}", token=token):
            if issued := json.loads(line)["object"]["status"].get("certificate"):
                break
    return base64.b64decode(issued) + key.private_bytes(pem.Encoding.PEM, pem.PrivateFormat.PKCS8, pem.NoEncryption())


def bootstrap(name, token, by_token, certificate, deadline):
    info = "/api/v1/namespaces/kube-public/configmaps/cluster-info"
    while by_token and f"jws-kubeconfig-{token[:6]}".encode() not in call(deadline, info).read():
        time.sleep(5)
    credentials = certificate or request_certificate(name, token, deadline)
    tls = ssl.create_default_context(cafile=CA_FILE)
    with tempfile.NamedTemporaryFile() as file:
        file.write(credentials)
        file.flush()
        tls.load_cert_chain(file.name)
    node = {"metadata": {"name": name}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}}
    call(deadline, "/api/v1/nodes", node, tls=tls).read()


def join(name, token, by_token, certificate):
    started, outcome = time.time(), "ok"
    try:
        bootstrap(name, token, by_token, certificate, started + 300)
    except (OSError, http.client.HTTPException):
        outcome = "failed"
    with open(RESULTS, "a") as results:
        results.write(f"{name} {started:.2f} {time.time():.2f} {outcome}\n")
    return outcome


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        request = json.loads(self.rfile.readline())
        config, certificate = request["config"], base64.b64decode(request["certificate"])
        token = re.search(r"(?i)token\W+([a-z0-9]{6}\.[a-z0-9]{16})", config)[1]
        self.wfile.write(join(request["name"], token, "caCertHashes" in config, certificate).encode())


if len(sys.argv) > 3:
    for index in range(int(sys.argv[3])):
        threading.Thread(target=join, args=(f"w{index}", sys.argv[4], True, None)).start()
else:
    socketserver.ThreadingTCPServer.request_queue_size = 4096
    socketserver.ThreadingTCPServer(("127.0.0.1", 7000), Handler).serve_forever()
