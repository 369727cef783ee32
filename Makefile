# Each target says what it does in `make help`. The checks themselves live in .ci, so that a developer and the
# continuous integration run the same lines.

.DEFAULT_GOAL := help
.PHONY: help check fmt test peers fuzz fuzz-short crash kernel soak soak-pair soak-minio soak-seaweedfs soak-send upgrade alerts kafka-clients kafka-faults bench bench-kafka page screenshot bench-table bench-chart bench-quick bench-find bench-against baseline demo man dist deb dist-test deploy-test cross ci clean

BENCHTIME ?= 1s
OUT ?= bench/results
COMMIT ?= HEAD

help: ## Show this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

check: ## Format, vet, lint, layering, released API, tests at their whole size and race tests: run it before you send a change
	AOF_TESTS=whole RACE_ALL=1 .ci/run modules format vet lint layering api whole crash race

fmt: ## Format the way `make check` wants it
	.ci/linter fmt

test: ## All tests of this module, small: AOF_TESTS=whole make test takes them at their whole size
	go test ./...

peers: ## Tests that build other people's programs: a real S3 server, and the logs in the benchmarks
	.ci/run peers

fuzz: ## Fuzz every target for twenty million inputs: some ten minutes each
	.ci/fuzz 20000000x

fuzz-short: ## Fuzz every target for a million inputs
	.ci/fuzz 1000000x

crash: ## The simulator's long run: a million crash points
	AOF_TESTS=long CRASH_TIMEOUT=12h .ci/run crash

kernel: ## Real kernels, long (root): kill -9, ext4 and XFS shut down under load, EIO, ENOSPC
	AOF_TESTS=long KERNEL_TIMEOUT=12h .ci/run kernel

soak: soak-pair ## Two hours of mixed load, kills and full disks (root; without, no full disks): AOF_SOAK=1m make soak is shorter
	AOF_SOAK=$${AOF_SOAK:-2h} go test -count=1 -v -timeout 0 -run '^TestHoursOfMixedLoad' ./test/kernel

soak-pair: ## The first part of soak: 200 takeovers of a pair over a real S3 server (root; without, a proxy cuts the lines)
	cd object/s3/s3test && AOF_SOAK=$${AOF_SOAK:-2h} go test -count=1 -v -timeout 0 -run '^TestAPairIsTakenOver'

soak-minio: ## 30 failovers of a pair over the minio on PATH: AOF_TAKEOVERS=3 is shorter
	AOF_SOAK_SERVER=minio AOF_TAKEOVERS=$${AOF_TAKEOVERS:-30} $(MAKE) soak-pair

soak-seaweedfs: ## The same over SeaweedFS, with the weed on PATH
	AOF_SOAK_SERVER=weed AOF_TAKEOVERS=$${AOF_TAKEOVERS:-30} $(MAKE) soak-pair

soak-send: ## Forty stores send to a server for ten minutes, while they are killed, cut off and lose disks: AOF_SOAK=1m is shorter
	SOAK_SEND=$${AOF_SOAK:-10m} go test -count=1 -v -timeout 0 -run '^TestSendersThatAreKilled' ./aofcmd

alerts: ## Run the alerts of ops/prometheus on stores to which it does what each is about; builds Prometheus first
	.ci/run alerts

kafka-clients: ## Seven Kafka clients and franz-go's own tests against a real server (needs Node, and micromamba or AOF_KAFKA_PYTHON)
	.ci/run kafka-all

kafka-faults: ## Kafka clients through kills, failovers, a full disk, damage and bad input, at the whole size
	cd test/kafka && AOF_TESTS=whole go test -count=1 -v -timeout 20m -run 'Fault|BadInput' .

upgrade: ## Kill this version at each step of taking over a store of each release, and mix their servers and clients (Linux; needs the whole history)
	AOF_UPGRADE=1 go test -count=1 -v -timeout 0 -run '^TestUpgrade$$' ./test/released

page: ## Load time of the web UI with 1, 100 and 10,000 streams, and its size
	AOF_PAGE=paint .ci/run page

screenshot: ## Write docs/images/web-ui.png, the README's picture of the web UI, from a real pair (needs Node and Chromium)
	cd internal/page/browser && { test -d node_modules || npm ci; } && node screenshot.js $(abspath docs/images/web-ui.png)

bench: ## Benchmarks of the packages, then every row of docs/dev/benchmarks.md, about three hours; OUT=dir for the report
	go test -run '^$$' -bench . -benchmem -benchtime $(BENCHTIME) ./...
	cd bench && GOWORK=off go run . -out $(abspath $(OUT))

bench-table: bench-quick bench-find bench-kafka ## Measure every row of docs/benchmarks.md, in half an hour
	cd bench && GOWORK=off go run . -quick -rows P8 -pairs 5 -out ''
	go test ./test/consume -run '^$$' -bench . -benchtime 7x

bench-chart: ## Draw docs/images/benchmarks.svg from the table of docs/benchmarks.md
	go test ./docs -count=1 -run TestTheChartShowsTheTableOfBenchmarks -draw

bench-quick: ## New stores beside other logs, in ten minutes; OUT=dir for the report
	cd bench && GOWORK=off go run . -quick -rows PEERS -pairs 3 -out $(abspath $(OUT))

bench-find: ## aof cat --find beside zstd -dc | grep, in 1 GiB of packed lines: five minutes
	go test ./aofcmd -run '^$$' -bench '^BenchmarkFind$$' -benchtime 5x -timeout 30m -find-mib 1024

bench-kafka: ## The Kafka listener beside franz-go's kfake and the HTTP API
	cd test/kafka && go test -tags all -run '^$$' -bench . -benchtime 1x -timeout 20m .

bench-against: ## Is anything slower than at COMMIT (HEAD)? BENCHFLAGS='-rows P2,P3 -quick -pairs 20' is shorter
	cd bench && GOWORK=off go run -tags alone . -against $(COMMIT) -out $(abspath $(OUT)) $(BENCHFLAGS)

baseline: ## At the commit of a release: write down the API, the command and the routes that later versions have to keep
	cd test/api && GOWORK=off go run . -release
	go test -count=1 -run 'KeepsWhatWasReleased$$' ./aofcmd ./aofhttp -release

demo: ## Append, follow, kill, recover, verify, on this machine's own files
	go run ./cmd/demo

man: ## Write the manual pages of the command into man/man1
	go run ./cmd/aof man man/man1

dist: ## Make the packages of this commit in dist/: archives for each platform, Debian packages, their sums
	cd ops/dist && GOWORK=off go run . -out $(abspath dist)

deb: ## Make only the Debian package and the archive for this machine's processor
	cd ops/dist && GOWORK=off go run . -out $(abspath dist) -only linux/$$(go env GOHOSTARCH)

dist-test: ## Make them from this tree, twice, install them and use them (root on Debian for all of it)
	.ci/run dist

deploy-test: ## Validate ops/compose and ops/kubernetes, and run them as processes; needs docker-compose, weed and haproxy
	cd ops/deploy && PATH=$$PATH:/usr/sbin GOWORK=off go test -count=1 -v ./...

cross: ## Compile for linux/arm64, darwin and windows
	.ci/run cross

ci: ## Everything .ci/run does
	.ci/run

clean: ## Remove what builds and tools left behind
	rm -rf .cache aof dist internal/page/browser/node_modules test/kafka/testdata/node_modules
