#!/bin/sh
# What the log says of a disk that hangs (tests/e2e/stall/).
. "$(dirname "$0")/preload.sh"
run_preloaded stall slow
