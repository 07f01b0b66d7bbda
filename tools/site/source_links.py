"""A MkDocs hook that points links to source files at the clone, because the site has only the manual."""

import os
import re
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
RELATIVE_LINK = re.compile(r"\]\(([^():#\s]+)")
# MkDocs rejects a relative link that leaves the site, but doesn't check a link that has a scheme.
PLACEHOLDER = "source:"


def on_page_markdown(markdown: str, page: Any, config: Any, files: Any) -> str:
    def replace(link: re.Match[str]) -> str:
        path = os.path.normpath(Path(page.file.src_uri).parent / link[1])
        if files.get_file_from_path(path) or not (ROOT / path).exists():  # MkDocs reports a missing target
            return link[0]
        return f"]({PLACEHOLDER}{path}"

    return RELATIVE_LINK.sub(replace, markdown)


def on_post_page(output: str, page: Any, config: Any) -> str:
    clone = os.path.relpath(ROOT, Path(page.file.abs_dest_path).parent)
    return output.replace(f'href="{PLACEHOLDER}', f'href="{clone}/')
