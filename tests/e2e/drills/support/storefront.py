"""A site that logs its exceptions as Flask does. Usage: storefront.py PORT LOG SETTINGS"""

import http.server
import json
import logging
import pathlib
import sys

PORT, LOG, SETTINGS = sys.argv[1:]


def render_prices():
    settings = json.loads(pathlib.Path(SETTINGS).read_text(encoding="utf-8"))
    return f"Prices are in {settings['currency']}"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            status, page = 200, render_prices()
        except Exception:
            logging.exception("Exception on %s [GET]", self.path)
            status, page = 500, "Internal Server Error"

        self.send_response(status)
        self.end_headers()
        self.wfile.write(page.encode())

    def log_message(self, template, *arguments):
        logging.info(template, *arguments)


logging.basicConfig(filename=LOG, level=logging.INFO, format="[%(asctime)s] %(levelname)s in %(module)s: %(message)s")
http.server.ThreadingHTTPServer(("127.0.0.1", int(PORT)), Handler).serve_forever()
