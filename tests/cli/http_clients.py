"""The usual HTTP clients. Each function sends one request, and returns an Answer."""

import collections
import http.client
import subprocess
import urllib.error
import urllib.parse
import urllib.request

PATIENCE = 20

Answer = collections.namedtuple("Answer", "status type body")


def run_client(words, stack):
    process = stack.enter_context(subprocess.Popen(words, stdout=subprocess.PIPE))
    stack.callback(process.kill)
    return process.stdout


def by_program(*program):
    def ask(stack, *request):
        body = run_client([*program, *request], stack)
        status, kind = body.readline().decode().split(maxsplit=1)
        return Answer(int(status), kind, body)
    return ask


def by_curl(stack, method, url, authorization, sent):
    words = ["curl", "-sSN", "--noproxy", "*", "-D", "-", "-X", method, url,
             "-H", "Authorization: " + authorization, *(["-d", sent] if sent else [])]
    body = run_client(words, stack)
    status = int(body.readline().split()[1])
    return Answer(status, http.client.parse_headers(body)["Content-Type"], body)


def by_http_client(stack, method, url, authorization, sent):
    parts = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc, timeout=PATIENCE)
    stack.callback(connection.close)
    connection.request(method, url.split(parts.netloc)[1], sent.encode() or None,
                       {"Authorization": authorization})
    answer = stack.enter_context(connection.getresponse())
    return Answer(answer.status, answer.headers["Content-Type"], answer)


def by_urllib(stack, method, url, authorization, sent):
    request = urllib.request.Request(url, sent.encode() or None, {"Authorization": authorization},
                                     method=method)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        answer = opener.open(request, timeout=PATIENCE)
    except urllib.error.HTTPError as refusal:
        answer = refusal
    stack.callback(answer.close)
    return Answer(answer.status, answer.headers["Content-Type"], answer)
