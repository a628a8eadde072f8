# Every target installs what it needs and builds first. `make run` and `make test` are the two that a newcomer needs.
# With ARCH=amd64 or ARCH=arm64, build, dist, deb and image compile for that architecture. CROSS is empty if it is this machine's own.
ARCH    =
CROSS  := $(filter-out $(shell dpkg --print-architecture),$(subst aarch64,arm64,$(subst x86_64,amd64,$(ARCH))))
RELEASE = $(if $(CROSS),cross-$(CROSS),release)
$(if $(filter-out amd64 arm64,$(CROSS)),$(error ARCH is $(ARCH); it must be amd64 or arm64))
$(if $(and $(CROSS),$(filter-out build dist deb image,$(MAKECMDGOALS))),$(error ARCH=$(ARCH) works only with build, dist, deb and image))

PRESET ?= $(RELEASE)
PREFIX ?= /usr/local
JOBS   ?= $(shell nproc)
IP_FAMILIES ?= IPv4 IPv6
BIN     = build/$(PRESET)/bin

.PHONY: help build run install test interop proof lint bench e2e reference pictures dist deb image fmt packages test-packages clean

help:
	@echo "make run      build, start the quickstart on this machine, send messages through it"
	@echo "make test     build and run the tests that every change must pass; interop, proof and e2e run the others"
	@echo "make interop  the long suites: clients, brokers and tests of others on ensembles of ours"
	@echo "make proof    sanitizers, new seeds, fuzzing, mutants and losses of power; PARTS=\"...\" chooses (docs/testing.md)"
	@echo "make build    binaries in build/release/bin"
	@echo "make install  the programs into PREFIX (default /usr/local)"
	@echo "make bench    our figures beside the Java servers; OPTIONS=--headline runs only the main goals (docs/performance.md)"
	@echo "make e2e      the operator on a real Kubernetes that is installed and started for it (root, micromamba, pip),"
	@echo "              once with IPv4 and once with IPv6; IP_FAMILIES=IPv6 chooses one"
	@echo "make reference regenerate docs/reference from the programs"
	@echo "make pictures the pictures of the dashboards and of the console in docs/, from clusters that run for four minutes"
	@echo "make dist     an archive in build/ that runs where it is unpacked"
	@echo "make deb      a Debian package in build/, with units for systemd"
	@echo "make image    the container image as an archive in build/"
	@echo "              build, dist, deb and image take ARCH=arm64 or ARCH=amd64 to compile for another architecture"
	@echo "make lint     the house rules; format, linters and types of new files, or of those added since BASE (CONTRIBUTING.md)"
	@echo "make fmt      format the C++ files that are new or changed, and the page of the console"

packages:
	@scripts/install_packages.sh build run $(if $(CROSS),cross)

test-packages:
	@scripts/install_packages.sh build run test image

build: packages
	@scripts/build.sh $(PRESET) $(JOBS) binaries

run: build
	@$(BIN)/millrace up --demo --dir build/run

install: build
	@scripts/install.sh "$(DESTDIR)$(PREFIX)" $(BIN)

# Most of these tests wait for timers more than they compute, so four share two cores.
test: test-packages
	@scripts/build.sh $(PRESET) $(JOBS) all
	@scripts/test.sh $(PRESET) --label-exclude long --parallel 4

interop: test-packages
	@scripts/install_packages.sh interop cross
	@scripts/build.sh $(PRESET) $(JOBS) all
	@scripts/test.sh $(PRESET) --label-regex long --parallel 2

proof: test-packages
	@scripts/proof.py $(PARTS) --jobs $(JOBS) $(OPTIONS)

lint: test-packages
	@scripts/build.sh $(PRESET) $(JOBS) all
	@python3 tests/tidy/tidy.py
	@scripts/lint.py --build build/$(PRESET) $(if $(filter-out all,$(BASE)),--baseline $(BASE))

bench: test-packages
	@scripts/build.sh $(PRESET) $(JOBS) all
	@tests/bench/run.sh $(BIN) $(OPTIONS)

e2e: build
	@scripts/install_packages.sh image e2e
	@for family in $(IP_FAMILIES); do CLUSTER_IP_FAMILY=$$family PYTHONPATH="$(CURDIR)/tests" tests/e2e/run.py || exit; done

reference: build
	@scripts/install_packages.sh test
	@PYTHONPATH="$(CURDIR)/tests" scripts/reference.py $(BIN)

pictures: build
	@scripts/install_packages.sh test pictures
	@PYTHONPATH="$(CURDIR)/tests" scripts/dashboard_pictures.py $(BIN)
	@PYTHONPATH="$(CURDIR)/tests" scripts/console_picture.py $(BIN)

dist: build
	@scripts/dist.sh build/$(RELEASE)/bin

deb: build
	@scripts/deb.sh build/$(RELEASE)/bin

image: build
	@scripts/install_packages.sh image
	@scripts/image.sh "" build/$(RELEASE)/bin build/millrace-image$(CROSS:%=-%).tar

fmt:
	@{ scripts/lint.py --list; git diff --name-only --diff-filter=d HEAD; } | grep -E '\.(cc|h)$$' | sort -u | xargs -r clang-format-19 -i
	@"$$(scripts/javascript_tools.sh)/biome" check --write console/assets

clean:
	rm -rf build
