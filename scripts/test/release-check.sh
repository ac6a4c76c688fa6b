#!/usr/bin/env bash
# Runs the release list of CONTRIBUTING.md. After a failure or an interrupt, the next run leaves out the steps that have passed.
#
#   scripts/test/release-check.sh [PAGE [FOLDER]]     FOLDER keeps the progress and each step's output; FRESH=1 starts over
set -euo pipefail
cd "$(dirname "$0")/../.."

page=${1:-CONTRIBUTING.md}
folder=${2:-.build/release-check}
# shellcheck disable=SC2016 # the fence of a code block
mapfile -t steps < <(sed -n '/^<!-- executed by make release-check -->/,/^```\s*$/{/^<!--\|^```/d;s/\s*#.*//;s/\r$//;/./p}' "$page")
[ ${#steps[@]} -gt 0 ] || { echo "release-check: $page has no release list" >&2; exit 1; }

mkdir -p "$folder"
passed=$folder/passed # a line for each step: commit, tab, command
[ -z "${FRESH:-}" ] || rm -f "$passed"
touch "$passed"
commit=$(git describe --always --dirty)
# With CI, a test fails if this machine cannot run it.
export CI=1

for number in "${!steps[@]}"; do
  step=${steps[number]}
  title="release-check [$((number + 1))/${#steps[@]}] $step"
  if cut -f 2- "$passed" | grep -xF -- "$step" >/dev/null; then
    echo "$title: passed earlier"
    continue
  fi
  echo "$title"
  log=$folder/$((number + 1)).log
  if ! bash -euo pipefail -c "$step" </dev/null 2>&1 | tee "$log" || grep 'NOT TRIED' "$log" >&2; then
    echo "$title: FAILED, see $log. \`make release-check\` resumes here; FRESH=1 starts over." >&2
    exit 1
  fi
  printf '%s\t%s\n' "$commit" "$step" >>"$passed"
done
echo "release-check: all steps have passed, at these commits:"
cat "$passed"
earlier=$(cut -f 1 "$passed" | grep -cvxF "$commit") && echo "warning: $earlier of them did not run at $commit; FRESH=1 runs all"
mv "$passed" "$folder/result"
