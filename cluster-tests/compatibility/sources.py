"""Lists what is read from a checkout: chart values, declared metrics, the Python API, and the stored formats."""

import ast
import hashlib
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

PACKAGE = "quorate_sender"
# The files with which other tests compare what the code reads and writes.
GOLDEN_FILES = [
    "crates/*/golden/*.bin",
    "crates/*/tests/golden/*.bin",
    "crates/proto/tests/golden/replay/*.bin",
    "cluster-tests/golden/data/*",
    "cluster-tests/links/*.backup",
    "cluster-tests/links/*.rounds/*",
    "cluster-tests/links/packed/*.age",
]


def column_candidates(tree: Path) -> set[str]:
    """Returns words that may be columns of `rabbitmqctl list_*`. The binary can confirm them, but not list them."""
    files = (tree / "crates/ctl/src").rglob("*.rs")
    return {word for file in files for word in re.findall(r'\("([a-z]\w*)"', file.read_text())}


def golden_data(tree: Path) -> set[str]:
    """Returns each golden file with its hash, so that no format can change together with its files."""
    files = (file for pattern in GOLDEN_FILES for file in tree.glob(pattern))
    return {f"{file.relative_to(tree)} {hashlib.sha256(file.read_bytes()).hexdigest()}" for file in files}


def protobuf_fields(tree: Path) -> set[str]:
    """Returns the number and type of each field in `proto/`, including those that no golden file has."""
    fields = ((scope, re.fullmatch(r"(.*\w) ?= ?(\d+)", text)) for scope, text in protobuf_statements(tree))
    return {f"{scope} {field[2]} {field[1]}" for scope, field in fields if field}


def protobuf_reserved(tree: Path) -> set[str]:
    """Returns each reserved number in `proto/`."""
    return {
        f"{scope} {number} reserved"
        for scope, text in protobuf_statements(tree)
        if text.startswith("reserved ")
        for first, last in re.findall(r"\b(\d+)(?: to (\d+))?", text)
        for number in range(int(first), int(last or first) + 1)
    }


def protobuf_statements(tree: Path) -> Iterator[tuple[str, str]]:
    """Yields each statement in `proto/`, after the name of its message."""
    for file in (tree / "proto").glob("*.proto"):
        # The enclosing blocks. A `oneof` has no name here, since its fields are numbered with those of its message.
        scopes = [file.stem]
        for statement, end in re.findall(r"([^;{}]*)([;{}])", re.sub(r"//.*", "", file.read_text())):
            words = statement.split()
            if end == "{":
                scopes.append("" if words[0] == "oneof" else words[1])
            elif end == "}":
                scopes.pop()
            else:
                yield ".".join(filter(None, scopes)), " ".join(words)


def declared_metrics(tree: Path) -> set[str]:
    """Returns the metrics in the generated reference, including those that a node only has after a failure."""
    reference = (tree / "docs/reference/metrics.md").read_text()
    found = set()
    for name, kind, labels in re.findall(r"^\| `(\w+)` \| (\w+) \|([^|]*)\|", reference, re.MULTILINE):
        found |= {f"{name} {kind} {label}" for label in re.findall(r"`(\w+)`", labels)} or {f"{name} {kind}"}
    return found


def chart_values(tree: Path) -> set[str]:
    """Returns the values in the chart's schema, with an entry for each choice of an enumeration."""
    schema = json.loads((tree / "helm/quorate/values.schema.json").read_text())

    def walk(value: dict[str, Any], path: str) -> Iterator[str]:
        if "$ref" in value:
            value = schema["definitions"][value["$ref"].rpartition("/")[2]] | value
        yield from [f"{path} {json.dumps(choice)}" for choice in value.get("enum", [])] or [path]
        keys = {key: {} for key in value.get("propertyNames", {}).get("enum", [])} | value.get("properties", {})
        for key, inner in keys.items():
            yield from walk(inner, f"{path}.{key}")
        if "items" in value:
            yield from walk(value["items"], f"{path}[]")
        if isinstance(value.get("additionalProperties"), dict) and not keys:
            yield from walk(value["additionalProperties"], f"{path}.*")

    return {entry for key, value in schema["properties"].items() for entry in walk(value, key)}


def python_api(tree: Path) -> set[str]:
    """Returns the public names of the package's public modules, with their members and parameters."""
    found: set[str] = set()
    for file in (tree / "clients/python/src" / PACKAGE).glob("*.py"):
        if is_public(file.stem):
            module = PACKAGE if file.stem == "__init__" else f"{PACKAGE}.{file.stem}"
            for name, statement in exports(file).items():
                found.update(describe(statement, f"{module}.{name}"))
    return found


def is_public(name: str) -> bool:
    """Returns whether a name is public by Python's convention."""
    return not name.startswith("_") or name.endswith("__")


def definitions(body: list[ast.stmt]) -> dict[str, ast.stmt]:
    """Returns the classes, functions and variables that a module or class defines, by name."""
    found: dict[str, ast.stmt] = {}
    for statement in body:
        match statement:
            case (
                ast.ClassDef(name=name)
                | ast.FunctionDef(name=name)
                | ast.AsyncFunctionDef(name=name)
                | ast.AnnAssign(target=ast.Name(id=name))
                | ast.Assign(targets=[ast.Name(id=name)])
            ):
                found[name] = statement
    return found


def exports(file: Path) -> dict[str, ast.stmt]:
    """Returns the definitions of the names in `__all__`, or else of the module's own public names."""
    own = definitions(ast.parse(file.read_text()).body)
    listed = own.get("__all__")
    names = ast.literal_eval(listed.value) if isinstance(listed, ast.Assign) else filter(is_public, own)
    return {name: statement for name in names if (statement := resolve(file, name))}


def resolve(file: Path, name: str) -> ast.stmt | None:
    """Finds the definition of a name, following imports within the package."""
    body = ast.parse(file.read_text()).body
    for statement in body:
        if isinstance(statement, ast.ImportFrom) and statement.level == 1:
            for alias in statement.names:
                if (alias.asname or alias.name) == name:
                    return resolve(file.with_stem(statement.module or "__init__"), alias.name)
    return definitions(body).get(name)


def describe(statement: ast.stmt, path: str) -> Iterator[str]:
    """Yields the entries of one definition."""
    yield path
    if isinstance(statement, ast.ClassDef):
        members = definitions(statement.body)
        for name in filter(is_public, members):
            yield from describe(members[name], f"{path}.{name}")
        if any("dataclass" in ast.unparse(decorator) for decorator in statement.decorator_list):
            fields = {name: member for name, member in members.items() if isinstance(member, ast.AnnAssign)}
            for position, (name, field) in enumerate(fields.items()):
                yield from parameter(path, name, position, field.value is not None)
    elif isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef):
        arguments = statement.args
        positional = arguments.posonlyargs + arguments.args
        for position, argument in enumerate(positional):
            if argument.arg not in ("self", "cls"):
                yield from parameter(
                    path, argument.arg, position, position >= len(positional) - len(arguments.defaults)
                )
        for argument, default in zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True):
            yield from parameter(path, argument.arg, None, default is not None)
        if arguments.vararg:
            yield f"{path} *"
        if arguments.kwarg:
            yield f"{path} **"


def parameter(path: str, name: str, position: int | None, is_optional: bool) -> Iterator[str]:
    """Yields an entry for each way in which callers can depend on a parameter."""
    yield f"{path} {name}" if position is None else f"{path} {name} at {position}"
    if is_optional:
        yield f"{path} {name} optional"
