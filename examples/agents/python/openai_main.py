"""Sends Alice's message to a scripted model: python openai_main.py ticket-42 alice. Omit the user to resume."""

import asyncio
import json
import sys
import uuid
from pathlib import Path
from typing import Any, NoReturn

from agents import Agent, Model, ModelResponse, Runner, RunState, Usage, set_tracing_disabled
from openai.types.responses import ResponseFunctionToolCall, ResponseOutputMessage, ResponseOutputText

import script
from openai_tool import DistinctCallIDs, Turn, create_credit, pending


class Scripted(Model):
    async def get_response(self, *args: Any, **request: Any) -> ModelResponse:
        results = [item["output"] for item in request["input"] if "output" in item]
        calls: list[Any] = [
            ResponseFunctionToolCall(
                type="function_call", call_id=call["id"], name="create_credit", arguments=json.dumps(call["args"])
            )
            for call in script.tool_calls(len(results))
        ]
        text = ResponseOutputText(type="output_text", text="\n".join(results), annotations=[])
        reply = ResponseOutputMessage(type="message", id="1", role="assistant", status="completed", content=[text])
        return ModelResponse(calls or [reply], Usage(), None)

    def stream_response(self, *args: Any, **request: Any) -> NoReturn:
        raise NotImplementedError


async def main(thread: str, user: str | None = None) -> None:
    agent = Agent[Turn](name="support", model=Scripted(), tools=[create_credit], hooks=DistinctCallIDs())
    paused = Path(f"{thread}.paused")
    if user:
        turn = Turn(user=user, thread=thread, id=str(uuid.uuid4()), call_ids=[])
        result = await Runner.run(agent, "Credit 250.00 to A-1187.", context=turn)
        paused.write_text(json.dumps([turn, result.to_state().to_json()]))
    while True:
        turn, saved = json.loads(paused.read_text())
        state = await RunState.from_json(agent, saved, context_override=turn)
        if waiting := await pending(turn, state):
            return print("\n".join(f"Paused for {call.operation_id}. {call.text}" for call in waiting))
        result = await Runner.run(agent, state)
        if not result.interruptions:
            return print(result.final_output)
        paused.write_text(json.dumps([turn, result.to_state().to_json()]))


if __name__ == "__main__":
    set_tracing_disabled(True)
    asyncio.run(main(*sys.argv[1:]))
