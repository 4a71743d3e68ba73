"""Records the transactions of all clients, and checks a state of the database against them.

A transaction reads some lists, appends its number to some of them, and transfers money if it appends. The lists of a state thus
say which transactions it contains and in which order, and these transactions determine every balance. The same check therefore
applies to the live database and to a restore of any point in time.

Source: Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations", 2020.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum
from graphlib import CycleError, TopologicalSorter


class Anomaly(Exception):
    """No serial execution of the history explains a state or a read."""


class Outcome(Enum):
    COMMITTED = "committed"
    ABORTED = "aborted"
    UNKNOWN = "unknown"


@dataclass
class Transaction:
    number: int
    # Both times are seconds of the wall clock, which the cells share.
    began: float
    acknowledged: float = math.inf
    outcome: Outcome = Outcome.ABORTED
    # The elements that each list had before the transaction's own append.
    reads: dict[int, list[int]] = field(default_factory=dict)
    appends: list[int] = field(default_factory=list)
    # The amount added to each account.
    transfer: dict[int, int] = field(default_factory=dict)


@dataclass
class State:
    lists: dict[int, list[int]]
    balances: dict[int, int]

    def writers(self) -> set[int]:
        return {number for elements in self.lists.values() for number in elements}


@dataclass
class History:
    """The transactions since the state `initial`. They use only lists that are empty in that state."""

    initial: State
    transactions: dict[int, Transaction] = field(default_factory=dict)

    def acknowledged_before(self, time: float) -> list[Transaction]:
        return [txn for txn in list(self.transactions.values()) if txn.acknowledged < time]

    def missing_from(self, state: State, time: float = math.inf) -> list[Transaction]:
        """Returns the transactions acknowledged before `time` of which the state lacks an append."""
        acknowledged = self.acknowledged_before(time)
        return [txn for txn in acknowledged if any(txn.number not in state.lists.get(key, []) for key in txn.appends)]

    def check(self, state: State, earliest: float = math.inf, latest: float = math.inf) -> None:
        """Checks that the state is the result of a serial execution up to some time between `earliest` and `latest`."""
        writers = self.check_bounds(state, earliest, latest)
        readers = [txn for txn in self.acknowledged_before(earliest) if not txn.appends]
        for txn in writers + readers:
            self.check_transaction(state, txn)

        balances = dict(self.initial.balances)
        for txn in writers:
            for account, amount in txn.transfer.items():
                balances[account] += amount
        if wrong := balances.items() ^ state.balances.items():
            raise Anomaly(f"the balances differ from the transfers: {sorted(wrong)}")

        order = TopologicalSorter[int]()
        for txn in writers + readers:
            for earlier, later in dependencies(state, txn):
                order.add(later, earlier)
        try:
            order.prepare()
        except CycleError as error:
            raise Anomaly(f"the dependencies form a cycle: {[self.transactions[number] for number in error.args[1]]}") from None

    def check_bounds(self, state: State, earliest: float, latest: float = math.inf) -> list[Transaction]:
        """Checks which writers the state contains, and returns them. Even a repair that loses commits must pass this check."""
        if missing := self.missing_from(state, earliest):
            raise Anomaly(f"{len(missing)} acknowledged transactions are lost, such as {missing[0]}")

        for key in state.lists.keys() | self.initial.lists.keys():
            elements = state.lists.get(key, [])
            if key in self.initial.lists:
                if elements != self.initial.lists[key]:
                    raise Anomaly(f"list {key} has changed without a write, from {self.initial.lists[key]} to {elements}")
                continue
            for number in elements:
                txn = self.transactions.get(number)
                if not txn or key not in txn.appends or elements.count(number) > 1:
                    raise Anomaly(f"list {key} has an element that nobody appended: {number} in {elements}")
                if txn.outcome is Outcome.ABORTED or txn.began > latest:
                    raise Anomaly(f"list {key} has the append of an aborted or later transaction: {txn}")

        return [self.transactions[number] for number in state.writers() - self.initial.writers()]

    def check_transaction(self, state: State, txn: Transaction) -> None:
        for key, seen in txn.reads.items():
            elements = state.lists.get(key, [])
            expected = [*seen, txn.number] if key in txn.appends else seen
            if elements[: len(expected)] != expected:
                raise Anomaly(f"list {key} is {elements}, which contradicts {txn}")
            if missed := [number for number in elements[len(seen) :] if self.transactions[number].acknowledged < txn.began]:
                raise Anomaly(f"a stale read of list {key} missed {missed}: {txn}")


def dependencies(state: State, txn: Transaction) -> Iterator[tuple[int, int]]:
    """Yields (earlier, later): a read follows the last append that it saw, and precedes the first one that it did not see."""
    for key, seen in txn.reads.items():
        unseen = state.lists.get(key, [])[len(seen) :]
        if seen:
            yield seen[-1], txn.number
        if unseen and key not in txn.appends:
            yield txn.number, unseen[0]
