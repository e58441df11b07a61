#!/bin/sh
# What the service manager is told, with a disk that hangs for a long start (tests/e2e/stall/).
. "$(dirname "$0")/preload.sh"
run_preloaded stall notify
