"""POST /N commits row N. GET /rows lists the rows, and GET / responds with the version."""
import os
import signal
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import psycopg2

# Connections stay open, so a failover finds some that lead to the former primary.
idle = []


def connect():
    connection = psycopg2.connect(connect_timeout=3)
    connection.autocommit = True
    return connection


def query(statement, *values):
    connection = idle.pop() if idle else connect()
    cursor = connection.cursor()
    cursor.execute(statement, values)
    rows = cursor.fetchall()
    idle.append(connection)
    return " ".join(str(value) for (value,) in rows)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.respond(lambda: query("INSERT INTO ledger VALUES (%s) RETURNING n", self.path[1:]))

    def do_GET(self):
        if self.path == "/rows":
            self.respond(lambda: query("SELECT n FROM ledger"))
        else:
            self.respond(Path("/version").read_text)

    def respond(self, get_body):
        try:
            status, body = 200, get_body()
        except psycopg2.Error as error:
            status, body = 500, str(error)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass


signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
ThreadingHTTPServer(("", 3000), Handler).serve_forever()
