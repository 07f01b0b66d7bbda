"""Measures time, and spaces repetitions."""

import time


class Stopwatch:
    """Measures seconds, including those in which the machine was suspended."""

    def __init__(self) -> None:
        self._monotonic = time.monotonic()
        self._wall = time.time()

    def elapsed(self) -> float:
        # The monotonic clock stops while the machine is suspended, and the wall clock can step back.
        return max(time.monotonic() - self._monotonic, time.time() - self._wall)


class Backoff:
    """Returns pauses that double up to a limit."""

    def __init__(self, first: float = 0.1, longest: float = 2) -> None:
        self._next = first
        self._longest = longest

    def next(self) -> float:
        pause = self._next
        self._next = min(pause * 2, self._longest)
        return pause
