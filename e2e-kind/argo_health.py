"""argo_health.py PAGE: prints a Lua program that runs the page's health rule for Argo CD on the JSON object of the standard input."""

import json
import re
import sys
from pathlib import Path


def lua(value: object) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"[{lua(key)}] = {lua(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "{" + ", ".join(lua(item) for item in value) + "}"
    if isinstance(value, str):
        return '"' + "".join(f"\\{byte:03}" for byte in value.encode()) + '"'
    return "nil" if value is None else json.dumps(value)


(rule,) = re.findall(r"^```lua\n(.*?)^```", Path(sys.argv[1]).read_text(), re.MULTILINE | re.DOTALL)

# Argo CD offers a rule only a few of Lua's libraries.
print(f"local rule = function()\n{rule}\nend")
print(f"setfenv(rule, {{obj = {lua(json.load(sys.stdin))}, ipairs = ipairs, pairs = pairs}})")
print("local health = rule()\nassert(type(health.message) == 'string')\nprint(health.status)")
