# shellcheck shell=bash
# The assertion of the tests that are shell scripts, and the start of their clusters.

expect() {  # expect STATUS TEXT COMMAND...: the command's standard output is left in the file "out".
  local status=0
  "${@:3}" >out 2>err || status=$?
  if ((status != $1)) || ! grep -qE -- "$2" out err; then
    cat out err
    echo "FAILED: ${*:3} ended with $status; expected $1 and \"$2\""
    exit 1
  fi
}

# COMMAND is `taffrail up` with its arguments. Afterwards $! is its process, and the file "ready" lists the brokers.
start_up() {  # start_up COMMAND...
  rm -f ready
  "$@" --port 0 --ready-file "$PWD/ready" >up.log 2>&1 &
  until [[ -s ready ]]; do
    kill -0 $! || { cat up.log; exit 1; }
    sleep 0.1
  done
}
