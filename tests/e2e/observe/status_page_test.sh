#!/bin/sh
# The page /status, with the cluster well and ill (tests/e2e/observe/page.py).
. "$(dirname "$0")/preload.sh"
run_preloaded stall page
