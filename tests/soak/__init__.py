"""A soak test that judges Muster from outside. tests/lab/features/soak/soak.sh runs it; see docs/development/soak-test.md."""
