"""Limits the wait for an action's find function. Unlike an action, a lookup has no effect, so it is safe to abandon."""

from collections.abc import Callable
from concurrent import futures

from ._caller import Caller
from ._handler import Handler
from ._session import log
from ._task import Lookup, Task, look_up, outcome
from ._watchdog import OVERRUN_GRACE

# Each abandoned lookup keeps a thread. The first limit stops one operation from using up its kind's.
MAX_ABANDONED_PER_OPERATION = 3
MAX_ABANDONED_PER_KIND = 200


def look_up_in_time(caller: Caller, handler: Handler, task: Task, save_late: Callable[[Lookup], object]) -> Lookup:
    """Like look_up, but fails when the task ends. save_late receives a success or a failure that arrives later."""
    abandoned = caller.session.abandoned_lookups.setdefault(handler.kind, [])
    if abandoned.count(task.id) >= MAX_ABANDONED_PER_OPERATION or len(abandoned) >= MAX_ABANDONED_PER_KIND:
        return _log_failure(task, "find wasn't called, because too many earlier lookups still hang in this process")
    future: futures.Future[Lookup] = futures.Future()

    def run() -> None:
        try:
            future.set_result(look_up(caller, handler, task))
        except Exception as error:
            future.set_exception(error)

    def finish_late(_: object) -> None:
        abandoned.remove(task.id)
        if future.exception() is None and future.result().status in ("succeeded", "failed"):
            save_late(future.result())

    caller.session.spawn(run)
    if futures.wait([future], max(task.time_left(), 0) + OVERRUN_GRACE).done:
        return future.result()
    abandoned.append(task.id)
    future.add_done_callback(finish_late)
    return _log_failure(task, "find didn't return in time")


def _log_failure(task: Task, reason: str) -> Lookup:
    log.warning("pawl: operation %s: %s; pass call.timeout to everything that find waits for", task.id, reason)
    return Lookup(outcome("error", reason))
