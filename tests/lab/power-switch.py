#!/usr/bin/env python3
"""power-switch.py DIRECTORY: receives sushy-tools' notifications, and runs DIRECTORY/NAME when a system's power changes."""
import json
import subprocess
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

states = {}


class Switch(BaseHTTPRequestHandler):
    def do_PUT(self):
        system = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        name, state = system["name"], system["power_state"].lower()
        if states.get(name, "off") != state:
            states[name] = state
            program = subprocess.Popen([f"{sys.argv[1]}/{name}", state, system.get("boot_device", "Hdd")], stdin=subprocess.DEVNULL)
            if state == "off":
                program.wait()
        self.send_response(204)
        self.end_headers()


ThreadingHTTPServer(("127.0.0.1", 8444), Switch).serve_forever()
