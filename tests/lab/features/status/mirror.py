#!/usr/bin/env python3
"""Serves mirrors at 192.0.2.1:8002 that answer, but cannot deliver an image.

/hub is a web interface, which has its start page at every path. /v2/stale has a page for the lab's images, and lacks all others.
/v2/empty lacks every image. So does /v2/stale/muster until a POST request, after which it has a page for each.
"""
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

PAGE = b"<!doctype html><title>Registry</title>"


class Mirror(BaseHTTPRequestHandler):
    empty_paths = ("/v2/empty/", "/v2/stale/muster/")

    def do_POST(self):
        Mirror.empty_paths = ("/v2/empty/",)
        self.send_response(204)
        self.end_headers()

    def do_HEAD(self):
        self.send_response(404 if self.path.startswith(self.empty_paths) else 200)
        self.send_header("Content-Type", "text/html")
        self.send_header("Content-Length", str(len(PAGE)))
        self.end_headers()

    def do_GET(self):
        self.do_HEAD()
        self.wfile.write(PAGE)


ThreadingHTTPServer(("192.0.2.1", 8002), Mirror).serve_forever()
