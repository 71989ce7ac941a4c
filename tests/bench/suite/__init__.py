"""The modules of tests/bench/run. tests/bench/README.md says what each one does."""
