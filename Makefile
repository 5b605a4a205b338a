# Entry points. meson does the work; `make help` lists the targets.
BUILD = build
MESON = CC=$$(tools/compiler) meson
SET_UP_PROGRAMS = test -e $(BUILD)/build.ninja || \
	$(MESON) setup -Dtests=disabled -Dbench=disabled $(BUILD)
SET_UP_BENCH = test -e build-bench/build.ninja || \
	$(MESON) setup --buildtype=release -Db_ndebug=true build-bench
# `make run` may have configured the directory without tests.
SET_UP_TESTS = $(MESON) $(if $(wildcard $(BUILD)/build.ninja),configure,setup) \
	-Dtests=enabled -Dbench=enabled $(BUILD)
# Only the command line sets these: WSL, for one, exports NAME.
NAME =
VALUES =
APP =
SCALE =
MEMORY =
STEPS =
BASE =
LIST =
PACKAGES =

.PHONY: help run test test-changed test-long test-programs soak lint docs bench headline exercise \
	case deb deb-test image image-test hardware-test kafka-test release-check clean packages root

help:
	@echo 'make run    build the programs and run a demonstration until Ctrl-C'
	@echo 'make test   build everything and run the tests (as root: they create network namespaces)'
	@echo 'make test-changed  run the tests that your change can break; [BASE=A or A..B] [LIST=1]'
	@echo 'make test-long  run the remaining tests: long scenarios, benchmarks and exercises'
	@echo 'make soak   put a busy site'\''s load on the programs (as root); [SCALE=10] [MEMORY=32MiB]'
	@echo 'make lint   run the style checks and the linters'
	@echo 'make docs   build the manual as a searchable site in build-docs'
	@echo 'make bench  build with optimization and run the benchmarks beside the peers'
	@echo 'make headline  measure and rewrite the performance page; [VPP=/usr] [DPVS=DIR]'
	@echo 'make exercise  list the tuning exercises; with NAME=... [VALUES=...], run one'
	@echo 'make case   list the case studies; with NAME=..., run one; APP=mine.py grades your own'
	@echo 'make deb    build Debian packages in build-deb; `make deb-test` tests them in a bare root'
	@echo 'make image  build a container image on Debian 13 (as root); `make image-test` tests it'
	@echo 'make hardware-test  run the packages on emulated NICs and disks, in QEMU (as root)'
	@echo 'make kafka-test  test the log with Apache Kafka and its clients (as root; Go, Java, Maven)'
	@echo '.ci/run     the gate for every change: sanitizers, make test and the linters (as root)'
	@echo 'make release-check  run all that .ci/run leaves out (as root, hours); [STEPS="long soak"]'
	@echo 'make clean  remove the build directories'
	@echo
	@echo 'These targets install the Debian packages that they need, as packages.txt lists them.'

run:
	@tools/install-packages run
	@$(SET_UP_PROGRAMS)
	@ninja -C $(BUILD) programs
	@tools/demo $(BUILD)

test: test-programs
	@tools/run-tests $(BUILD) --no-suite long $(ARGS)

test-changed: $(if $(LIST),,root)
	@$(if $(LIST),,tools/install-packages test)
	@grep -qs weir:tidy $(BUILD)/meson-info/intro-tests.json || $(SET_UP_TESTS)
	@/usr/bin/python3 -B tests/tidy/changed.py $(BUILD) --base='$(BASE)' \
		$(if $(LIST),--list) $(ARGS)

test-long: test-programs
	@tools/install-packages test-long
	@tools/run-tests $(BUILD) --suite long --logbase testlog-long $(ARGS)

test-programs: root
	@tools/install-packages test
	@$(SET_UP_TESTS)
	@ninja -C $(BUILD)

soak: root
	@tools/install-packages test
	@$(SET_UP_BENCH)
	@ninja -C build-bench programs member/weir-member
	@/usr/bin/python3 -B tests/soak/run.py build-bench $(if $(SCALE),--scale $(SCALE)) \
		$(if $(MEMORY),--memory $(MEMORY)) $(ARGS)

lint:
	@tools/install-packages lint
	@/usr/bin/python3 -B tests/tidy/tidy.py
	@tools/lint

docs:
	@tools/install-packages docs
	@tools/build-docs build-docs

bench:
	@tools/install-packages bench
	-@bench/fetch-peers
	@$(SET_UP_BENCH)
	@ninja -C build-bench
	@bench/run build-bench

headline:
	@tools/install-packages bench
	-@bench/fetch-peers
	@$(SET_UP_BENCH)
	@ninja -C build-bench
	@test -e build-portable/build.ninja || $(MESON) setup --buildtype=release -Db_ndebug=true \
		-Dcpu=$(if $(filter aarch64,$(shell uname -m)),armv8-a+crc,x86-64-v3) build-portable
	@ninja -C build-portable bench/packet_bench
	@bench/headline build-bench --portable=build-portable $(if $(VPP),--vpp="$(VPP)") \
	  $(if $(DPVS),--dpvs="$(DPVS)") $(ARGS)

exercise:
ifeq ($(NAME),)
	@bench/exercise
else
	@bench/exercise --check '$(NAME)'
	@tools/install-packages exercise
	@$(SET_UP_TESTS)
	@ninja -C $(BUILD) programs bench/pktgen/weir-pktgen bench/macro/log-clients \
		bench/macro/http3/http3-load tests/controlplane/check-history
	@bench/exercise '$(NAME)' '$(VALUES)' --build $(BUILD)
endif

# The student's file as one word of the shell. Some shells leave a ~ after = as it is.
APP_FILE = '$(subst ','\'',$(patsubst ~/%,$(HOME)/%,$(APP)))'

case:
ifeq ($(NAME),)
	@bench/case
else ifneq ($(and $(APP),$(shell test -e $(APP_FILE) || echo new)),)
	@bench/case '$(NAME)' --starter $(APP_FILE)
else
	@bench/case --check '$(NAME)' $(if $(APP),--app $(APP_FILE))
	@tools/install-packages case
	@$(SET_UP_PROGRAMS)
	@ninja -C $(BUILD) programs
	@bench/case '$(NAME)' $(if $(APP),--app $(APP_FILE)) --build $(BUILD) $(ARGS)
endif

deb:
	@tools/install-packages deb
	@tools/build-deb

deb-test: root deb
	@tools/install-packages deb-test
	@tests/packaging/run build-deb

# tools/on-debian13 leaves the image here, unless this machine runs Debian 13.
NESTED_IMAGE = build-debian13/builds/build-deb/weir-image.tar

image: root
	@tools/on-debian13 sh -c 'make deb && tools/install-packages image && \
		tools/build-image build-deb $(PACKAGES)'
	@test ! -e $(NESTED_IMAGE) || mv $(NESTED_IMAGE) build-deb

image-test: root image
	@tools/install-packages image-test
	@tests/packaging/run build-deb/weir-image.tar

hardware-test: root deb
	@tools/install-packages hardware-test
	@tests/hardware/make-image
	@/usr/bin/python3 -B tests/hardware/run.py $(ARGS)

kafka-test: root
	@tools/install-packages test
	@$(SET_UP_TESTS)
	@ninja -C $(BUILD) programs
	@tests/kafka/run $(BUILD)

release-check: root
	@.ci/release-check $(STEPS)

clean:
	@rm -rf --one-file-system build build-*/
	@find . -name __pycache__ -type d -prune -exec rm -rf {} +

packages:
	@tools/install-packages

root:
	@test "$$(id -u)" -eq 0 || { \
		echo 'This target creates namespaces and devices: run it as root.' >&2; \
		exit 2; }
