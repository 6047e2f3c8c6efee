"""A Flask application that lets a header replace the method of a POST, as Flask's manual suggests."""
from flask import Flask

flask = Flask(__name__)


@flask.route("/api/admin/<path:page>", methods=["GET", "POST", "DELETE"])
@flask.route("/exact", methods=["GET", "POST", "DELETE"])
@flask.get("/report")
@flask.delete("/items")
def secret(page=None):
    return "", {"X-Secret": "1"}


def app(environ, start_response):
    if environ["REQUEST_METHOD"] == "POST":
        environ["REQUEST_METHOD"] = environ.get("HTTP_X_HTTP_METHOD_OVERRIDE", "POST").upper()
    return flask(environ, start_response)
