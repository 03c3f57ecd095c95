#!/usr/bin/env python3
"""Conditional headers, idempotency keys and media types: each works or is refused by name."""

import gzip
import json
import re
import unittest

from http_node import HttpNodeTest

MERGE_PATCH = {"Content-Type": "application/merge-patch+json"}
STRICT_POLICY = json.dumps({"records": {"strict/": {"strict": True}}})


class StateTest(HttpNodeTest):
    def put(self, key, value, headers=None):
        return self.ask("PUT", "/v1/state/" + key, {"value": value}, headers)

    def get(self, key, headers=None):
        return self.ask("GET", "/v1/state/" + key, headers=headers)

    def value(self, key):
        return self.get(key).document["items"][0]["value"]


class PreconditionTest(StateTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.home.told("apply", input=STRICT_POLICY)

    def test_if_none_match_creates_a_key_once(self):
        create = {"If-None-Match": "*"}
        for key in ("once", "strict/once"):
            self.assertEqual(self.put(key, "ann", create).status, 200)
            self.assert_refused(self.put(key, "bob", create), 412, "conflict")
            self.assertEqual(self.value(key), "ann")
            self.assertEqual(self.ask("DELETE", "/v1/state/" + key).status, 200)
            self.assertEqual(self.put(key, "bob", create).status, 200)

    def test_if_match_writes_only_over_the_version_that_was_read(self):
        for key in ("cas", "strict/cas"):
            for method, body, headers in (("PUT", {"value": {"n": 3}}, {}),
                                          ("PATCH", {"value": {"n": 3}}, {}),
                                          ("PATCH", {"n": 3}, MERGE_PATCH),
                                          ("DELETE", None, {})):
                self.put(key, {"n": 1})
                stale = {**headers, "If-Match": self.get(key).headers["ETag"]}
                self.put(key, {"n": 2})
                fresh = {**headers, "if-match": self.get(key).headers["ETag"]}
                path = "/v1/state/" + key
                self.assert_refused(self.ask(method, path, body, stale), 412, "conflict")
                self.assertEqual(self.value(key), {"n": 2})
                self.assertEqual(self.ask(method, path, body, fresh).status, 200)
                self.assertEqual(self.get(key).status, 200 if body else 404)

    def test_a_refusal_of_a_long_value_counts_its_lists_too(self) -> None:
        reply = self.put("strict/long", {"a": [0] * 70_000, "b": "x" * 70_000})
        self.assertIn("the value has 140016 bytes", reply.document["message"])

    def test_a_read_honors_both_headers(self):
        self.put("read", 1)
        etag = self.get("read").headers["ETag"]
        for name, tags, status in (("If-None-Match", etag, 304), ("If-None-Match", "*", 304),
                                   ("If-None-Match", f'"a,b", W/{etag}', 304),
                                   ("If-None-Match", '"a"', 200), ("If-Match", "*", 200),
                                   ("If-Match", f'"a", {etag}', 200), ("If-Match", '"a"', 412),
                                   ("If-Match", "W/" + etag, 412)):
            answer = self.get("read", {name: tags})
            self.assertEqual((answer.status, answer.headers["ETag"]), (status, etag), (name, tags))

    def test_a_counter_has_no_etag(self):
        self.ask("POST", "/v1/state", {"steps": [{"action": "add", "key": "n", "amount": 1}]})
        self.assertIsNone(self.get("n").headers["ETag"])
        self.assertEqual(self.get("n", {"If-None-Match": '""'}).status, 200)

    def test_other_forms_of_a_precondition_are_refused_on_a_write(self):
        for headers in ({"If-Match": "*"}, {"If-Match": '""'}, {"If-Match": ""},
                        {"If-Match": '"a", "b"'}, {"If-Match": 'W/"a"'}, {"If-None-Match": '"a"'},
                        {"If-Match": '"a"', "If-None-Match": "*"}):
            self.assert_refused(self.put("never", 1, headers), 400, "header_unsupported", "If-")
        both = self.ask("PUT", "/v1/state/never", {"value": 1, "if_version": ""},
                        {"If-Match": '"a"'})
        self.assert_refused(both, 400, "header_unsupported", "if_version")
        self.assertEqual(self.get("never").status, 404)


class MediaTypeTest(StateTest):
    def test_a_merge_patch_is_the_body(self):
        self.put("weight", {"value": 1, "unit": "kg", "old": True})
        path = "/v1/state/weight?agent=ann&if=.unit"
        headers = {"Content-Type": "Application/Merge-Patch+JSON; charset=utf-8"}
        refused = self.ask("PATCH", path + "==%22g%22", {"value": 5}, headers)
        self.assert_refused(refused, 412, "condition_false")
        done = self.ask("PATCH", path + "==%22kg%22", {"value": 5, "old": None}, headers)
        self.assertEqual(done.status, 200, done.document)
        (entry,) = self.get("weight").document["items"]
        self.assertEqual((entry["value"], entry["agent"]), ({"value": 5, "unit": "kg"}, "ann"))
        self.assert_refused(self.ask("PATCH", "/v1/state/weight", b"", headers), 400,
                            "json_malformed")

    def test_json_is_accepted_under_the_default_types_of_clients(self):
        for kind in ("application/x-www-form-urlencoded", "text/plain;charset=UTF-8", "",
                     "application/octet-stream", "APPLICATION/JSON", "application/vnd.a+json",
                     "application/json; charset=ISO-8859-1"):
            self.assertEqual(self.put("typed", "é" + kind, {"Content-Type": kind}).status, 200)
            self.assertEqual(self.value("typed"), "é" + kind)

    def test_another_charset_or_encoding_is_refused(self):
        body = '{"value": "é"}'
        for sent, header, value, named in (
                (body.encode("utf-16-le"), "Content-Type", "text/json; charset=UTF-16", "utf-16"),
                (body.encode("latin1"), "Content-Type", 'text/plain; charset="latin1"', "latin1"),
                (gzip.compress(body.encode()), "Content-Encoding", "gzip", "gzip")):
            answer = self.ask("PUT", "/v1/state/coded", sent, {header: value})
            self.assert_refused(answer, 415, "media_type_unsupported", named)


class IdempotencyKeyTest(StateTest):
    def test_a_repeated_request_has_no_second_effect(self):
        key = {"Idempotency-Key": '"k-1"'}
        self.ask("POST", "/v1/limits/credit", {"amount": 1})
        for path, body, same in (
                ("/v1/limits/credit/reserve", {"amount": 1}, "id"),
                ("/v1/reservations/k-1/return", {"amount": 0.25}, "counted"),
                ("/v1/state", {"steps": [{"action": "add", "key": "n", "amount": 1}]}, "version"),
                ("/v1/events", {"type": "paid"}, "version"),
                ("/v1/mail", {"to": "bob", "agent": "ann", "data": 1}, "id"),
                ("/v1/tasks", {"skill": "pay"}, "id"),
                ("/v1/registers/r", {"value": 1}, "version")):
            first, second = (self.ask("POST", path, body, key).document for _ in range(2))
            self.assertEqual(first[same], second[same], path)
        self.assertEqual(self.value("n"), 1)

    def test_a_key_stands_for_one_write(self):
        key = {"Idempotency-Key": "k-2"}
        self.assertEqual(self.put("k", 1, key).status, 200)
        self.assert_refused(self.put("k", 2, key), 412, "id_differs")
        both = self.ask("PUT", "/v1/state/k", {"value": 2, "id": "other"}, key)
        self.assert_refused(both, 400, "header_unsupported", "Idempotency-Key")


class EveryRouteTest(HttpNodeTest):
    def operations(self):
        for path, methods in json.loads(self.home.told("openapi"))["paths"].items():
            for method, operation in methods.items():
                yield method.upper(), re.sub(r"\{\w+\}", "x", path), operation

    def test_a_header_that_openapi_does_not_list_is_refused(self):
        always = ["If-Match", "If-None-Match", "If-Unmodified-Since", "If", "Content-Range",
                  "Last-Event-ID", "X-HTTP-Method-Override", "Expect"]
        on_writes = ["If-Modified-Since", "If-Range", "Range", "Idempotency-Key"]
        for method, path, operation in self.operations():
            listed = {each["name"] for each in operation.get("parameters", [])}
            for name in set(always + (on_writes if method != "GET" else [])) - listed:
                answer = self.ask(method, path, headers={name: "*"})
                self.assert_refused(answer, 400, "header_unsupported", name)

    def test_a_media_type_that_openapi_does_not_list_is_refused(self):
        kinds = {"application/merge-patch+json", "application/json-patch+json", "application/xml",
                 "application/cloudevents+json", "multipart/form-data"}
        for method, path, operation in self.operations():
            for kind in kinds - set(operation.get("requestBody", {}).get("content", ())):
                answer = self.ask(method, path, {}, {"Content-Type": kind})
                self.assert_refused(answer, 415, "media_type_unsupported", kind)

    def test_headers_that_a_server_may_ignore_pass_on_reads(self):
        headers = {"If-None-Match": '"a"', "If-Modified-Since": "Thu, 01 Jan 2026 00:00:00 GMT",
                   "Range": "bytes=0-1", "Accept-Encoding": "gzip", "Idempotency-Key": "a",
                   "Content-Type": "application/xml", "Content-Encoding": "identity"}
        self.assertEqual(self.ask("GET", "/v1/status", headers=headers).status, 200)


if __name__ == "__main__":
    unittest.main()
