# shellcheck shell=bash
# Sourced by .ci/run and .ci/nightly, which set tier, run their checks as steps, and end with a summary.

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
touch "$work/counts" "$work/skips"
unset KUBEBUILDER_ASSETS # The lab runs the newest version; the check matrix has the others.

# step NAME COMMAND... runs a command, and records its time, its counts of tests, and the names
# of what it skipped. A command that prints no counts is one test.
step() {
	local name=$1 begin=$SECONDS verdict=ok
	shift
	echo "=== $name"
	"$@" | tee "$work/$name.log" || verdict=FAILED
	echo "=== $name: $verdict after $((SECONDS - begin)) s"
	awk -v name="$name" -v verdict="$verdict" -v seconds=$((SECONDS - begin)) '
		/^[0-9]+ passed, [0-9]+ failed(, [0-9]+ skipped)?$/ { passed += $1; failed += $3; counted = 1 }
		END {
			if (verdict != "ok" && !failed) failed = 1
			if (verdict == "ok" && !counted) passed = 1
			print name, passed + 0, failed + 0, seconds
		}' "$work/$name.log" >>"$work/counts"
	# The first form is that of go test -v and of testcount, the second that of the scripts.
	sed -nE -e "s/^ *--- SKIP: ([^ ]+ )?((Test|Fuzz)[^ ]*).*/$name \2/p" -e "s/^skipped: /$name /p" \
		"$work/$name.log" | sort -u >>"$work/skips"
}

# summary prints each step's result and then the count of all tests. It fails if a step has
# failed, or has skipped something that .ci/expected-skips does not name for this tier.
summary() {
	echo "=== summary after $SECONDS s"
	awk -v tier="${tier:?}" '
		FILENAME == ARGV[1] { if (sub("^" tier " ", "")) expected[$0] = 1; next }
		FILENAME == ARGV[2] {
			if ($0 in expected) { skipped++; delete expected[$0] }
			else { unexpected[$1]++; lines = lines tier " " $0 "\n" }
			next
		}
		{
			verdict = ($3 || unexpected[$1]) ? "FAILED" : "ok"
			printf "%-6s %-14s %5d s %6d passed, %d failed", verdict, $1, $4, $2, $3
			print (unexpected[$1] ? ", " unexpected[$1] " skipped unexpectedly" : "")
			passed += $2; failed += $3 + unexpected[$1]; ok[$1] = !$3
		}
		END {
			for (line in expected) {
				split(line, words)
				if (ok[words[1]]) print "no longer skipped, so remove it from .ci/expected-skips: " tier " " line
			}
			if (lines) printf "These were skipped. Provide what they need, or add these lines to .ci/expected-skips:\n%s", lines
			printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped
			exit (failed > 0)
		}' .ci/expected-skips "$work/skips" "$work/counts"
}
