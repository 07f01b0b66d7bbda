"""Keeps a forked child from continuing its parent's work. gevent's threads are greenlets, which survive a fork."""

import contextlib
import os
import sys
import weakref
from collections.abc import Iterator
from typing import Any

_threads: weakref.WeakSet[Any] = weakref.WeakSet()  # the greenlets of the clients' own threads
_in_function: weakref.WeakSet[Any] = weakref.WeakSet()  # the greenlets that are running an application's function

_EXIT_MESSAGE = (
    b"pawl: this process exits, because it was forked under gevent while an action was running, and would repeat it; "
    b"start the worker after the fork\n"
)


def uses_gevent() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_module_patched("threading"))


def is_uwsgi_master() -> bool:
    """Reports whether uWSGI has yet to fork this process. It also forks without its option "master"."""
    uwsgi = sys.modules.get("uwsgi")
    return uwsgi is not None and hasattr(uwsgi, "worker_id") and uwsgi.worker_id() == 0 and uwsgi.mule_id() == 0


def track_current_thread() -> None:
    """Makes a forked child end the current thread."""
    if uses_gevent():
        _threads.add(sys.modules["greenlet"].getcurrent())


@contextlib.contextmanager
def track_function() -> Iterator[None]:
    """Marks the time during which the current thread runs an application's function."""
    if not uses_gevent():
        yield
        return
    current = sys.modules["greenlet"].getcurrent()
    _in_function.add(current)
    try:
        yield
    finally:
        _in_function.discard(current)


def _end_inherited_work() -> None:
    """Ends the inherited threads when the child first enters the event loop.

    Any later, and the loop could resume one first. Any earlier, and it would affect a child that only starts another
    program.

    If a function was running, the whole child exits. An exception would run the function's cleanup on its parent's
    connections, such as a rollback, and wouldn't stop the threads that the function has started.
    """
    if not _threads:
        return
    greenlet = sys.modules["greenlet"]
    current = greenlet.getcurrent()
    inherited = [thread for thread in _threads if thread is not current]
    was_in_function = any(thread is not current for thread in _in_function)
    _threads.clear()

    def on_switch(event: str, greenlets: object) -> None:
        greenlet.settrace(previous_tracer)
        if was_in_function:
            with contextlib.suppress(OSError):
                os.write(2, _EXIT_MESSAGE)  # a log handler could enter the event loop
            os._exit(1)
        for thread in inherited:
            if not thread.dead:
                with contextlib.suppress(greenlet.error):  # it belonged to a native thread, which no child inherits
                    thread.throw(SystemExit)  # a thread ends silently with it

    previous_tracer = greenlet.settrace(on_switch)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_end_inherited_work)
