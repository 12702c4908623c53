"""Prints the public names of the Python package in a folder, with their types, as facts for testkit::pins."""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path


def is_public(name: str) -> bool:
    return not name.startswith("_") or name.endswith("__")


def choices(annotation: ast.expr | None) -> list[str]:
    """The parts of a union or of a Literal, so that it can get more."""
    match annotation:
        case ast.BinOp(left, ast.BitOr(), right):
            return choices(left) + choices(right)
        case ast.Subscript(ast.Name("Literal"), ast.Tuple(words)):
            return [ast.unparse(word) for word in words]
    return [ast.unparse(annotation)] if annotation else []


def function(name: str, node: ast.FunctionDef | ast.AsyncFunctionDef) -> Iterator[str]:
    given = node.args
    awaited = "async " if isinstance(node, ast.AsyncFunctionDef) else ""
    yield name
    yield f"{name}: {awaited}returns {ast.unparse(node.returns) if node.returns else ''}"
    placed = given.posonlyargs + given.args
    defaults = [None] * (len(placed) - len(given.defaults)) + given.defaults + given.kw_defaults
    for place, (parameter, default) in enumerate(zip(placed + given.kwonlyargs, defaults, strict=True)):
        if parameter.arg == "self":
            continue
        about = f"{name}({parameter.arg})"
        yield from (f"{about}: takes {choice}" for choice in choices(parameter.annotation))
        if place < len(placed):
            yield f"{about}: place {place}"
        yield f"{about} = {ast.unparse(default)}" if default else f"{name} needs {parameter.arg}"


def members(node: ast.ClassDef) -> Iterator[str]:
    yield node.name
    yield from (f"{node.name}: is {ast.unparse(base)}" for base in node.bases)
    for member in node.body:
        match member:
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) if is_public(name):
                yield from function(f"{node.name}.{name}", member)
            case ast.AnnAssign(ast.Name(name), annotation) if is_public(name):
                is_words = ast.unparse(annotation).startswith("Literal")
                kinds = choices(annotation) if is_words else [ast.unparse(annotation)]
                yield from (f"{node.name}.{name}: {kind}" for kind in kinds)
    for inner in ast.walk(node):
        match inner:
            case ast.Attribute(ast.Name("self"), name, ast.Store()) if is_public(name):
                yield f"{node.name}.{name}"


def facts(folder: Path) -> Iterator[str]:
    nodes = [node for file in sorted(folder.glob("*.py")) for node in ast.parse(file.read_text()).body]
    exported = []
    for node in ast.parse((folder / "__init__.py").read_text()).body:
        match node:
            case ast.Assign([ast.Name("__all__")], names):
                exported = ast.literal_eval(names)
    yield from exported
    for node in nodes:
        match node:
            case ast.ClassDef(name) if name in exported:
                yield from members(node)
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) if name in exported:
                yield from function(name, node)


print("\n".join(facts(Path(sys.argv[1]))))
