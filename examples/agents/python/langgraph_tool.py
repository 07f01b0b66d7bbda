"""A LangGraph tool that waits for human approval and runs at most once.

Add it to a graph that uses State and a checkpointer. Start a turn with {"messages": [...], "user": name}. Several calls
can be waiting, so resume with Command(resume={pause.id: True for pause in graph.get_state(config).interrupts}).

The turn's ID is that of the model's message, so keep the messages in MessagesState, or use add_messages. If your model
reuses message IDs, set message.id = None in the model's node, so that LangGraph generates one. Don't count the messages
instead, because the count repeats when a history is trimmed.
"""

from langchain_core.tools import tool
from langgraph.graph import MessagesState
from langgraph.prebuilt import ToolRuntime
from langgraph.types import interrupt

import credit


class State(MessagesState):
    user: str  # Pass it with each message, from your sign-in. No node may change it.


@tool
def create_credit(account: str, amount: str, runtime: ToolRuntime) -> str:
    """Credits an amount, such as 250.00, to an account."""
    thread = str(runtime.config["configurable"]["thread_id"])
    turn = next(message for message in reversed(runtime.state["messages"]) if message.type == "ai")
    if [call["id"] for call in turn.tool_calls].count(runtime.tool_call_id) > 1:  # The tool can't tell them apart.
        return "Nothing happened: several calls have the same ID. Make one call at a time."
    result = credit.ask(runtime.state["user"], thread, turn.id, runtime.tool_call_id, account, amount)
    while not credit.is_final(result):  # On a resume, LangGraph runs the tool again, and earlier interrupts return.
        interrupt({"operation_id": result.operation_id, "text": result.text, "link": result.link})
    return result.text
