"""A payout run that a lead approves on one page. See docs/guides/corrections-and-payouts.md."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from decimal import Decimal
from html import escape
from typing import Annotated, Any
from urllib.parse import parse_qs

from fastapi import FastAPI, Header, HTTPException, Path, Request
from fastapi.responses import HTMLResponse, PlainTextResponse
from pawl_client import Call, NotAllowed, Pawl, Reused, Review
from pydantic import BaseModel, Field

from refunds import billing, look_up, post_once, refund_outcome

pawl = Pawl()


async def find_payout(call: Call, **_: str) -> Any:
    return await look_up(call, "/payouts")


@pawl.action("payout.create", find=find_payout, outcome=refund_outcome)
async def payout(call: Call, run: str, account: str, amount: str) -> Any:
    response = await post_once(call, "/payouts", {"run": run, "account": account, "amount": amount})
    return response.raise_for_status().json()


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    billing.base_url = os.environ["BILLING_URL"]
    async with billing, pawl.worker():
        yield


app = FastAPI(lifespan=lifespan)

User = Annotated[str, Header(alias="X-User")]  # replace this with your sign-in
Run = Annotated[str, Path(pattern=r"^[0-9]{4}-[0-9]{2}$")]


class Item(BaseModel):
    account: str = Field(pattern=r"^[A-Z0-9-]{1,40}$")
    amount: str = Field(pattern=r"^[1-9][0-9]{0,5}\.[0-9]{2}$")


@app.put("/payouts/{run}")
async def request_run(run: Run, items: list[Item], user: User) -> list[str]:
    """Requests approval for each payout, and returns their statuses. A retry also reopens expired requests."""
    if len({item.account for item in items}) < len(items):  # they would share an ID, and so one payout
        raise HTTPException(422, "a run can have only one payout for each account")
    statuses: list[str] = []
    for item in items:
        details = {"run": run, "account": item.account, "amount": item.amount}
        try:
            result = await payout.ask_async(f"payout-{run}-{item.account}", details, user=user)
        except Reused:
            raise HTTPException(409, f"{item.account} has another payout; no later item was requested") from None
        statuses.append(result.status)
    return statuses


async def read_run(run: str, user: str) -> list[Review]:
    reviews, cursor = [], None
    while True:
        page = await pawl.inbox_async(user=user, kind="payout.create", cursor=cursor, limit=100)
        reviews += [review for review in page.reviews if review.details["run"] == run]
        if not (cursor := page.next):
            return reviews


@app.get("/payouts/{run}", response_class=HTMLResponse)
async def show_run(run: Run, user: User) -> str:
    reviews = await read_run(run, user)
    total = sum(Decimal(review.details["amount"]) for review in reviews)
    warned = sum(bool(review.warnings) for review in reviews)
    rows = "".join(
        f'<pre>{escape(review.text)}</pre><input type="hidden" name="seen" value="{escape(review.seen or "")}">'
        for review in reviews
    )
    summary = f"{len(reviews)} payouts, {total:.2f} USD in total, {warned} with warnings"
    head = "<!doctype html><title>Payouts</title><style>pre { white-space: pre-wrap; overflow-wrap: anywhere }</style>"
    return f'{head}<form method="post">{rows}<p>{summary}<p><button>Approve all</button>'


@app.post("/payouts/{run}", response_class=PlainTextResponse)
async def approve_run(request: Request, user: User) -> str:
    approved, problems = 0, []
    for seen in parse_qs((await request.body()).decode()).get("seen", []):
        try:
            await pawl.approve_async(seen, user=user)
            approved += 1
        except NotAllowed as error:  # for example, the request has changed since the page was shown
            problems.append(str(error))
    return "\n".join([f"{approved} approved, {len(problems)} not approved", *problems])
