# Every target installs what it needs and builds first. `make run` and `make test` are the two that a newcomer needs.
# With ARCH=amd64 or ARCH=arm64, build, dist, deb, image and release compile for that architecture. CROSS is empty if it is this machine's own.
ARCH    =
debian_arch = $(subst aarch64,arm64,$(subst x86_64,amd64,$(1)))
CROSS  := $(filter-out $(call debian_arch,$(shell uname -m)),$(call debian_arch,$(ARCH)))
RELEASE = $(if $(CROSS),cross-$(CROSS),release)
$(if $(filter-out amd64 arm64,$(CROSS)),$(error ARCH is $(ARCH); it must be amd64 or arm64))
$(if $(and $(CROSS),$(filter-out build dist deb image release,$(MAKECMDGOALS))),$(error ARCH=$(ARCH) works only with build, dist, deb, image and release))

PRESET ?= $(RELEASE)
PREFIX ?= /usr/local
JOBS   ?= $(shell nproc)
IP_FAMILIES ?= IPv4 IPv6
BIN     = build/$(PRESET)/bin
# Most tests wait for timers more than they compute, so two share a core. More than eight would compete for the disk.
TEST_JOBS ?= $(shell echo $$(($(JOBS) < 4 ? 2 * $(JOBS) : 8)))
RESUMING = $(if $(filter 1,$(RESUME)),--resume)
$(if $(filter-out 0 1,$(RESUME)),$(error RESUME is $(RESUME); it must be 0 or 1))

ifneq ($(filter interop,$(MAKECMDGOALS)),)
SUBJECTS := $(shell sed -n 's/^\([a-z][a-z]*\) .*/\1/p' tests/interop/parts.txt)
$(if $(filter-out $(SUBJECTS),$(PARTS)),$(error There is no part '$(filter-out $(SUBJECTS),$(PARTS))'; the parts are $(SUBJECTS)))
endif

.PHONY: help build run install unit test check interop proof lint bench e2e reference pictures dist deb image release version fmt clean
.PHONY: system packages test-packages check-packages
# The targets share one build directory, and ninja uses JOBS cores by itself.
.NOTPARALLEL:

help:
	@echo "The times are estimates for two cores, after the compilation."
	@echo "make run      build, start the quickstart on this machine, send messages through it"
	@echo "make test     the unit tests, the simulator, the two promises, and a short walk through each feature (5 min)"
	@echo "make unit     only the unit tests, or some of them: PARTS=broker_api"
	@echo "make check    the linters, and the other tests that every change must pass (15 min, and clang-tidy)"
	@echo "make interop  the long suites with clients and servers of others; PARTS=\"...\" chooses, and RESUME=1 continues a run"
	@sed -n 's/^[a-z]/                &/p' tests/interop/parts.txt
	@echo "make proof    sanitizers, seeds, fuzzing, mutants, long repetitions and emulated machines (several hours);"
	@echo "              it takes PARTS and RESUME too (docs/testing.md)"
	@echo "make build    binaries in build/release/bin; WERROR=1 turns warnings into errors"
	@echo "make install  the programs into PREFIX (default /usr/local)"
	@echo "make bench    our figures beside the Java servers; OPTIONS=--headline runs only the main goals (tests/bench/README.md)"
	@echo "make e2e      the operator on a real Kubernetes that is installed and started for it (root, micromamba),"
	@echo "              once with IPv4 and once with IPv6; IP_FAMILIES=IPv6 and PARTS=\"...\" choose (tests/e2e/README.md)"
	@echo "make reference regenerate docs/reference from the programs"
	@echo "make pictures the pictures of the dashboards and of the console in docs/, from clusters that run for four minutes"
	@echo "make dist     an archive in build/ that runs where it is unpacked"
	@echo "make deb      a Debian package in build/, with units for systemd"
	@echo "make image    the container image as an archive in build/"
	@echo "make release  all files of a release, with their checksums (docs/releasing.md)"
	@echo "              build, dist, deb, image and release take ARCH=arm64 or ARCH=amd64 to compile for another architecture"
	@echo "make version  carry a new version from CMakeLists.txt into the chart, the manifests and tests/promises"
	@echo "make lint     the house rules; format, linters and types of new files, or of those added since BASE (CONTRIBUTING.md)"
	@echo "make fmt      format the C++ files that are new or changed, and the page of the console"

system:
	@scripts/check_system.sh

# A configured build knows its tools, which `sudo make install` may not have in its PATH.
packages: system
	@[ -f build/$(PRESET)/build.ninja ] || scripts/toolchain.sh build
	@scripts/install_packages.sh build run $(if $(CROSS),cross)

