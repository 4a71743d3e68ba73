"""go_mod.py MODULE VERSION STAGING_VERSION: prints a go.mod that requires the module and repeats its replaces; see `tools`.

It reads what `go mod download -json` has printed for the module.
"""

import json
import re
import sys
from pathlib import Path

module, version, staging = sys.argv[1:]
text = Path(json.load(sys.stdin)["GoMod"]).read_text()
go = re.findall(r"^go (\S+)", text, re.MULTILINE)[0]

print(f"module tools\n\ngo {go}\n\nrequire {module} v{version}\n\nreplace (")
for old, new in re.findall(r"^(?:replace)?\s*(\S+(?: v\S+)?) => (\S+(?: v\S+)?)\s*$", text, re.MULTILINE):
    print(f"\t{old} => {old.split()[0]} v{staging}" if new.startswith("./") else f"\t{old} => {new}")
print(")")
