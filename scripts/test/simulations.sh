#!/usr/bin/env bash
# The simulator's part of CI, or with `long`, of `make test-long`.
#
#   scripts/test/simulations.sh FOLDER [long]     FOLDER has the simulator's own build
set -euo pipefail

export DISTLOG_BIN_DIR=${1:?the folder of distlog-sim}
simulate() { "$DISTLOG_BIN_DIR/distlog-sim" "$@"; }
each_seed() { xargs -n 1 -P "$(nproc)" "$DISTLOG_BIN_DIR/distlog-sim" "$@" --seed; }

if [ "${2:-}" != long ]; then
  "$DISTLOG_BIN_DIR/distlogPackageTests.xctest" 2>&1 | grep -v '◇'
  if scripts/check/no-mutants.sh "$DISTLOG_BIN_DIR/distlog-sim" 2>/dev/null; then echo 'no-mutants.sh misses the mutants of distlog-sim' >&2; exit 1; fi
  simulate --seconds 20 --seeds 150 --mutants
  simulate --seconds 20 --seed 101 --seeds 22
  for profile in history groups producers topics space; do simulate --seconds 20 --seeds 2 --profile $profile; done
  simulate --seconds 10 --seed 1800000001 --seeds 1 --profile groups # both of Kafka's group protocols
  simulate --seconds 10 --seeds 8 --profile compaction
  simulate --seconds 8 --seed 9 --seeds 4 --profile transactions
  simulate --seconds 20 --seed 28 --seeds 1 --profile transactions # a timeout is due while no majority has space
  simulate --seconds 10 --seeds 6 --profile queues
  simulate --seconds 10 --seed 2000000006 --seeds 2 --profile queues # with a bucket
  simulate --seconds 8 --seed 2 --seeds 1 --profile drain
  simulate --seconds 12 --seed 2 --seeds 3 --profile skew
  simulate --seconds 10 --seed 7 --seeds 5 --profile guards
  simulate --seconds 16 --seed 5 --seeds 2 --profile holds
  simulate --seconds 10 --seeds 5 --profile bucket
  simulate --seconds 8 --nodes 3 --seed 13 --seeds 1 --profile bucket # a snapshot skips evicted entries
  simulate --seconds 10 --seeds 10 --profile prefix
  simulate --seconds 10 --seed 1000000000 --seeds 4 # from this seed on, followers waive commit notices
  # From this seed on, users change, and leaders answer before their own write.
  for profile in trims space bucket members; do simulate --seconds 10 --seed 1800000000 --seeds 2 --profile $profile; done
  simulate --seconds 15 --seeds 8 --profile slow
  simulate --seconds 15 --seed 1900000000 --seeds 4 --profile sick
  # From this seed on, the servers' retentions differ, and a group holds only tombstones.
  for profile in clocks compaction; do simulate --seconds 15 --seed 2300000001 --seeds 1 --profile $profile; done
  # From this seed on, erasures sweep the files and the bucket.
  for profile in compaction bucket; do simulate --seconds 10 --seed 2600000000 --seeds 1 --profile $profile; done
  exit
fi

simulate --seconds 20 --seeds 500
simulate --seconds 20 --seed 1000000000 --seeds 100
simulate --seconds 20 --seed 1800000000 --seeds 100
simulate --seconds 20 --seeds 20 --profile history
simulate --seconds 20 --seeds 60 --profile groups
simulate --seconds 20 --seeds 20 --profile producers
simulate --seconds 20 --seeds 40 --profile topics
simulate --seconds 20 --seeds 100 --profile compaction
simulate --seconds 20 --seeds 100 --profile transactions
simulate --seconds 20 --seed 2000000000 --seeds 100 --profile queues
simulate --seconds 20 --seed 2100000000 --seeds 24 --profile drain
simulate --seconds 20 --seed 2100000000 --seeds 100 --profile skew
simulate --seconds 20 --seeds 100 --profile guards
simulate --seconds 20 --seeds 40 --profile holds
simulate --seconds 20 --seeds 100 --profile bucket
simulate --seconds 20 --seeds 200 --profile prefix
simulate --seconds 20 --seeds 100 --profile slow
simulate --seconds 20 --seed 1900000000 --seeds 100 --profile sick
for profile in compaction transactions bucket; do simulate --seconds 20 --seed 2600000000 --seeds 30 --profile $profile; done

# Seeds that once found a bug. Those of shorter runs are in SimulationTests.
each_seed <<<'411165 415994 500063 600058 606374 700983 701356 800046 800092 816318 1100197 1100653 1300660 2000949 2201295
  2401802 2601084 2602935 2603639 2303480 2204094 2901186 3000374 3004169 3004724 3034236 3132503 3201030 3530564 5000162'
each_seed <<<'3000000197 3000000235 3000000883'
each_seed --seconds 20 <<<'900016 900150 900325 900372 1001852 1003093 1003255 1003263'
each_seed --profile space <<<'5100042 5200125 5200196 5200207'
each_seed --profile space --seconds 20 <<<'9200019 9200304 9201539 9202127'
each_seed --profile producers <<<'7001020 7001021'
each_seed --profile transactions --seconds 8 <<<'11'
each_seed --profile compaction --seconds 20 <<<'1100001072'
each_seed --profile bucket --seconds 20 <<<'1100001084 1100001171 1100001253 1100001423 1798790590'
each_seed --profile prefix --seconds 10 <<<'10 11 21 27 60' # a cluster takes the claim of its copy for its own
each_seed --profile prefix --seconds 10 <<<'28' # a take-over follows an owner without a restore point
each_seed --profile prefix --seconds 10 <<<'1 41' # an object is suspected while rehearsals fail
each_seed <<<'1799000239' # a delayed upload brings back an expired manifest
each_seed <<<'1799000349' # a full follower holds a snapshot from before the deletions
each_seed <<<'1799001031' # a snapshot takes longer to send than a segment to fill
each_seed <<<'1799001018' # a server of an older level fetches sorted pieces
each_seed <<<'1799001079' # packing removes the part in which a reader has begun
each_seed <<<'1799420197' # a reader passes a start that is not looked up yet
each_seed <<<'1799420138' # a start from an older level lacks the place of the last deleted record
each_seed <<<'1799001049' # a new leader replaces an entry in the last space of a full disk
each_seed <<<'1799410036' # a former owner's last manifest is deleted before its entry commits
each_seed --profile space <<<'1799224004 1799232014' # a snapshot leaves no room for the next checkpoint
each_seed --profile space <<<'1799310288' # waiting entries take the space of a reserve that shrinks
each_seed --profile compaction --seconds 20 <<<'1798890038' # a backup without a state begins after the first entries
each_seed --profile prefix --seconds 20 <<<'1798890047' # an object is damaged twice
each_seed --seconds 20 <<<'1902000492' # a reader starts at an open transaction before a log's start is looked up
each_seed <<<'2270105907' # commits wait for a follower that has no space for the last pack before its snapshot
each_seed <<<'2400000187' # a recovery finds a compacted record at the end of the last part before a gap
each_seed <<<'2400000148' # a commit comes after its transaction has timed out, on a full disk
each_seed --profile space <<<'2700000123' # a follower takes a larger snapshot for as small as its old state
