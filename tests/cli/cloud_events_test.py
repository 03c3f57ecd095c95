#!/usr/bin/env python3
"""The CloudEvents 1.0 JSON format and HTTP binding at POST /v1/events."""

import base64
import itertools
import subprocess
import time
import unittest

from home import PROGRAM
from http_node import HttpNodeTest

STRUCTURED = {"Content-Type": "application/cloudevents+json"}
BATCHED = {"Content-Type": "application/cloudevents-batch+json"}
TYPES = (f"t{number}" for number in itertools.count())


def event_of(kind, **more):
    return {"specversion": "1.0", "type": kind, "source": "/door", "id": "1", **more}


class EventTest(HttpNodeTest):
    def post(self, body, headers):
        return self.ask("POST", "/v1/events", body, headers)

    def binary(self, kind, body, headers):
        attributes = {"CE-" + name.title(): value for name, value in event_of(kind).items()}
        return self.post(body, {**attributes, **headers})

    def listed(self, kind):
        path = f"/v1/events/list?from=start&type={kind}"
        return self.ask("GET", path).document["items"]

    def stored(self, kind, answer):
        self.assertEqual(answer.status, 200, answer.document)
        (event,) = self.listed(kind)
        return event

    def from_binary(self, body, headers):
        kind = next(TYPES)
        return self.stored(kind, self.binary(kind, body, headers))

    def from_structured(self, headers=None, **more):
        kind = next(TYPES)
        return self.stored(kind, self.post(event_of(kind, **more), headers or STRUCTURED))


class IdentityTest(EventTest):
    def test_source_and_id_identify_an_event(self):
        for source in ("/a", "/b", "/a"):
            self.assertEqual(self.post(event_of("id", source=source), STRUCTURED).status, 200)
        self.assertEqual(self.binary("id", None, {"CE-Source": "/b"}).status, 200)
        native = {"type": "id", "id": "1", "attributes": {"source": "/b"}}
        self.assertEqual(self.post(native, {}).document["id"], "1")
        self.assertEqual(self.post({"type": "id", "id": "1"}, {}).status, 200)
        self.assertEqual([event["source"][:3] for event in self.listed("id")], ["/a", "/b", "/no"])
        other = self.post(event_of("id", source="/a", data=2), STRUCTURED)
        self.assert_refused(other, 412, "id_differs", '/a already published another \'id\' event')

    def test_a_program_gets_bytes_and_its_outputs_have_distinct_ids(self):
        runner = subprocess.Popen(
            [PROGRAM, "run", "--on", "raw", "--group", "g", "--out", "done", "--", "cat"],
            env=self.home.env, stdout=subprocess.DEVNULL)
        self.addCleanup(runner.wait)
        self.addCleanup(runner.terminate)
        deadline = time.monotonic() + 30
        while not any(each["members"] for each in self.ask("GET", "/v1/groups").document["items"]):
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.05)
        for source in ("/a", "/b"):
            self.post(event_of("raw", source=source, data_base64="AP8="), STRUCTURED)
        while len(outputs := self.listed("done")) < 2:
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.05)
        self.assertEqual([each["data"]["data_base64"] for each in outputs], ["AP8="] * 2)
        self.assertNotEqual(outputs[0]["id"], outputs[1]["id"])
        self.assertIn("AP8=", self.home.told("event", "tail", "raw", "--from", "start", "--once"))


class StructuredTest(EventTest):
    def test_a_null_attribute_is_not_set(self):
        event = self.from_structured(subject=None, time=None, ext=None, data_base64=None, data=1)
        self.assertEqual({"subject", "ext", "data_base64"} & set(event), set())
        self.assertEqual((event["data"], event["time"][-1]), (1, "Z"))

    def test_null_data_differs_from_no_data(self):
        self.assertIsNone(self.from_structured(data=None)["data"])
        self.assertNotIn("data", self.from_structured())
        self.assertNotIn("data", self.from_structured(data=None, data_base64="AP8="))

    def test_the_media_type_may_have_any_case_and_parameters(self):
        headers = {"content-type": "Application/CloudEvents+JSON ; charset=UTF-8", "ce-id": "2"}
        self.assertEqual(self.from_structured(headers)["id"], "1")

    def test_a_malformed_event_is_refused_with_the_cause(self):
        for more, named in (({"data": 1, "data_base64": "AP8="}, "both"),
                            ({"data_base64": 5}, "data_base64"), ({"data_base64": "?"}, "base64"),
                            ({"id": 5}, "id"), ({"type": None}, "type"),
                            ({"specversion": 1.0}, "specversion")):
            answer = self.post({**event_of("bad"), **more}, STRUCTURED)
            self.assert_refused(answer, 400, "event_malformed", named)
        avro = self.post(b"\0", {"Content-Type": "application/cloudevents+avro"})
        self.assert_refused(avro, 415, "media_type_unsupported", "avro")
        self.assertEqual(self.listed("bad"), [])

    def test_an_extension_named_like_one_of_the_node_is_kept(self):
        event = self.from_structured(place="Berlin", late="no", brokencontract="yes", agent="ann")
        kept = [event[name] for name in ("origplace", "origlate", "origbrokencontract", "agent")]
        self.assertEqual(kept, ["Berlin", "no", "yes", "ann"])
        self.assertEqual({"late", "brokencontract"} & set(event), set())
        self.assertTrue(event["place"].isdigit())

    def test_attributes_that_would_be_dropped_are_refused(self):
        for more in ({"attributes": ["a"]}, {"data": 1, "attributes": {"data": 2}}):
            self.assert_refused(self.post({"type": "bad", **more}, {}), 400, "event_malformed")


