"""Ends the client's threads in a forked child, where they survive if gevent has turned them into greenlets."""

import contextlib
import os
import sys
import weakref
from typing import Any

_green_threads: weakref.WeakSet[Any] = weakref.WeakSet()


def track_current_thread() -> None:
    """Makes a forked child end the current thread, if that is a greenlet."""
    greenlet = sys.modules.get("greenlet")
    if greenlet and greenlet.getcurrent().parent is not None:
        _green_threads.add(greenlet.getcurrent())


def exit_if_forked(pid: int) -> None:
    """Ends the current thread unless it is in the process pid."""
    if os.getpid() != pid:
        raise SystemExit  # a thread ends silently with it


def _end_inherited_threads() -> None:
    """Raises SystemExit in each inherited thread, when the child first enters the event loop.

    Any later, and the loop could resume an action first. Any earlier, and the actions' cleanup code would also run in
    a child that only starts another program.
    """
    if not _green_threads:
        return
    greenlet = sys.modules["greenlet"]
    inherited = [thread for thread in _green_threads if thread is not greenlet.getcurrent()]
    _green_threads.clear()

    def on_switch(event: str, greenlets: object) -> None:
        greenlet.settrace(previous_tracer)
        for thread in inherited:
            if not thread.dead:
                with contextlib.suppress(greenlet.error):  # it belonged to a native thread, which no child inherits
                    thread.throw(SystemExit)

    previous_tracer = greenlet.settrace(on_switch)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_end_inherited_threads)
