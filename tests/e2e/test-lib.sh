# Sourced by the tests of installation. `work` is their temporary directory, which is removed on exit.

fail() { echo "${0##*/}: $*" >&2; exit 1; }
free() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }

# started PROGRAM DIR ARGUMENTS: `strobe up` on free ports; says where it is once it is ready.
served=
started() {
  program=$1 dir=$2 url=http://127.0.0.1:$(free)
  shift 2
  rm -f "$work/log"
  "$program" up --dir "$dir" --listen "${url#http://}" --broker-listen "127.0.0.1:$(free)" "$@" >"$work/log" 2>&1 &
  served=$!
  for _ in $(seq 300); do
    grep -qs 'is ready' "$work/log" && return
    kill -0 "$served" 2>/dev/null || break
    sleep 0.1
  done
  cat "$work/log" >&2
  fail "$program up does not get ready"
}
ended() { kill "$served" && wait "$served" || fail "$program up ends badly"; served=; }
trap 'kill $served 2>/dev/null || true; rm -rf "$work"' EXIT
