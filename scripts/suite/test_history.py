"""Tests that the check of `scripts/chaos` finds each kind of anomaly, since a correct database shows it none."""

import unittest

from chaos.history import Anomaly, History, Outcome, State, Transaction


def committed(number: int, reads: dict[int, list[int]], *appends: int, began: float = 0) -> Transaction:
    return Transaction(number, began, began + 1, Outcome.COMMITTED, reads, list(appends))


def history_of(*transactions: Transaction) -> History:
    return History(State({}, {}), {txn.number: txn for txn in transactions})


class HistoryTest(unittest.TestCase):
    def test_each_anomaly_is_found(self) -> None:
        first = committed(1, {7: []}, 7)
        cases: list[tuple[str, list[Transaction], dict[int, list[int]]]] = [
            ("are lost", [first], {}),
            ("nobody appended", [first], {7: [1, 1]}),
            ("aborted", [Transaction(1, 0, reads={7: []}, appends=[7])], {7: [1]}),
            ("contradicts", [Transaction(1, 0, outcome=Outcome.UNKNOWN, reads={7: [], 8: []}, appends=[7, 8])], {7: [1]}),
            ("contradicts", [first, committed(2, {7: []}, 7)], {7: [1, 2]}),
            ("stale read", [first, committed(2, {7: []}, began=5)], {7: [1]}),
            ("cycle", [committed(1, {7: [], 8: []}, 7), committed(2, {7: [], 8: []}, 8)], {7: [1], 8: [2]}),
            ("cycle", [committed(1, {7: [], 8: []}, 7, 8), committed(2, {7: [1], 8: []})], {7: [1], 8: [1]}),
        ]
        for message, transactions, lists in cases:
            with self.subTest(message), self.assertRaisesRegex(Anomaly, message):
                history_of(*transactions).check(State(lists, {}))

    def test_half_a_transfer_is_found(self) -> None:
        txn = committed(1, {7: []}, 7)
        txn.transfer = {1: -30, 2: 30}
        history = History(State({}, {1: 100, 2: 100}), {1: txn})
        history.check(State({7: [1]}, {1: 70, 2: 130}))
        with self.assertRaisesRegex(Anomaly, "balances"):
            history.check(State({7: [1]}, {1: 100, 2: 130}))

    def test_a_restore_ends_at_its_time(self) -> None:
        history = history_of(committed(1, {7: []}, 7), committed(2, {7: [1]}, 7, began=5))
        history.check(State({7: [1]}, {}), 2, 3)
        with self.assertRaisesRegex(Anomaly, "later transaction"):
            history.check(State({7: [1, 2]}, {}), 2, 3)
