#!/usr/bin/env bash
# A worker that needs only curl and jq. It runs COMMAND for each job, with the job's value as input.
#
#   worker.sh http://127.0.0.1:8081/api/v1/queues/jobs COMMAND [ARGUMENT...]
#
# The status 0 accepts the job, 65 (bad data) rejects it, and any other releases it. SIGTERM ends the
# worker after its present poll or job. A login goes into ~/.netrc.
set -u
(($# >= 2)) || { echo "usage: $0 QUEUE_URL COMMAND [ARGUMENT...]" >&2; exit 2; }
queue=$1
shift

# Prints the response, and fails unless the request has succeeded.
post() { curl -sS --fail-with-body --netrc-optional --max-time 60 -X POST "$queue/$1"; }

# Renews the lock three times in each of its periods, until its input ends.
renew() {  # renew RECEIPT SECONDS
  trap '' TERM
  while read -r -t "$2"; (($? > 128)); do post "renew?receipt=$1" >&2; done
}

stopping=false
trap 'stopping=true' TERM
until $stopping; do
  if ! reply=$(post 'take?wait_ms=5000&format=base64'); then
    echo "$reply" >&2
    sleep 1
    continue
  fi
  job=$(jq -r '.jobs[] | "\(.receipt) \(.lock_ms / 3000) \(.topic)-\(.partition)@\(.offset) \(.value.data // "")"' <<<"$reply")
  [[ $job ]] || continue
  read -r receipt seconds name value <<<"$job"

  exec 3> >(renew "$receipt" "$seconds")
  { base64 -d <<<"$value" | "$@"; } 3>&-
  case $? in
    0) verb=accept ;;
    65) verb=reject ;;
    *) verb=release ;;
  esac
  exec 3>&-
  post "$verb?receipt=$receipt" >&2 && echo "$verb $name"
done
