#!/usr/bin/env python3
"""Serves two mirrors at 192.0.2.1:8002 that answer, but cannot deliver an image.

/hub is a web interface, which has its start page at every path. /v2/stale has a page for the lab's images, and lacks all others.
"""
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

PAGE = b"<!doctype html><title>Registry</title>"


class Mirror(BaseHTTPRequestHandler):
    def do_HEAD(self):
        self.send_response(404 if self.path.startswith("/v2/stale/muster/") else 200)
        self.send_header("Content-Type", "text/html")
        self.send_header("Content-Length", str(len(PAGE)))
        self.end_headers()

    def do_GET(self):
        self.do_HEAD()
        self.wfile.write(PAGE)


ThreadingHTTPServer(("192.0.2.1", 8002), Mirror).serve_forever()
