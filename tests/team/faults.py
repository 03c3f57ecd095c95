#!/usr/bin/env python3
"""Checks examples/team while its cheap model is down, and a worker and a node are killed.

Each model has a server that counts tokens, and signs each answer with the question. Every answer
must come from the agent that is credited with it. The budget must equal the tokens that the servers
counted, apart from the requests that a kill interrupted.

It needs the packages of scripts/python. STARLING_PROGRAM names the program, else it is the release
build.
"""

import argparse
import threading
import time
from contextlib import closing

from harness import Team, until

# isort: split
import scripted  # harness has set the path

KINDS = ["What", "Why", "What", "Will", "What", "Should"]


class Model(scripted.Server):
    """While `is_answering` is clear, it holds its responses, so that a kill interrupts them."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.is_down, self.is_answering = False, threading.Event()
        self.counted, self.interrupted, self.refused = [], [], []
        self.is_answering.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        """The client of an interrupted request is gone."""


class Handler(scripted.Handler):
    def respond(self, request):
        model, question = self.server, request["messages"][-1]["content"].split("\n\n")[-1]
        if model.is_down:
            model.refused.append(question)
            return 503, {"error": {"message": "the model is down"}}
        response = scripted.completion_of(request)
        message, tokens = response["choices"][0]["message"], response["usage"]["total_tokens"]
        message["content"] = message["content"].replace("model.", f"model to: {question}")
        model.counted.append(tokens)
        if not model.is_answering.is_set():
            model.interrupted.append(tokens)
            model.is_answering.wait()
        return 200, response


class Story:
    def __init__(self, team, cheap, dear):
        self.team, self.cheap, self.dear = team, cheap, dear
        self.questions = {}  # by the id of their task

    def ask(self, count):
        """Returns the new tasks. The first question of each call is an easy one."""
        tasks = []
        for number in range(count):
            question = f"{KINDS[number % len(KINDS)]} about topic {len(self.questions)}?"
            task = self.team.client.offer("research", question, wait=False).id
            self.questions[task] = question
            tasks.append(task)
        return tasks

    def calm(self, count):
        results = self.team.results(self.ask(count))
        assert [each["by"] for each in results[:2]] == ["cheap", "dear"], results

    def outage(self, count, seconds):
        """Answers come from the dear model meanwhile, and votes wait for the cheap one."""
        self.cheap.is_down, end = True, time.monotonic() + seconds
        tasks = self.ask(count)
        assert self.team.results(tasks[:1])[0]["by"] == "dear"
        until("a refused vote", lambda: any("Proposed" in each for each in self.cheap.refused))
        time.sleep(max(0, end - time.monotonic()))
        self.cheap.is_down = False
        self.team.results(tasks)

    def absence(self):
        """A hard question waits for the dear agent, and the cheap model answers it once."""
        self.team.kill("team:dear")
        self.team.await_workers(2)
        before, tasks = len(self.cheap.counted), self.ask(2)
        until("a declined question", lambda: any(
            each.why == "all_declined" for each in self.team.client.tasks(skill="answer")))
        self.team.start("team:dear")
        assert [each["by"] for each in self.team.results(tasks)] == ["cheap", "dear"]
        assert len(self.cheap.counted) == before + 2

    def kill_during_request(self, count, kill):
        """The cheap agent is the victim. Its first task must go on without it."""
        self.cheap.is_answering.clear()
        before, tasks = len(self.cheap.interrupted), self.ask(count)
        until("a request", lambda: len(self.cheap.interrupted) > before)
        kill()
        assert self.team.results(tasks[:1])[0]["by"] == "dear"
        self.cheap.is_answering.set()
        return tasks

    def check_credits(self):
        client, moved = self.team.client, 0
        results = self.team.results(list(self.questions))
        for (task, question), result in zip(self.questions.items(), results, strict=True):
            assert result["text"] == f"A made-up answer of the {result['by']} model to: {question}"
            (subtask,) = [each for each in client.task_cost(task).tree if each.id != task]
            assert subtask.worker == result["by"], (subtask, result)
            moved += client.task(subtask.id).fresh_starts > 0
            expected = {"Will": "vote", "Should": "human:eva"}.get(question.split()[0])
            assert result.get("approved_by") == expected, (question, result)
            assert client.get(f"findings/{task}").value == f"{question}\n{result['text']}"
        by_cheap = sum(each["by"] == "cheap" for each in results)
        print(f"{len(results)} answers are credited rightly: {by_cheap} to the cheap agent; "
              f"{moved} tasks moved between the agents")

    def check_budget(self):
        counted = sum(self.cheap.counted + self.dear.counted)
        interrupted = sum(self.cheap.interrupted)
        charged = self.team.await_charges(counted - interrupted, counted)
        print(f"the servers counted {counted} tokens, of which kills interrupted {interrupted}, "
              f"and refused {len(self.cheap.refused)} requests; {charged} tokens are charged")


def run(questions, outage):
    cheap, dear, part = Model(), Model(), questions // 5
    models = {"CHEAP_MODEL": "cheap", "DEAR_MODEL": "dear"}
    with closing(Team(CHEAP_URL=cheap.url, DEAR_URL=dear.url, **models)) as team:
        story = Story(team, cheap, dear)
        team.start("team:lead", "team:cheap", "team:dear")
        team.await_workers(3)
        story.calm(max(part, 2))
        story.outage(max(questions - 2 * part - len(story.questions), len(KINDS)), outage)
        story.absence()
        story.check_budget()  # so far it is exact
        tasks = story.kill_during_request(part, lambda: team.kill("team:cheap"))
        team.start("team:cheap")
        team.await_workers(3)
        team.results(tasks)
        story.kill_during_request(part, lambda: team.mesh.kill(2))
        team.mesh.heal()
        story.check_credits()
        story.check_budget()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--questions", type=int, default=50, help="at least 10")
    parser.add_argument("--outage", type=float, default=60, help="in seconds")
    options = parser.parse_args()
    run(options.questions, options.outage)
