#!/usr/bin/env bash
# usage: scripts/check/literals.sh PROGRAM...     optimized, in their build folder
# Swift 6.3 names a constant array literal by its function and a number. Another module that inlines the function can number
# its literals in another order, and the linker keeps one for each name. This compares their bytes, but not what they point to.
set -euo pipefail

for program; do
  found=$(xargs objdump -ht <"$program.product/Objects.LinkFileList" |
    awk 'sub(/: +file format .*/, "") { file = $0 }
      $NF ~ /^2\*\*/ { starts[$2] = $6 }
      $2 == "w" && $4 !~ /^\.bss/ && $NF ~ /Tv[0-9]*_r?$/ { print $NF, starts[$4], $1, $5, file }' |
    while read -r name start offset size file; do
      bytes=$(od -An -v -tx1 -j $((0x$start + 0x$offset)) -N $((0x$size)) "$file") || exit
      echo "$name ${bytes//[[:space:]]/}"
    done | LC_ALL=C sort -u | cut -d' ' -f1 | uniq -d | swift demangle --simplified)
  [ -z "$found" ] || { printf 'literals: %s mixes these up; keep one array literal in their function:\n%s\n' "$program" "$found" >&2; exit 1; }
done
