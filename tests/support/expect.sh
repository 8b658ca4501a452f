# shellcheck shell=bash
# The assertion of the tests that are shell scripts.

expect() {  # expect STATUS TEXT COMMAND...: the command's standard output is left in the file "out".
  local status=0
  "${@:3}" >out 2>err || status=$?
  if ((status != $1)) || ! grep -qE -- "$2" out err; then
    cat out err
    echo "FAILED: ${*:3} ended with $status; expected $1 and \"$2\""
    exit 1
  fi
}
