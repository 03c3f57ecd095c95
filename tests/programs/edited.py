"""The calls after an edit of calls.py: the same effects, from another source text."""

from calls import Calls, moved


def in_calls(function):
    function.__module__ = "calls"
    return function


class EditedCalls(Calls):
    def addition(self, amount, captured):
        return in_calls(lambda total: amount + (total or 0))

    def transfer(self, name, amount, captured):
        return in_calls(lambda x, y: moved(x, y, name, amount))
