#!/bin/sh
# SIGKILL under load in short form; make prove does 200 rounds.
exec "$(dirname "$0")/kill" --rounds "${KILL_ROUNDS:-5}"
