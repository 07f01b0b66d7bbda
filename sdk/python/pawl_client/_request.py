"""One call of ask, once, status, or withdraw. It runs apart from its caller, who can leave at any time."""

import secrets
from collections.abc import Callable
from urllib.parse import quote

from . import _result
from ._caller import Caller, Ending
from ._clock import Backoff, Stopwatch
from ._errors import Invalid, Problem, Unavailable
from ._handler import Handler
from ._http import Response
from ._json import JSON
from ._owner import Owner
from ._result import Result
from ._shapes import Shape, grant_or_review, is_operation, is_review, is_task
from ._task import Task

RECLAIM = "/v1/tasks/reclaim"
LONGEST_POLL = 20  # many proxies give up after 30 seconds
LATEST_ARRIVAL = 31  # of an admission whose response was lost; the server's default lease
CALL_WINDOW = 600  # the server's default


class Request:
    def __init__(
        self, caller: Caller, handler: Handler, id: str, user: str | None, tenant: str | None, wait: float = 0
    ) -> None:
        _check_name("the ID", id)
        self._who: JSON = {}
        self._headers: dict[str, str] = {}
        if user is not None:
            _check_name("the user", user)
            self._who = {"caller": {"principal": user}}
            self._headers["Pawl-Principal"] = quote(user, safe="")
        if tenant is not None:
            _check_name("the tenant", tenant)
            if user is None:
                raise Invalid("a tenant needs a user; without one, both are those of the token")
            self._who["caller"]["tenant"] = tenant
            self._headers["Pawl-Tenant"] = quote(tenant, safe="")
        if not wait >= 0:
            raise Invalid("wait must be zero or more seconds")
        self._caller = caller
        self._session = caller.session
        self._server = caller.session.server
        self._handler = handler
        self._id = id
        self._wait = wait
        self._watch = Stopwatch()
        self._responded = False
        self._exists = False  # the server has the request or its operation, so the action may run whatever fails next

    def job(self, steps: Callable[[], object]) -> Callable[[], None]:
        """Returns a job that takes steps, and passes their errors on to the caller."""

        def run() -> None:
            try:
                steps()
            except Problem as problem:
                reported = problem.keep_uncertain() if self._exists else problem
                self._end(Ending(error=reported.public()))
            except Exception as error:
                self._end(Ending(error=error))

        return run

    def ask(self, details: JSON, why: str) -> None:
        intent = {"kind": self._handler.kind, "details": details}
        question = {"id": self._id, "intent": intent, "why": why, **self._who}
        try:
            while True:
                response = self._server.send("/v1/approvals", grant_or_review(self._id), question)
                self._exists = True
                if not is_review(response.body):
                    break
                waiting = _result.of_review(response.body, self._server.address.link(response.body))
                review = self._await_answer(response.body["operation_id"])
                if review is None:
                    return self._end(Ending(waiting))
                if review["status"] == "expired":  # asking again would renew it
                    return self._end(Ending(_result.of_review(review, None)))
        except Problem as problem:
            if problem.reason != "revoked" and problem.type != "expired":
                raise
            return self._end(Ending(_result.refused(str(problem))))
        # With the intent, the server needn't read it from the grant.
        self._execute({"under": {"grant": self._id}, "intent": intent, **self._who})

    def once(self, details: JSON) -> None:
        intent = {"kind": self._handler.kind, "details": details}
        self._execute({"under": {"key": self._id}, "intent": intent, **self._who})

    def status(self) -> None:
        review = self._find(self._review_path(), is_review, None)
        if review is not None:
            result = _result.of_review(review, self._server.address.link(review))
            return self._end(Ending(self._await_outcome(result, "approvals")))
        operation = self._find("/v1/status", is_operation, {"under": {"key": self._id}, **self._who})
        if operation is None:
            return self._end(Ending(None))
        self._respond(operation)

    def withdraw(self, why: str) -> None:
        if self._find(self._review_path(), is_review, None) is None:
            raise Invalid(f"this user has no request of the kind {self._handler.kind} with this ID")
        try:
            review = self._server.send("/v1/withdrawals", is_review, {"id": self._id, "why": why, **self._who}).body
        except Problem as problem:
            if problem.reason != "used":
                raise
            self._exists = True
            return self.status()
        self._end(Ending(_result.of_review(review, None)))

    def _review_path(self) -> str:
        return "/v1/approvals/" + quote(self._id, safe="").replace(".", "%2E")  # no ID becomes another path

    def _find(self, path: str, shape: Shape, body: JSON | None) -> JSON | None:
        """Returns a request or an operation, if it exists and is of this kind."""
        try:
            found = self._server.send(path, shape, body, None if body else self._headers, read_only=True).body
        except Problem as problem:
            if problem.type != "not-found":
                raise
            return None
        return found if found["kind"] == self._handler.kind else None

    def _execute(self, request: JSON) -> None:
        if self._caller.has_left:
            return
        # An older server can't return a task again after a lost response. So an action that can't find out an outcome
        # asks for its permission separately.
        start = self._handler.find is not None or self._handler.idempotent
        try:
            response: Response | None = self._admit(request, start)
        except Problem as problem:
            self._session.end_unheard(self)
            if problem.operation:  # an earlier request started it
                return self._respond(problem.operation)
            if problem.reason == "revoked":
                return self._end(Ending(_result.refused(str(problem))))
            if problem.type == "expired":  # the next ask ends the request for good, or finds its operation
                return self._end(Ending(_result.waiting("the approval has just expired")))
            raise
        while response:
            task = Task(response.body["operation"], response.body["task"], response.watch)
            owner = Owner(self._caller, self._handler, task, start, self._respond)
            self._respond(owner.run(self))
            response = self._retake(request) if owner.gave_back else None
            start = False

    def _admit(self, request: JSON, start: bool) -> Response:
        attempt = {"Pawl-Attempt": secrets.token_urlsafe(24)}
        request = {**request, "start": start}
        try:
            return self._server.send("/v1/tasks", is_task, request, attempt, after_loss=RECLAIM)
        except Problem as problem:
            if not problem.may_have_written:
                raise
            lost = problem
        text = f"the server didn't confirm the action, and it can still run; repeat the call with the same ID: {lost}"
        self._end(Ending(error=Unavailable(text)))
        self._session.begin_unheard(self, 0)  # the attempt has been repeated for seconds already
        return self._reclaim(request, attempt, lost)

    def _reclaim(self, request: JSON, attempt: dict[str, str], lost: Problem) -> Response:
        """Looks for the task of a lost attempt, until the admission can't arrive any more. It starts nothing new."""
        pauses = Backoff(0.05, 1)
        watch = Stopwatch()
        while True:
            last = watch.elapsed() > LATEST_ARRIVAL
            try:
                return self._server.send(RECLAIM, is_task, request, attempt, once=True)
            except Problem as problem:
                if problem.is_verdict and problem.type != "not-found":
                    raise
                if not problem.temporary:  # this can last, and recovery must go on
                    self._session.end_unheard(self)
                    if last:
                        raise lost from None
            if not self._session.sleep(pauses.next()):
                raise lost

    def _retake(self, request: JSON) -> Response | None:
        """Gets a task again that this request gave back, because no worker may be there to perform it."""
        pauses = Backoff(1, 30)
        watch = Stopwatch()
        while watch.elapsed() < CALL_WINDOW and self._session.sleep(pauses.next()):
            try:
                return self._server.send("/v1/tasks", is_task, {**request, "start": False})
            except Problem as problem:
                not_due = problem.operation and _result.was_given_back(problem.operation)
                if problem.is_verdict and not not_due:
                    break
        return None

    def _respond(self, operation: JSON) -> None:
        """Tells the caller about an operation, after the wait that the caller asked for."""
        result = _result.of_operation(operation)
        if self._responded or _result.is_settled(result) or self._left() <= 0:
            return self._end(Ending(result))
        self._responded = True
        # This thread can still have an outcome to report.
        self._session.spawn(self.job(lambda: self._caller.respond(Ending(self._await_outcome(result, "operations")))))

    def _end(self, ending: Ending) -> None:
        settled = isinstance(ending.value, Result) and _result.is_settled(ending.value)
        if not self._responded or settled or ending.error:
            self._caller.respond(ending)
        self._responded = True

    def _left(self) -> float:
        """Returns how many more seconds the caller waits."""
        return 0 if self._caller.has_left else self._wait - self._watch.elapsed()

    def _await_answer(self, operation_id: str) -> JSON | None:
        """Returns a request when it no longer waits for people, or None when the caller's wait is over."""
        return self._poll(f"/v1/approvals/{operation_id}", is_review, lambda review: review["status"] != "waiting")

    def _await_outcome(self, result: Result, collection: str) -> Result:
        def is_settled(body: JSON) -> bool:
            nonlocal result
            if collection == "approvals":
                result = _result.of_review(body, self._server.address.link(body))
            else:
                result = _result.of_operation(body)
            return _result.is_settled(result)

        if not _result.is_settled(result):
            shape = is_review if collection == "approvals" else is_operation
            self._poll(f"/v1/{collection}/{result.operation_id}", shape, is_settled)
        return result

    def _poll(self, path: str, shape: Shape, is_over: Callable[[JSON], bool]) -> JSON | None:
        self._exists = True
        pauses = Backoff(0.05, 1)
        holds = True
        while self._left() > 0 and self._session.sleep(min(pauses.next(), self._left())):
            wait = min(self._left(), LONGEST_POLL)
            query = f"?wait={int(wait * 1000)}ms" if holds and wait > 0.001 else ""
            try:
                body = self._server.send(path + query, shape, None, self._headers, once=True, wait=max(wait, 0)).body
            except Problem as problem:
                if problem.type == "refused" or problem.is_verdict and not query:  # a rejected token stays rejected
                    raise
                # An outage doesn't end the wait. An older server refuses the parameter.
                holds = holds and not problem.is_verdict
                self._session.sleep(min(problem.retry_after, self._left()))
                continue
            if is_over(body):
                return body
        return None


def _check_name(what: str, name: object) -> None:
    try:
        valid = isinstance(name, str) and 0 < len(name.encode()) <= 255
    except UnicodeError:
        valid = False
    if not valid:
        raise Invalid(f"{what} must be a string with 1 to 255 bytes of UTF-8")
