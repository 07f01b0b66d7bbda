"""A MkDocs hook that keeps a list item's paragraphs, code blocks, and lists inside the item.

The pages are CommonMark, which aligns that content with the item's text. MkDocs requires four spaces.
"""

from typing import Any

from markdown_it import MarkdownIt  # type: ignore[import-not-found, unused-ignore]  # only make site installs it


def on_page_markdown(markdown: str, **_: Any) -> str:
    lines = markdown.split("\n")
    for token in MarkdownIt().parse(markdown):
        if token.type != "list_item_open" or token.map is None:
            continue
        marker = f"{token.info}{token.markup} "
        first, end = token.map
        for i in range(first + 1, end):
            if lines[i]:
                lines[i] = " " * (4 - len(marker)) + lines[i]
        if "" in lines[first:end] and lines[end - 1]:  # MkDocs would read the next item as part of this paragraph
            lines[end - 1] += "\n"
    return "\n".join(lines)
