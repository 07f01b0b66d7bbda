"""Sends Alice's message to a scripted model: python langgraph_main.py ticket-42 alice. Omit the user to resume."""

import pickle
import sys
from pathlib import Path

import langsmith
from langchain_core.messages import AIMessage, HumanMessage, RemoveMessage, ToolMessage
from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.graph.message import REMOVE_ALL_MESSAGES
from langgraph.prebuilt import ToolNode, tools_condition
from langgraph.types import Command

import script
from langgraph_tool import State, create_credit


def model(state: State) -> MessagesState:
    results = [message.text for message in state["messages"] if isinstance(message, ToolMessage)]
    calls = [{"name": "create_credit", **call} for call in script.tool_calls(len(results))]
    return {"messages": [AIMessage("\n".join(results), tool_calls=calls)]}


def main(thread: str, user: str | None = None) -> None:
    saver, paused = InMemorySaver(), Path(f"{thread}.paused")  # They stand for your checkpointer's database.
    builder = StateGraph(State).add_node("model", model).add_node("tools", ToolNode([create_credit]))
    builder.add_edge(START, "model").add_conditional_edges("model", tools_condition).add_edge("tools", "model")
    graph = builder.compile(saver)
    config: RunnableConfig = {"configurable": {"thread_id": thread}}
    if paused.exists():
        saver.storage[thread], saver.writes, saver.blobs = pickle.loads(paused.read_bytes())
    if user:  # Each turn drops the history, so each credit has the same position in it.
        messages = [RemoveMessage(REMOVE_ALL_MESSAGES), HumanMessage("Credit 250.00 to A-1187.")]
        result = graph.invoke({"messages": messages, "user": user}, config)  # type: ignore[call-overload]
    else:
        waiting = graph.get_state(config).interrupts
        result = graph.invoke(Command(resume={pause.id: True for pause in waiting}), config)
    if "__interrupt__" in result:
        paused.write_bytes(pickle.dumps((saver.storage[thread], saver.writes, saver.blobs)))
        for pause in result["__interrupt__"]:
            print(f"Paused for {pause.value['operation_id']}. {pause.value['text']}")
    else:
        print(result["messages"][-1].content)


if __name__ == "__main__":
    langsmith.configure(enabled=False)
    main(*sys.argv[1:])
