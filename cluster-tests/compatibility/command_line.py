"""Lists the commands, flags and environment variables of the binary. Reads no descriptions, only generated syntax."""

import re
from collections.abc import Iterator

from node import Node

RABBITMQ_PROGRAMS = [
    "rabbitmqctl",
    *(f"rabbitmq-{name}" for name in ["diagnostics", "plugins", "queues", "streams", "upgrade"]),
]
# The options that all commands of these programs accept. Their usage lines leave out most of them.
RABBITMQ_OPTIONS = [
    *["--node rabbit@host", "-n rabbit@host", "--vhost v", "-p v", "--timeout 60", "-t 60", "--erlang-cookie c"],
    *["--quiet", "-q", "--silent", "-s", "--longnames", "-l", "--table-headers", "--no-table-headers"],
    *["--formatter table", "--formatter pretty_table", "--formatter json", "--formatter csv", "--printer stdio"],
]


def completions(node: Node) -> Iterator[tuple[list[str], str]]:
    """Yields each command and alias with its part of the Bash completion script."""
    script = node.run("completions", "bash").stdout
    subcommands = re.findall(r'^ +(\w+),([\w-]+)\)\n +cmd="(\w+)"', script, re.MULTILINE)
    cases = dict(re.findall(r"^ {8}(\w+)\)\n( +opts=.*?)^ {12};;", script, re.MULTILINE | re.DOTALL))
    pending = [(["quorate"], "quorate")]
    while pending:
        words, case = pending.pop()
        yield words, cases.get(case, "")
        pending += [([*words, word], child) for parent, word, child in subcommands if parent == case and word != "help"]


def commands(node: Node) -> set[str]:
    """Returns each command with its flags, their aliases, and their values where these are a fixed set."""
    found = set()
    for words, case in completions(node):
        offered = " ".join(re.findall(r'opts="(.*)"', case)).split()
        endings = [word for word in offered if word not in ("-h", "--help", "help") and word[0] not in "<["]
        for flag, values in re.findall(r'(-[\w-]+)\)\n +COMPREPLY=\(\$\(compgen -W "(.*?)"', case):
            endings += [f"{flag} {value}" for value in values.split()]
        found |= {" ".join([*words, ending]) for ending in endings}
    return found


def variables(node: Node) -> set[str]:
    """Returns the environment variables that each top-level command and its subcommands read."""
    return {
        f"{' '.join(words[:2])} {name}"
        for words, _ in completions(node)
        for name in re.findall(r"\[env:\s+(\w+)", node.run(*words[1:], "--help").stdout)
    }


def rabbitmq_commands(node: Node, column_candidates: set[str]) -> set[str]:
    """Returns the commands, options and columns that the binary has under the names of RabbitMQ's programs."""
    found = set()
    for program in RABBITMQ_PROGRAMS:
        endings = [option for option in RABBITMQ_OPTIONS if accepts(node, program, option)]
        for command in re.findall(r"^  (\w+)$", node.run(program=program).stdout, re.MULTILINE):
            usage = node.run("help", command, program=program).stdout.partition(f"] {command}")[2].partition("\n")[0]
            words = re.findall(r"\[(--[\w-]+)", usage)
            if command.startswith("list_") and "...]" in usage:
                words += columns(node, program, command, column_candidates)
            endings += [f"{command} {word}" for word in words] or [command]
        found |= {f"{program} {ending}" for ending in endings}
        if node.run(program, "version").returncode == 0:
            found.add(f"quorate {program}")
    return found


def accepts(node: Node, program: str, option: str) -> bool:
    """Returns whether a program accepts a global option."""
    return node.run("version", *option.split(), program=program).returncode == 0


def columns(node: Node, program: str, command: str, candidates: set[str]) -> set[str]:
    """Returns the candidates that a list command accepts as columns. It refuses the others in RabbitMQ's words."""
    output = node.run(command, *sorted(candidates), program=program).stdout
    refused = re.search(r"Info key\(s\) (\S+) are not supported", output)
    return candidates - set(refused[1].split(",")) if refused else set()
