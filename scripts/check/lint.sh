#!/usr/bin/env bash
# Runs one linter on the files that scripts/check/lint-exempt.txt does not list. Writes nothing.
#
#   scripts/check/lint.sh ruff|shellcheck|mypy
set -euo pipefail
cd "$(dirname "$0")/../.."

# sources <extension> <pattern of a #! line> <folder>: also files that git does not have yet.
sources() {
  local file
  git -c core.quotePath=off ls-files -co --exclude-standard -- "$3" | while IFS= read -r file; do
    if [[ -f $file ]] && { [[ $file == *."$1" ]] || { [[ -x $file ]] && head -n 1 "$file" | grep -qE "^#!.*$2"; }; }; then
      grep -qxF "$file" scripts/check/lint-exempt.txt || echo "$file"
    fi
  done
}

tools=.tools/venv/bin
case ${1:-} in
ruff) sources py python . | xargs -r -d '\n' $tools/ruff check --no-cache --quiet ;;
shellcheck) sources sh '[/ ](ba|da)?sh\b' . | xargs -r -d '\n' shellcheck --external-sources ;;
mypy)
  # Exempt modules are read for their types, and not reported.
  sources py python Sources/Client/Python/distlog |
    xargs -r -d '\n' $tools/mypy --strict --python-version 3.10 --follow-imports silent --cache-dir /dev/null
  ;;
*)
  echo "usage: $0 ruff|shellcheck|mypy" >&2
  exit 64
  ;;
esac
