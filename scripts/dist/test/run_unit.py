"""run_unit.py ROOT UNIT: becomes the process of a service, as systemd would start it. Of its sandbox, only the system call
filter is applied.

ROOT is "" for an installed package, and the service then runs as its user. Otherwise it is the folder into which the package
was unpacked: it is put before every absolute path, and the user stays the same.
"""

import ctypes
import errno
import os
import pwd
import re
import subprocess
import sys
from pathlib import Path

# These settings deny system calls whatever SystemCallFilter allows. Source: systemd.exec(5).
IMPLIED_DENIALS = {
    "PrivateDevices": "@raw-io",
    "ProtectClock": "@clock",
    "ProtectHostname": "sethostname setdomainname",
    "ProtectKernelLogs": "syslog",
    "ProtectKernelModules": "@module",
}
SCMP_ACT_ALLOW = 0x7FFF0000
SCMP_ACT_ERRNO = 0x00050000


def assignments(path: str) -> dict[str, str]:
    """Reads a unit or an environment file. Ours use no quotes, and repeat no key."""
    lines = Path(path).read_text().replace("\\\n", " ").splitlines()
    return dict(line.split("=", 1) for line in lines if re.match(r"\w+=", line))


def command(line: str, root: str, environment: dict[str, str]) -> list[str]:
    """${NAME} is exactly one argument, and $NAME is split at spaces. Source: systemd.service(5), "Command lines"."""
    arguments = []
    for word in line.split():
        if word.startswith("${"):
            arguments.append(environment.get(word[2:-1], ""))
        elif word.startswith("$"):
            arguments += environment.get(word[1:], "").split()
        else:
            arguments.append(root + word if word.startswith("/") else word)
    return arguments


def allowed_calls(unit: dict[str, str]) -> set[str]:
    listing = subprocess.run(["systemd-analyze", "syscall-filter"], capture_output=True, text=True, check=True).stdout
    groups = dict(re.findall(r"^(@\S+)\n((?: .*\n)*)", listing, re.MULTILINE))

    def expand(names: str) -> set[str]:
        words = re.sub("#.*", "", names).split()
        return {call for word in words for call in (expand(groups[word]) if word.startswith("@") else [word])}

    denied = " ".join(calls for setting, calls in IMPLIED_DENIALS.items() if unit.get(setting) == "yes")
    return expand(unit["SystemCallFilter"]) - expand(denied)


def apply_filter(unit: dict[str, str]) -> None:
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(SCMP_ACT_ERRNO | getattr(errno, unit["SystemCallErrorNumber"])))
    for call in allowed_calls(unit):
        # This fails for calls that the architecture lacks, which systemd skips too.
        seccomp.seccomp_rule_add(rules, SCMP_ACT_ALLOW, seccomp.seccomp_syscall_resolve_name(call.encode()), 0)
    if seccomp.seccomp_load(rules) != 0:
        sys.exit("the kernel refuses the system call filter")


def main() -> None:
    root, name = sys.argv[1:]
    unit = assignments(f"{root}/usr/lib/systemd/system/{name}.service")
    environment = {"PATH": "/usr/bin:/bin", **assignments(root + unit["EnvironmentFile"])}
    if not Path(root + unit["AssertPathExists"]).exists():
        sys.exit(f"{unit['AssertPathExists']} is missing")

    state = Path(f"{root}/var/lib/{unit['StateDirectory']}")
    state.mkdir(int(unit["StateDirectoryMode"], 8), parents=True, exist_ok=True)
    os.umask(int(unit["UMask"], 8))
    os.chdir("/")
    if not root:
        user = pwd.getpwnam(unit["User"])
        os.chown(state, user.pw_uid, user.pw_gid)
        os.setgroups([])
        os.setgid(user.pw_gid)
        os.setuid(user.pw_uid)

    if subprocess.run(command(unit["ExecCondition"], root, environment), env=environment, check=False).returncode != 0:
        sys.exit(1)
    start = command(unit["ExecStart"], root, environment)
    apply_filter(unit)
    os.execve(start[0], start, environment)


if __name__ == "__main__":
    main()
