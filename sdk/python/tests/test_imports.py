"""The modules' imports. Ruff has no rule for cycles."""

import ast
import unittest
from graphlib import TopologicalSorter
from pathlib import Path

import pawl_client


def imports_of(module: Path) -> set[str]:
    """Returns the modules of the package that one imports, including those only for type checkers."""
    found: set[str] = set()
    for node in ast.walk(ast.parse(module.read_text(encoding="utf-8"))):
        if isinstance(node, ast.ImportFrom) and node.level:
            found.update([node.module] if node.module else [alias.name for alias in node.names])
    return found


class ImportTest(unittest.TestCase):
    def test_modules_import_in_one_direction(self) -> None:
        graph = {module.stem: imports_of(module) for module in Path(pawl_client.__file__).parent.glob("*.py")}
        self.assertIn("_action", graph["_client"])
        TopologicalSorter(graph).prepare()  # raises CycleError, which names the modules
