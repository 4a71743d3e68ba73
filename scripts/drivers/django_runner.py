"""Django's test runner, which also reports each outcome."""

import unittest

from django.test.runner import DiscoverRunner
from report import record


class Result(unittest.TextTestResult):
    def addSuccess(self, test):
        super().addSuccess(test)
        record(test.id(), True)

    def addError(self, test, err):
        super().addError(test, err)
        record(test.id(), False, repr(err[1]))

    def addFailure(self, test, err):
        super().addFailure(test, err)
        record(test.id(), False, repr(err[1]))

    def addSubTest(self, test, subtest, err):
        super().addSubTest(test, subtest, err)
        if err:
            record(test.id(), False, repr(err[1]))


class Runner(DiscoverRunner):
    def get_resultclass(self):
        return Result
