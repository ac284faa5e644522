#!/usr/bin/env bash
# Tests the status page in headless Chromium; see test/page.
# Screenshots go to KUBERELAY_SCREENSHOTS, by default bin/screenshots.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

have_chromium || missing "the status page cannot be tested without ${CHROMIUM:-chromium} (Debian: apt-get install chromium; or set CHROMIUM to another one's path)"
KUBERELAY_SCREENSHOTS=$(mkdir -p "${KUBERELAY_SCREENSHOTS:-bin/screenshots}" && cd "${KUBERELAY_SCREENSHOTS:-bin/screenshots}" && pwd)
export KUBERELAY_SCREENSHOTS
echo "screenshots: $KUBERELAY_SCREENSHOTS"
go test -json -tags=page -count=1 "$@" ./test/page | go run ./internal/tools/testcount
