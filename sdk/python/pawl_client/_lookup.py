"""Limits the wait for an action's find function. Unlike an action, a lookup has no effect, so it is safe to abandon."""

from collections.abc import Callable
from concurrent import futures

from ._caller import Caller
from ._handler import Handler
from ._session import log
from ._task import Lookup, Task, look_up, outcome
from ._watchdog import OVERRUN_GRACE


def look_up_in_time(
    caller: Caller, handler: Handler, task: Task, save_late: Callable[[Lookup], object], extra_wait: float = 0
) -> Lookup:
    """Like look_up, but fails extra_wait seconds after the task ends. save_late receives a later answer."""
    future: futures.Future[Lookup] = futures.Future()

    def run() -> None:
        try:
            future.set_result(look_up(caller, handler, task))
        except Exception as error:
            future.set_exception(error)

    def finish_late(_: object) -> None:
        if future.exception() is None and future.result().status in ("succeeded", "failed", "unknown"):
            save_late(future.result())

    caller.session.spawn(run)
    if futures.wait([future], max(task.time_left(), 0) + OVERRUN_GRACE + extra_wait).done:
        return future.result()
    future.add_done_callback(finish_late)
    reason = "find didn't return in time"
    advice = "each attempt can leak a thread, unless you give call.timeout to the HTTP client and to any other wait"
    log.warning("pawl: operation %s: %s; %s", task.id, reason, advice)
    return Lookup(outcome("error", reason))