class BinaryTest(EventTest):
    def test_header_values_are_unquoted_and_then_percent_decoded_once(self):
        for sent, meant in (("Euro%20%e2%82%AC", "Euro €"), ('"a \\"b\\" %25"', 'a "b" %'),
                            ("%2541", "%41"), ("%22a%22", '"a"'), ("100 %", "100 %"),
                            ('"a" or "b"', '"a" or "b"')):
            self.assertEqual(self.from_binary(None, {"ce-subject": sent})["subject"], meant)

    def test_malformed_headers_are_refused_by_name(self):
        for headers in ({"ce-subject": "%C0%A0"}, {"ce-data_base64": "AP8="},
                        {"ce-datacontenttype": "text/xml", "Content-Type": "text/plain"}):
            answer = self.binary("bad", b"1", headers)
            self.assert_refused(answer, 400, "event_malformed", next(iter(headers)))
        unversioned = self.post({"type": "bad"}, {"ce-id": "1"})
        self.assert_refused(unversioned, 400, "event_malformed", "specversion")
        zipped = self.binary("bad", b"1", {"Content-Encoding": "gzip"})
        self.assert_refused(zipped, 415, "media_type_unsupported", "gzip")

    def test_the_media_type_decides_the_type_of_the_data(self):
        for kind, body, data in (
                ("Application/JSON; charset=utf-8", b'{"a": 1}', {"a": 1}),
                ("application/ld+json", b"[1]", [1]),
                ("application/json", b"null", None),
                ("application/json; charset=iso-8859-1", b'"\xe9"', "é"),
                ("application/x-ndjson", b"1\n2\n", "1\n2\n"),
                ('text/plain; note="json;charset=utf-16"', b"12", "12"),
                ("image/svg+xml", b"<a/>", "<a/>"),
                ("application/x-www-form-urlencoded", b"a=1", "a=1"),
                ('text/plain; Charset="ISO-8859-1"', b"\xc3\xa9", "Ã©"),
                ("text/plain; charset=utf-16le", b"a\0", "a"),
                ("text/plain; charset=windows-1252", b"\x80\xe9", "€é"),
                ("text/plain; charset=windows-1258", b"la", "la"),
                ("application/json; charset=utf-16", "[12]".encode("utf-16"), [12]),
                ("text/plain; charset=utf-16le", b"a", b"a"),
                ("text/plain; charset=unheard-of", b"a", b"a"),
                ("text/plain", b"\xff", b"\xff"),
                ("application/octet-stream", b"abc", b"abc"),
                ("application/protobuf", b"\x08\x01", b"\x08\x01")):
            event = self.from_binary(body, {"Content-Type": kind})
            got = event["data"] if "data" in event else base64.b64decode(event["data_base64"])
            self.assertEqual((got, event["datacontenttype"]), (data, kind))


class BatchTest(EventTest):
    def test_a_batch_is_published_in_order_and_may_be_resent(self):
        batch = [event_of("many", id=str(number), data=number) for number in range(256)]
        for _ in range(2):
            items = self.post(batch, BATCHED).document["items"]
            self.assertEqual([item["id"] for item in items], [event["id"] for event in batch])
        self.assertEqual([event["data"] for event in self.listed("many")], list(range(256)))
        self.assertEqual(self.post([], BATCHED).document, {"items": []})
        self.assert_refused(self.post(batch + batch, BATCHED), 400, "too_many_operations")

    def test_a_malformed_batch_publishes_nothing(self):
        answer = self.post([event_of("none"), event_of("none", id=None)], BATCHED)
        self.assert_refused(answer, 400, "event_malformed", "event 2 of the batch")
        self.assertEqual(self.listed("none"), [])

    def test_a_partly_published_batch_says_so(self):
        batch = [event_of("part"), event_of("part", data=1), event_of("part", id="2")]
        error = self.post(batch, BATCHED).document
        self.assertEqual((error["name"], error["changed"]), ("id_differs", "yes"))
        self.assertRegex(error["message"], "^event 2 of the batch: .*2 of 3 events were published")


class MisplacedInputTest(EventTest):
    def test_an_idempotency_key_must_not_contradict_the_id(self):
        key = {"Idempotency-Key": "2"}
        for answer in (self.binary("keyed", b"1", key),
                       self.binary("keyed", b"1", {"Idempotency-Key": '""'}),
                       self.post(event_of("keyed"), STRUCTURED | key),
                       self.post([event_of("keyed", id="2")], BATCHED | key)):
            self.assert_refused(answer, 400, "header_unsupported", "Idempotency-Key")
        for same in ("2", None):
            answer = self.post(event_of("keyed", id=same), STRUCTURED | key)
            self.assertEqual(self.stored("keyed", answer)["id"], "2")

    def test_an_event_sent_as_plain_json_points_to_the_media_type(self):
        answer = self.post(event_of("plain"), {"Content-Type": "application/json"})
        self.assert_refused(answer, 400, "query_malformed", "source")
        self.assertIn("media type " + STRUCTURED["Content-Type"], answer.document["hint"])

    def test_an_agent_in_the_query_points_to_the_attribute(self):
        answer = self.ask("POST", "/v1/events?agent=ann", b"1", {"ce-type": "query"})
        self.assert_refused(answer, 400, "query_malformed", "ce-agent")
        self.assertEqual(self.from_binary(b"1", {"ce-agent": "ann"})["agent"], "ann")


if __name__ == "__main__":
    unittest.main()
