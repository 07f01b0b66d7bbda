"""A tool for the OpenAI Agents SDK that waits for human approval and runs at most once.

1. Give the agent the tool and hooks=DistinctCallIDs().
2. Pass a Turn as the run's context, with a new ID for each run. Pass the same Turn when you resume.
3. If a run has interruptions, save its state and the Turn. Call pending immediately to request approval, and then poll
   it. When it returns an empty list, pass the state to Runner.run.

pending runs an approved credit before the SDK calls the tool, so a tool guardrail can't stop it. Put such checks in the
action instead.
"""

import asyncio
from typing import TypedDict

from agents import Agent, AgentHooks, ModelResponse, RunContextWrapper, RunState, function_tool
from agents.tool_context import ToolContext
from pawl_client import Result, Unavailable
from pydantic import BaseModel, ValidationError

import credit


class Turn(TypedDict):
    """The context of one run. Save it along with the run's state."""

    user: str  # from your sign-in
    thread: str
    id: str  # of the user's message
    call_ids: list[str]  # starts empty


class Arguments(BaseModel):
    account: str
    amount: str


async def ask(turn: Turn, call_id: str | None, account: str, amount: str) -> Result:
    return await asyncio.to_thread(credit.ask, turn["user"], turn["thread"], turn["id"], call_id, account, amount)


# An error ends the run, which you resume again. A model would take it for "nothing happened", and call again.
@function_tool(needs_approval=True, failure_error_function=None)
async def create_credit(ctx: ToolContext[Turn], account: str, amount: str) -> str:
    """Credits an amount, such as 250.00, to an account."""
    result = await ask(ctx.context, ctx.tool_call_id, account, amount)
    if not credit.is_final(result):  # The action ran in pending, but Pawl hasn't recorded its outcome yet.
        raise Unavailable(result.text)
    return result.text


async def pending(turn: Turn, state: RunState[Turn]) -> list[Result]:
    """Asks for each paused credit, and runs the approved ones. Returns those for which the run must still wait."""
    results = []
    for item in state.get_interruptions():
        if item.name != create_credit.name:
            continue
        try:
            arguments = Arguments.model_validate_json(item.arguments or "")
        except ValidationError:
            state.reject(item)
            continue
        result = await ask(turn, item.call_id, arguments.account, arguments.amount)
        if credit.is_final(result):
            state.approve(item)  # The tool only returns the recorded result, or the refusal.
        else:
            results.append(result)
    return results


class DistinctCallIDs(AgentHooks[Turn]):
    """Renames a call whose ID the run has had. The SDK would take it for the earlier call, and for approved."""

    async def on_llm_end(self, context: RunContextWrapper[Turn], agent: Agent[Turn], response: ModelResponse) -> None:
        used = context.context["call_ids"]
        for item in response.output:
            if item.type == "function_call":
                while not item.call_id or item.call_id in used:
                    item.call_id += str(len(used))
                used.append(item.call_id)
