"""The test runner: Rust tests and script tests in one schedule, so that tests that wait run beside tests that compute."""
