#!/usr/bin/env python3
"""Event streams resume after the header Last-Event-ID."""

import json
import socket
import unittest

from http_node import HttpNodeTest


class ResumeTest(HttpNodeTest):
    def until_caught_up(self, path, last=None):
        """The id and the data of each event."""
        header = f"Last-Event-ID: {last}\r\n" if last else ""
        events = []
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(30)
            connection.connect(self.socket)
            connection.sendall(f"GET {path} HTTP/1.1\r\nHost: node\r\n{header}\r\n".encode())
            with connection.makefile(encoding="utf-8") as lines:
                for line in lines:
                    name, _, value = line.strip().partition(": ")
                    if (name, value) == ("event", "caught_up"):
                        return events
                    if name == "data":
                        data = json.loads(value)["data"]
                    if name == "id":
                        events.append((value, data))
        raise AssertionError("the stream ended")

    def test_a_stream_resumes_after_the_last_event_whatever_its_url_says(self):
        for number in range(3):
            self.ask("POST", "/v1/events", {"type": "tick", "data": number, "subject": f"{number}"})
        path = "/v1/events/stream?type=tick"
        events = self.until_caught_up(path + "&from=start")
        self.assertEqual([data for _, data in events], [0, 1, 2])
        for query in ("", "&from=start", "&after=0"):
            self.assertEqual(self.until_caught_up(path + query, events[0][0]), events[1:])
        self.assertEqual(self.until_caught_up(path + "&from=start&subject=1"), events[1:2])

    def test_an_id_that_is_not_an_offset_is_refused(self):
        answer = self.ask("GET", "/v1/events/stream", headers={"Last-Event-ID": "abc"})
        self.assert_refused(answer, 400, "header_unsupported", "abc")

    def test_a_damaged_offset_does_not_start_from_the_beginning(self):
        for offset in ("undefined", "-1", "3x"):
            answer = self.ask("GET", f"/v1/events/list?after={offset}")
            self.assert_refused(answer, 400, "invalid", offset)

    def test_one_stream_has_the_receipts_of_a_sender_from_all_recipients(self):
        for sender, to, reply in (("sue", "a", None), ("tom", "a", None), ("sue", "b", "yes")):
            sent = self.ask("POST", "/v1/mail", {"agent": sender, "to": to, "data": 1}).document
            self.ask("POST", f"/v1/mail/{sent['id']}/read", {"agent": to, "reply": reply})
        events = self.until_caught_up("/v1/mail/receipts?sender=sue", "0")
        self.assertEqual([data for _, data in events], ["read", "answered"])


if __name__ == "__main__":
    unittest.main()
