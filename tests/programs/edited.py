"""The calls after a deploy: the same effects, from other code in another file."""

from calls import Calls, moved


class EditedCalls(Calls):
    def addition(self, amount, captured):
        return lambda total: amount + (total or 0)

    def transfer(self, name, amount, captured):
        return lambda x, y: moved(x, y, name, amount)