test-packages: system
	@scripts/toolchain.sh build test
	@scripts/install_packages.sh build run test
	@scripts/python.sh -c pass

check-packages: system
	@scripts/toolchain.sh build test check
	@scripts/install_packages.sh build run test check image release
	@scripts/python.sh -c pass

build: packages
	@scripts/build.sh $(PRESET) $(JOBS) binaries

run: build
	@$(BIN)/millrace up --demo --dir build/run

install: build
	@scripts/install.sh "$(DESTDIR)$(PREFIX)" $(BIN)

unit: test-packages
	@scripts/build.sh $(PRESET) $(JOBS) $(or $(PARTS:%=%_test),unit_tests)
	@scripts/ctest_twice.sh build/$(PRESET) --parallel $(JOBS) -R "^unit(_check)?/($$(echo '$(or $(strip $(PARTS)),.*)' | tr ' ' '|'))$$"

test: test-packages
	@scripts/build.sh $(PRESET) $(JOBS) quick_tests
	@scripts/ctest_twice.sh build/$(PRESET) --label-regex '^quick$$' --parallel $(TEST_JOBS)

# clang-tidy runs after the tests and not among them, because it takes all cores for minutes. Without the git history it is skipped.
check: check-packages
	@scripts/build.sh $(PRESET) $(JOBS) all
	@scripts/with_test_tools.sh scripts/ctest_twice.sh build/$(PRESET) --label-exclude '^(quick|long)$$' --parallel $(TEST_JOBS)
	@timeout --foreground --verbose 1200 scripts/python.sh scripts/lint.py clang_tidy --changed --build build/$(PRESET) --jobs $(JOBS) || { [ $$? = 77 ] && [ "$$CI" != true ]; }

interop: check-packages
	@scripts/install_packages.sh interop
	@scripts/build.sh $(PRESET) $(JOBS) all
	@scripts/with_test_tools.sh scripts/python.sh scripts/interop.py build/$(PRESET) $(PARTS) --jobs $$((($(TEST_JOBS) + 1) / 2)) $(RESUMING)

proof: check-packages
	@$(if $(filter soak emulated,$(or $(PARTS),soak)),scripts/install_packages.sh interop cross)
	@scripts/with_test_tools.sh scripts/python.sh scripts/proof.py $(PARTS) --jobs $(JOBS) $(RESUMING) $(OPTIONS)

lint: check-packages
	@scripts/build.sh $(PRESET) $(JOBS) all
	@scripts/python.sh tests/tidy/tidy.py
	@scripts/python.sh scripts/lint.py --build build/$(PRESET) $(if $(filter-out all,$(BASE)),--baseline $(BASE))

bench: check-packages
	@scripts/build.sh $(PRESET) $(JOBS) all
	@tests/bench/run.sh $(BIN) $(OPTIONS)

e2e: build
	@scripts/toolchain.sh e2e
	@scripts/install_packages.sh image e2e
	@status=0; for family in $(IP_FAMILIES); do \
	  CLUSTER_IP_FAMILY=$$family scripts/python.sh tests/e2e/run.py $(if $(PARTS),--parts $(PARTS)) || status=$$?; \
	  [ $$status -le 1 ] || break; \
	done; exit $$status

reference: build check-packages
	@scripts/python.sh scripts/reference.py $(BIN)

pictures: build check-packages
	@scripts/install_packages.sh pictures
	@scripts/python.sh scripts/dashboard_pictures.py $(BIN)
	@scripts/python.sh scripts/console_picture.py $(BIN)

dist: build
	@scripts/dist.sh build/$(RELEASE)/bin

deb: build
	@scripts/deb.sh build/$(RELEASE)/bin

image: build
	@scripts/install_packages.sh image
	@scripts/image.sh "" build/$(RELEASE)/bin build/millrace-image$(CROSS:%=-%).tar

release: build
	@scripts/toolchain.sh release
	@scripts/install_packages.sh image release
	@scripts/release.sh build/$(RELEASE)/bin

version: reference
	@scripts/install_packages.sh release
	@scripts/render_manifests.sh $(BIN)/millrace-operator
	@scripts/python.sh tests/promises/offered.py $(BIN) --record .
	@scripts/python.sh tests/promises/version.py $(BIN) --record

fmt: check-packages
	@{ scripts/lint.py --list; git diff --name-only --diff-filter=d HEAD; } | grep -E '\.(cc|h)$$' | sort -u | xargs -r clang-format-19 -i
	@"$$(scripts/javascript_tools.sh)/biome" check --write console/assets

clean:
	rm -rf build
