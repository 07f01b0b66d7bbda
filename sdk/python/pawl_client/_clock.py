"""A stopwatch for deadlines, and backoff for retries."""

import time


class Stopwatch:
    """Measures elapsed seconds, including time during which the machine was suspended."""

    def __init__(self) -> None:
        self._monotonic = time.monotonic()
        self._wall = time.time()

    def elapsed(self) -> float:
        # The monotonic clock stops while the machine is suspended, and the wall clock can step back.
        return max(time.monotonic() - self._monotonic, time.time() - self._wall)


class Backoff:
    """Exponential backoff: each delay, in seconds, is twice the previous one, up to a maximum."""

    def __init__(self, first: float = 0.1, maximum: float = 2) -> None:
        self._next = first
        self._maximum = maximum

    def next(self) -> float:
        delay = self._next
        self._next = min(delay * 2, self._maximum)
        return delay
