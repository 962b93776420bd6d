"""A client of the Kubernetes API that takes its credentials from a control plane's disk, not from Muster."""

import base64
import http.client
import json
import re
import ssl
import tempfile

from .lab import CONTROL_PLANES, Unknown, address

ADMIN_CONF = "/etc/kubernetes/admin.conf"
TIMEOUT = 5


class Refused(Unknown):
    """The API server answered with an error."""

    def __init__(self, status, body):
        super().__init__(f"HTTP {status}: {body[:200]!r}")
        self.status = status


def connect(machine, kubeconfig):
    """Return a connection that presents the kubeconfig's certificate. It trusts any server, because the CA changes."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with tempfile.NamedTemporaryFile() as pem:
        pem.write(b"".join(map(base64.b64decode, re.findall(r"client-(?:certificate|key)-data: (\S+)", kubeconfig))))
        pem.flush()
        context.load_cert_chain(pem.name)
    return http.client.HTTPSConnection(address(machine), 6443, timeout=TIMEOUT, context=context)


def exchange(connection, method, path, body=None):
    connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
    response = connection.getresponse()
    content = response.read()
    if response.status // 100 != 2:
        raise Refused(response.status, content)
    return json.loads(content)


class Api:
    """A keep-alive connection to one of these API servers. It moves to the next after a failure. Not for several threads."""

    def __init__(self, lab, machines=CONTROL_PLANES):
        self.lab, self.machines, self.connection = lab, list(machines), None

    def send(self, method, path, body=None):
        """Send one request. Raise Refused for an error status, and Unknown without an answer."""
        try:
            self.connection = self.connection or connect(self.machines[0], self.lab.read(self.machines[0], ADMIN_CONF))
            return exchange(self.connection, method, path, body)
        except (OSError, http.client.HTTPException, Unknown) as error:
            if isinstance(error, Refused) and error.status in (404, 409):
                raise
            self.connection, self.machines = None, self.machines[1:] + self.machines[:1]
            raise error if isinstance(error, Unknown) else Unknown(repr(error)) from None

    def get(self, path):
        """Return an object, or None if it does not exist. Try each API server."""
        for _ in range(len(self.machines) + 1):
            try:
                return self.send("GET", path)
            except Unknown as error:
                if isinstance(error, Refused) and error.status == 404:
                    return None
                last = error
        raise last

    def nodes(self):
        return {node["metadata"]["name"]: node for node in self.get("/api/v1/nodes")["items"]}


def is_ready(thing):
    """Check the Ready condition of a Node or a Pod."""
    return any((it["type"], it["status"]) == ("Ready", "True") for it in thing["status"].get("conditions", []))


def is_cordoned(node):
    return node["spec"].get("unschedulable", False)


def accepts_credentials(machine, kubeconfig):
    """Check whether an API server accepts a kubeconfig's certificate. Raise Unknown if it is down."""
    try:
        exchange(connect(machine, kubeconfig), "GET", "/api/v1/namespaces/default")
        return True
    except Refused as error:
        # A client leaves out a certificate whose CA the server does not name, and is then anonymous.
        if error.status == 401 or (error.status == 403 and "system:anonymous" in str(error)):
            return False
        raise
    except (OSError, http.client.HTTPException) as error:
        raise Unknown(repr(error)) from None


def serving_certificate(machine):
    try:
        return ssl.get_server_certificate((address(machine), 6443), timeout=TIMEOUT)
    except OSError as error:
        raise Unknown(repr(error)) from None
