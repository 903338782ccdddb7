# shellcheck shell=bash
# The functions that the scripts of this directory share. They work in a clean checkout, and end with the time of each step,
# the slowest files and the line "N passed, N failed, N skipped". Only `.ci/hunt` uses fresh seeds.
set -u
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
work=$(mktemp -d)
lanes=()
trap 'for lane in "${lanes[@]}"; do kill -- "-$lane" 2>/dev/null; done; rm -rf "$work"' EXIT
touch "$work"/{steps,times,failures}

record() { # result seconds name
  printf '%-8s%5d s  %s\n' "$@" | tee -a "$work/steps"
}

# Each line of output begins with the name of its step, because steps run side by side.
# The function returns the exit code of the command.
logged() { # name command...
  local name=$1
  shift
  "$@" 2>&1 </dev/null | tee "$work/$name.log" | while IFS= read -r line || [ -n "$line" ]; do printf '%s | %s\n' "$name" "$line"; done
  return "${PIPESTATUS[0]}"
}

step() { # name command...
  local started=$SECONDS
  if logged "$@"; then record passed $((SECONDS - started)) "$1"; else failed "$1" $((SECONDS - started)); fi
}

# Keeps the reports of failed tests and seeds, or the last lines if there are none. They are printed again at the end,
# because long logs are often cut.
failed() { # name seconds
  record FAILED "$2" "$1"
  sed 's/\x1b\[[0-9;]*m//g' "$work/$1.log" >"$work/$1.plain"
  { echo "=== FAILED: $1" && { grep -A 12 -E '^ *FAIL  |^seed [0-9]+(:| is not| gives)|^No seed took|^FAILED  seeds ' "$work/$1.plain" | head -100 | grep . || tail -30 "$work/$1.plain"; }; } >>"$work/failures"
  return 1
}

# Whether the run may pass without a part of the setup. A script that needs all parts overrides this function.
may_skip() { true; }

# Installs each part once. If this machine cannot have a part, the last line of its script says why and how to get it.
setup() { # part...
  local part name started
  for part; do
    name="setup $part" started=$SECONDS
    [ ! -e "$work/$name.log" ] || continue
    logged "$name" npm run --silent setup -- "$part"
    case $? in
      0) record passed $((SECONDS - started)) "$name" ;;
      3)
        if may_skip "$part"; then
          record skipped $((SECONDS - started)) "$name: $(tail -1 "$work/$name.log")"
        else
          echo "To run without the tests that need it, add $part to MILLRACE_CI_SKIP." >>"$work/$name.log"
          failed "$name" $((SECONDS - started))
        fi
        ;;
      *) failed "$name" $((SECONDS - started)) ;;
    esac
  done
}

tests() { # name workers argument...
  step "$1" npm test --silent -- --workers "$2" --times "$work/times" "${@:3}"
}

# Runs tests that make no sense without a part of the setup.
tests_with() { # part name workers argument...
  setup "$1"
  if grep -q "^passed.* setup $1\$" "$work/steps"; then tests "${@:2}"; else record skipped 0 "$2: see \"setup $1\""; fi
}

job_test() {
  step "npm test" npm test -- --workers 3 --cpu-budget --times "$work/times"
  tests "medium tests" 3 --suite medium
  step "simulated clusters" npm run --silent sim -- --first 18 --seeds 2 --jobs 2
}

job_lint() { step "type-aware checks" npm run --silent lint; }

# Runs jobs one after the other, beside the other lanes. A lane is a process group, so that the trap can end all of it.
lane() { # niceness job...
  set -m
  {
    renice -n "$1" "$BASHPID" >/dev/null
    for job in "${@:2}"; do "job_$job"; done
    exit 0
  } &
  lanes+=($!)
  set +m
}

# Exceeding the budget is only a warning, because a busy machine must not fail a run.
summary() { # budget_minutes
  printf '\nThe slowest files:\n'
  sort -rn "$work/times" | head -10 | while read -r seconds file; do printf '%8s s  %s\n' "$seconds" "$file"; done
  cat "$work/failures"
  [ -s "$work/failures" ] && printf '\nThe failed tests:\n' && cat "$work"/*.plain | grep -A 1 -E '^ *FAIL  ' | cut -c 1-200 | head -30
  printf '\nThe steps, in the order in which they ended:\n'
  cat "$work/steps"
  printf '\nCI took %d min %d s.\n' $((SECONDS / 60)) $((SECONDS % 60))
  grep -hE '^(Warning: this took|Tests with .* are skipped)' "$work"/*.log | sed 's/^Warning: this/Warning: npm test/; s/ The slowest files:$//' | sort -u
  ((SECONDS <= 60 * $1)) || echo "Warning: the budget of CI on two quiet cores is $1 min."
  echo "$(grep -c ^passed "$work/steps") passed, $(grep -c ^FAILED "$work/steps") failed, $(grep -c ^skipped "$work/steps") skipped"
  ! grep -q ^FAILED "$work/steps"
}

# Runs the named jobs, which are the functions `job_NAME`, or else the caller's function `all_jobs`.
main() { # budget_minutes job...
  local job pid
  for job in "${@:2}"; do
    declare -F "job_$job" >/dev/null && continue
    echo "There is no job \"$job\". Use any of: $(compgen -A function job_ | cut -c 5- | xargs)." >&2
    exit 2
  done
  if step "clean checkout" git clone --quiet --no-hardlinks . "$work/millrace" && cd "$work/millrace" &&
    step "installation" npm run --silent millrace -- --version; then
    if (($# > 1)); then lane 0 "${@:2}"; else all_jobs; fi
    for pid in "${lanes[@]}"; do wait "$pid" || record FAILED 0 "a lane was aborted before its last step"; done
    lanes=()
  fi
  summary "$1"
}
