"""Which concurrent work belongs to a step, while its function runs and after that has ended."""

import asyncio
import multiprocessing
import multiprocessing.pool
import secrets
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any

import pytest
from conftest import PATIENCE

import starling
from starling.steps import step_ids, step_pools

pytestmark = pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")


@pytest.mark.parametrize("in_thread", [False, True])
@pytest.mark.parametrize("ending", ["failure", "run_limit", "success"])
async def test_only_work_that_a_failed_try_leaves_behind_shares_the_ids_of_the_retry(
    dev: object, ending: str, in_thread: bool
) -> None:
    key, go = secrets.token_hex(8), asyncio.Event()
    loop, left = asyncio.get_running_loop(), list[asyncio.Task[None]]()
    async with starling.connect(timeout=PATIENCE) as mesh:

        async def book() -> None:
            await go.wait()
            await mesh.add(key)

        def book_in_thread() -> None:
            asyncio.run_coroutine_threadsafe(book(), loop).result()

        async def enter() -> None:
            is_first = not left
            work = asyncio.to_thread(book_in_thread) if in_thread else book()
            left.append(loop.create_task(work))
            if is_first and ending == "run_limit":
                await asyncio.Future()
            if is_first and ending == "failure":
                raise ConnectionError
            if ending == "success":
                await mesh.add(key)
            else:
                go.set()
                await asyncio.shield(left[-1])

        @mesh.skill(key)
        async def handler(task: starling.Task[None]) -> None:
            limit = 0.1 if ending == "run_limit" else None
            await task.step("enter", enter, attempts=50, backoff=0, run_limit=limit)

        await mesh.offer(key)
        go.set()
        await asyncio.gather(*left)
        assert (await mesh.get(key)).value == (2 if ending == "success" else 1)


def test_the_work_of_a_failed_try_leaves_the_step_when_its_ids_have_expired(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with suppress(ConnectionError), step_ids.inside("step"):
        look = step_pools.bound(step_ids.current)
        raise ConnectionError
    assert look() == "step"
    later = step_ids.since_boot() + step_ids.LEFTOVER_SECONDS + 1
    monkeypatch.setattr(step_ids, "since_boot", lambda: later)
    assert look() == ""


def look(*_: object) -> str:
    return step_ids.current()


def look_in_thread() -> str:
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(look).result()


def report(pipe: Any) -> None:
    pipe.send(look_in_thread())


def test_callbacks_and_lazy_arguments_belong_to_the_step_that_passes_them() -> None:
    step_pools.install()
    seen, future = list[str](), Future[None]()

    def note(*_: object) -> None:
        seen.append(look())

    def items() -> Iterator[None]:
        yield note()

    with multiprocessing.pool.ThreadPool(1) as pool, step_ids.inside("step"):
        pool.apply_async(str, callback=note).wait()
        pool.apply_async(int, ["x"], {}, None, note).wait()
        pool.map_async(str, [1], None, note).wait()
        pool.starmap_async(int, ["x"], error_callback=note).wait()
        assert [*pool.imap(look, items()), *pool.imap_unordered(look, items())] == ["step"] * 2
        future.add_done_callback(note)
        with step_ids.inside(""):
            future.set_result(None)
    assert seen == ["step"] * 7


@pytest.mark.parametrize(
    "make",
    [
        ThreadPoolExecutor,
        multiprocessing.pool.ThreadPool,
        partial(ProcessPoolExecutor, mp_context=multiprocessing.get_context("fork")),
        multiprocessing.get_context("fork").Pool,
    ],
)
def test_an_initializer_belongs_to_the_step_that_makes_the_pool(make: Callable[..., Any]) -> None:
    step_pools.install()
    ours, theirs = multiprocessing.Pipe()
    with step_ids.inside("step"), make(1, initializer=report, initargs=[theirs]) as pool:
        with step_ids.inside(""):
            job = pool.submit(look).result() if hasattr(pool, "submit") else pool.apply(look)
        assert (ours.recv(), job) == ("step", "")


def test_a_submit_that_was_bound_before_the_first_step_passes_the_step_on() -> None:
    with ThreadPoolExecutor(1) as pool:
        early = pool.submit
        step_pools.install()
        with step_ids.inside("step"):
            assert early(look).result() == "step"
            with step_ids.inside(""):
                assert early(look).result() == ""


def report_twice(pipe: Any) -> None:
    report(pipe)
    pipe.recv()
    report(pipe)


@pytest.mark.parametrize(("method", "fails"), [("spawn", False), ("fork", False), ("fork", True)])
def test_a_process_belongs_to_its_step_until_that_succeeds(method: str, fails: bool) -> None:
    step_pools.install()
    ours, theirs = multiprocessing.Pipe()
    context: Any = multiprocessing.get_context(method)
    child = context.Process(target=report_twice, args=[theirs], daemon=True)
    with suppress(ConnectionError), step_ids.inside("step"):
        child.start()
        theirs.close()
        during = ours.recv()
        if fails:
            raise ConnectionError
    ours.send(None)
    assert (during, ours.recv()) == ("step", "step" if fails else "")
    child.join()


def start_reporter(pipe: Any) -> None:
    threading.Thread(target=report_twice, args=[pipe]).start()


def test_a_thread_that_outlives_its_job_in_another_process_leaves_the_step() -> None:
    step_pools.install()
    ours, theirs = multiprocessing.Pipe()
    with multiprocessing.get_context("fork").Pool(1) as pool:
        with step_ids.inside("step"):
            pool.apply(start_reporter, [theirs])
        ours.recv()
        ours.send(None)
        assert ours.recv() == ""
