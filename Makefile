# kedge: build, test and install. `make help` lists the targets.
#
# Everything is built out of tree under build/. A sanitizer build has a folder of its own, so that switching back and
# forth rebuilds nothing: make SANITIZE=address,undefined unit.

.SUFFIXES: # searching the built-in rules is slow
ifeq ($(origin CC),default)
CC := gcc
endif
PREFIX   ?= /usr/local
export PATH := $(CURDIR)/build/python/bin:$(PATH)
# SANITIZE=address,undefined or thread; CHAOS=1: with failpoints; WERROR=1: a warning fails the build;
# FUZZ=1: instrumented for libFuzzer (`make fuzz` sets it); COVERAGE=1: counts lines (`make fuzz-coverage` sets it).
SANITIZE ?=
CHAOS    ?=
# CANARIES=1: with planted bugs, for `make canaries` alone.
CANARIES ?=
WERROR   ?=
FUZZ     ?=
# RELEASE=1: as in releases, with link-time optimization. The name is too common to take it from the environment.
RELEASE  :=
# How far clang's analyzer follows the paths of a function. Its own default is 225,000 steps.
TIDY_STEPS ?= 75000

# CC=aarch64-linux-gnu-gcc builds for arm64, with the packages that `./bootstrap dist` installs.
CROSS := $(patsubst %-gcc,%-,$(filter %-gcc,$(notdir $(CC))))
AR    := $(CROSS)ar

comma := ,
VARIANT := $(if $(filter-out gcc,$(CC)),-$(notdir $(CC)))$(if $(SANITIZE),-$(subst $(comma),-,$(SANITIZE)))
VARIANT := $(strip $(VARIANT)$(if $(CHAOS),-chaos)$(if $(CANARIES),-canaries)$(if $(FUZZ),-fuzz)$(if $(COVERAGE),-coverage))
VARIANT := $(VARIANT)$(if $(RELEASE),-release)
B := build/obj$(VARIANT)
# Where the objects are that have no planted bug: in the build that one with such bugs stands beside, else here.
SOUND := $(subst -canaries,,$(B))
# The programs of the plain build stand at build/; those of a variant in its own folder.
BIN := $(if $(VARIANT),$(B)/bin,build)
# A cross build needs programs that run on this machine, for the shell completions.
NATIVE_BIN := $(if $(CROSS),$(if $(RELEASE),build/obj-release/bin,build),$(BIN))

WARNINGS := -Wall -Wextra -Wshadow -Wconversion -Wno-sign-conversion -Wmissing-prototypes -Wstrict-prototypes -Wvla
CFLAGS   ?= -O2 -g
CPPFLAGS += -I. -I$(GEN) -D_GNU_SOURCE $(if $(CHAOS),-DKEDGE_CHAOS)
# C23. Debian 12's gcc and clang know it only as gnu2x.
STD      := -std=gnu2x -fno-omit-frame-pointer -ffunction-sections -fdata-sections -pthread
SANFLAGS := $(if $(SANITIZE),-fsanitize=$(SANITIZE) -fno-sanitize-recover=all)
SANFLAGS += $(if $(FUZZ),-fsanitize=fuzzer-no-link)
SANFLAGS += $(if $(COVERAGE),-fprofile-instr-generate -fcoverage-mapping -fcoverage-compilation-dir=.)
WARNINGS += $(if $(WERROR),-Werror)
# Hardening, for builds without a sanitizer (SECURITY.md). tests/packaging/hardening reads the recorded flags.
# clang 14 zeroes variables only with an additional flag.
MACHINE  := $(shell $(CC) -dumpmachine)
HARDENING := -fstack-protector-strong -fstack-clash-protection -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3
HARDENING += $(if $(filter x86_64%,$(MACHINE)),-fcf-protection) $(if $(filter aarch64%,$(MACHINE)),-mbranch-protection=standard)
ZERO_INIT := -ftrivial-auto-var-init=zero
ifneq ($(shell $(CC) $(ZERO_INIT) -fsyntax-only -xc /dev/null 2>&1),)
ZERO_INIT += -enable-trivial-auto-var-init-zero-knowing-it-will-be-removed-from-clang
endif
STD      += $(if $(SANITIZE),,$(HARDENING))
CODEGEN  := $(if $(SANITIZE),,$(ZERO_INIT) -frecord-gcc-switches)
LTO      := $(if $(RELEASE),-flto=auto)
LDFLAGS  += -Wl,--gc-sections,-z,relro,-z,now -pthread
# Packed relocations make the programs a fifteenth smaller.
LDFLAGS  += $(if $(SANITIZE),,$(if $(filter x86_64%,$(MACHINE)),-Wl$(comma)-z$(comma)pack-relative-relocs))
LDLIBS   := -luv -lprotobuf-c -lnghttp2 -llmdb -lssl -lcrypto -lcrypt -lz -lzstd -lyaml -lresolv -lm

# Sources are found at any depth: $(call files,DIRECTORIES,PATTERN).
files = $(sort $(shell find $(1) -name '$(2)'))
LIB_DIRS := $(filter-out build data deploy docs tests chaos cmd,$(patsubst %/,%,$(wildcard */)))

# --- generated code -------------------------------------------------------------------------------------------------
GEN    := build/gen
PROTOS := $(call files,$(LIB_DIRS) cmd,*.proto)
GEN_C  := $(PROTOS:%.proto=$(GEN)/%.pb-c.c)
GEN_H  := $(PROTOS:%.proto=$(GEN)/%.pb-c.h)

# --- sources --------------------------------------------------------------------------------------------------------
LIB_C    := $(call files,$(LIB_DIRS),*.c)
CMD_C    := $(filter-out %/main.c,$(call files,cmd,*.c))
SIM_C    := $(filter-out %/main.c,$(call files,chaos,*.c))
UNIT_C   := $(call files,tests/unit,*_test.c)
FUZZ_C   := $(call files,tests/fuzz,*_fuzz.c)
# unnoted needs the linker's --wrap, which is unreliable with link-time optimization.
BENCH_C  := $(filter-out $(if $(RELEASE),%/unnoted.c),$(sort $(wildcard tests/bench/*.c)))
SUPPORT_C := $(call files,tests/support,*.c)

PLANTED_C := $(if $(CANARIES),$(shell grep -lE 'base/(canary|law|rings).h' $(LIB_C)) $(call files,chaos/sim,*.c))
obj = $(patsubst %.c,$(B)/%.o,$(filter $(PLANTED_C),$(1))) $(patsubst %.c,$(SOUND)/%.o,$(filter-out $(PLANTED_C),$(1)))
LIB_O := $(call obj,$(LIB_C)) $(GEN_C:$(GEN)/%.c=$(SOUND)/gen/%.o)
LIBKEDGE := $(B)/libkedge.a
LIBCMD   := $(B)/libcmd.a
LIBSIM   := $(B)/libsim.a
LIBSUPPORT := $(B)/libsupport.a
NAMES    := kedge kedgectl kedgeutl
PROGRAMS := $(addprefix $(BIN)/,$(NAMES))
SIM_BIN  := $(BIN)/kedge-sim
OLD_BIN  := $(BIN)/make-old-member
# T=kv or T=kv/apply runs only those tests. Without T, all run that have not opted out (tests/runners/select-tests).
UNIT_RUN := $(if $(T),$(filter $(patsubst %,tests/unit/%%,$(T)),$(UNIT_C)),$(shell tests/runners/select-tests '$(SANITIZE)' $(UNIT_C)))
# The tests of the peer transport wait longest for timers, so they start first.
UNIT_RUN := $(filter tests/unit/raft/peer/%,$(UNIT_RUN)) $(filter-out tests/unit/raft/peer/%,$(UNIT_RUN))
UNIT_BIN := $(UNIT_RUN:%.c=$(B)/%)
FUZZ_BIN := $(patsubst %.c,$(B)/%,$(if $(T),$(filter $(patsubst %,tests/fuzz/%%,$(T)),$(FUZZ_C)),$(FUZZ_C)))
LOAD_C    := $(sort $(wildcard tests/bench/load/*.c))
BENCH_BIN := $(BIN)/bench/load $(BENCH_C:tests/bench/%.c=$(BIN)/bench/%)
OWN_C    := $(LIB_C) $(call files,cmd chaos tests/unit tests/fuzz tests/support tests/bench,*.c)

.PHONY: all
all: $(PROGRAMS) ## build the programs: build/kedge, build/kedgectl, build/kedgeutl
.DEFAULT_GOAL := all
.SECONDARY:
.DELETE_ON_ERROR:

.PHONY: release bench-programs
release: ## the programs as in a release, and the benchmarks' own, for KEDGE_BIN=build/obj-release/bin
	@$(MAKE) --no-print-directory RELEASE=1 all bench-programs
bench-programs: $(BENCH_BIN)

$(GEN)/%.pb-c.c $(GEN)/%.pb-c.h: %.proto
	@mkdir -p $(GEN)
	protoc-c -I. --c_out=$(GEN) $<

$(SOUND)/gen/%.o: $(GEN)/%.c Makefile | $(GEN_H)
	@mkdir -p $(@D)
	$(CC) $(CPPFLAGS) $(STD) $(CODEGEN) $(LTO) $(CFLAGS) $(SANFLAGS) -MMD -MP -c $< -o $@

compile = $(CC) $(CPPFLAGS) $(STD) $(WARNINGS) $(CODEGEN) $(LTO) $(CFLAGS) $(SANFLAGS) -MMD -MP -c $< -o $@
$(SOUND)/%.o: %.c Makefile | $(GEN_H)
	@mkdir -p $(@D)
	$(compile)
ifneq ($(CANARIES),)
$(B)/%.o: %.c Makefile | $(GEN_H)
	@mkdir -p $(@D)
	$(compile) -DKEDGE_CANARIES
endif

# The files that the web console embeds.
CONSOLE := grpc/status/console
GUIDES := $(GEN)/runbook.html $(GEN)/troubleshooting.html
$(SOUND)/$(CONSOLE)/assets.o: $(CONSOLE)/console.css $(CONSOLE)/console.js $(GUIDES)
# The shell functions that `kedgeutl init --update` and `kedgectl undelete` embed.
$(SOUND)/cmd/kedgeutl/plan/plan.o: cmd/kedgeutl/plan/steps.sh
UNDELETE := cmd/kedgectl/undelete/objects
$(SOUND)/$(UNDELETE)/plan_print.o: $(UNDELETE)/functions.sh
# Link-time optimization does not see symbols that assembler code defines.
$(SOUND)/$(CONSOLE)/assets.o $(SOUND)/cmd/kedgeutl/plan/plan.o $(SOUND)/$(UNDELETE)/plan_print.o: LTO :=
$(GUIDES): $(GEN)/%.html: $(CONSOLE)/guide.awk docs/guides/%.md
	@mkdir -p $(@D)
	LC_ALL=C awk -f $^ >$@

$(LIBKEDGE): $(LIB_O)
$(LIBCMD): $(call obj,$(CMD_C))
$(LIBSIM): $(call obj,$(SIM_C))
$(LIBSUPPORT): $(call obj,$(SUPPORT_C))
# q, not r: two folders may each have a file of one name.
$(B)/%.a:
	@mkdir -p $(@D)
	@rm -f $@
	$(AR) qcs $@ $^

# With link-time optimization the linker generates the code, so it needs the compiler's flags too.
link = $(CC) $(if $(LTO),$(STD) $(CODEGEN) $(LTO) $(CFLAGS)) $(LDFLAGS) $(SANFLAGS) -o $@ $^

# build/commit is rewritten only when the commit changes, and only the three programs link its object (base/version.c).
# This happens while make reads this file: under .SECONDARY, a rule that always runs would relink the programs every time.
COMMIT := $(shell deploy/dist/source commit)
$(if $(COMMIT),,$(error cannot determine the commit))
write_commit = mkdir -p build && echo $(COMMIT) >build/commit
$(if $(filter $(COMMIT),$(shell cat build/commit 2>/dev/null)),,$(shell $(write_commit)))
build/commit:
	@$(write_commit)
$(B)/commit.o: base/version.c base/version.h build/commit
	@mkdir -p $(@D)
	$(compile) -DKEDGE_COMMIT='"$(COMMIT)"'

$(BIN)/kedge $(BIN)/kedgectl $(BIN)/kedgeutl: $(BIN)/%: $(B)/cmd/%/main.o $(B)/commit.o $(LIBCMD) $(LIBKEDGE)
	@mkdir -p $(@D)
	$(link) $(LDLIBS)

# Programs that need no library and no file of the system that runs them. What the linker warns of, that names are looked up with
# libraries of the same glibc, base/os/static_init.h sees to.
STATIC := $(addprefix $(BIN)/static/,$(NAMES))
.PHONY: static
static: $(STATIC) ## the same programs without any library, for empty images and foreign containers: build/static/
$(STATIC): $(BIN)/static/%: $(B)/cmd/%/main.o $(B)/commit.o $(LIBCMD) $(LIBKEDGE)
	@mkdir -p $(@D)
	$(link) -s -static-pie -Wl,-u,static_init,--no-warnings $(LDLIBS:-luv=-luv_a)

$(BIN)/kedge-sim: $(B)/chaos/sim/main.o $(LIBSIM) $(LIBSUPPORT) $(LIBCMD) $(LIBKEDGE)
	@mkdir -p $(@D)
	$(link) $(LDLIBS)

$(OLD_BIN): $(call obj,$(wildcard chaos/old/*.c) tests/support/memory_member.c) $(LIBKEDGE)
	@mkdir -p $(@D)
	$(link) $(LDLIBS)

# For tests/runners/run-old-canaries: a copy of one file with a planted bug takes the place of the original.
build/planted/%/kedge: $(B)/build/planted/%.o $(B)/cmd/kedge/main.o $(B)/commit.o $(LIBCMD) $(LIBKEDGE)
	@mkdir -p $(@D)
	$(link) $(LDLIBS)

$(BIN)/bench/load: $(call obj,$(LOAD_C)) $(LIBKEDGE)
	@mkdir -p $(@D)
	$(link) $(LDLIBS)

# The server without what it notes for `status`, `top` and `history`; of the same objects, so that nothing else differs.
UNNOTED := traffic_wrote traffic_read write_attribution_note write_attribution_doubt write_attribution_late timeline_note vitals_second
$(BIN)/bench/unnoted: $(B)/cmd/kedge/main.o $(B)/tests/bench/unnoted.o $(LIBCMD) $(LIBKEDGE)
	@mkdir -p $(@D)
	$(link) $(foreach name,$(UNNOTED),-Wl,--wrap=$(name),--defsym=__wrap_$(name)=note_nothing) $(LDLIBS)

$(BIN)/bench/%: $(B)/tests/bench/%.o $(LIBSUPPORT) $(LIBCMD) $(LIBKEDGE)
	@mkdir -p $(@D)
	$(link) $(LDLIBS)

# There are many unit test programs, and gold links them three times as fast as ld. It has no packed relocations.
# mold 1.10 is no alternative: with some section sizes it never finishes, or links a program that does not start.
FAST_LINKER := $(if $(CROSS),,$(if $(shell command -v ld.gold),-fuse-ld=gold))
$(B)/tests/unit/%: $(B)/tests/unit/%.o $(B)/tests/support/unit_filter.o $(LIBSIM) $(LIBSUPPORT) $(LIBCMD) $(LIBKEDGE)
	$(filter-out %pack-relative-relocs,$(link)) $(FAST_LINKER) -lcmocka $(LDLIBS)

# gcc compiles with sanitizers in half of clang's time, so CI links its objects to libFuzzer (tests/support/fuzz_unguided.c).
UNGUIDED = -Wl,--wrap=LLVMFuzzerTestOneInput $(shell clang-14 -print-runtime-dir)/libclang_rt.fuzzer-$(shell uname -m).a \
    $(LIBSUPPORT) $(LIBKEDGE) -lstdc++
$(B)/tests/fuzz/%: $(B)/tests/fuzz/%.o $(LIBSUPPORT) $(LIBCMD) $(LIBKEDGE)
	$(filter-out %pack-relative-relocs,$(link)) $(FAST_LINKER) $(if $(findstring clang,$(CC)),-fsanitize=fuzzer,$(UNGUIDED)) $(LDLIBS)
# A whole member runs on replacements for its clocks, threads, sockets and disks (tests/support/member_system.h).
$(B)/tests/fuzz/member_%: LDFLAGS += $(patsubst __wrap_%,-Wl$(comma)--wrap=%,$(shell grep -oh '__wrap_\w*' tests/support/member_s*.c))
# For tests/runners/run-fuzz-canaries: a copy of one file with a planted bug takes the place of the original.
$(B)/tests/fuzz/member_planted_%: $(B)/build/fuzz/planted/%.o $(B)/tests/fuzz/member_client_fuzz.o $(LIBSUPPORT) $(LIBKEDGE)
	$(filter-out %pack-relative-relocs,$(link)) $(FAST_LINKER) -fsanitize=fuzzer $(LDLIBS)

-include $(shell find $(sort $(B) $(SOUND)) -name '*.d' 2>/dev/null)

# --- what is made from the tables of commands and flags --------------------------------------------------------------

MAN_PAGES := $(NAMES:%=build/man/%.1)
COMPLETED := $(filter kedgectl kedgeutl,$(NAMES))

.PHONY: man
man: $(MAN_PAGES) ## the manual pages: build/man/

$(B)/man: $(B)/cmd/man/main.o $(LIBCMD) $(LIBKEDGE)
	@mkdir -p $(@D)
	$(link) $(LDLIBS)

ifeq ($(CROSS),)
build/man/%.1: $(B)/man
	@mkdir -p $(@D)
	$< $* >$@
else # this machine's own programs make them: one make for all, or they would build the same files side by side
OWN := $(MAN_PAGES) $(COMPLETED:%=$(NATIVE_BIN)/%)
.PHONY: own
own:
	$(MAKE) --no-print-directory CC=gcc $(OWN)
$(OWN): own ;
endif

# --- tests ----------------------------------------------------------------------------------------------------------
# What a kind of test consists of is found by name, so that adding one changes nothing here (docs/internals/testing.md).

.PHONY: check check-rest
check: ## the quick tests: structure, unit tests, end-to-end tests of every subject, a few simulations
	@tests/runners/run-check quick $(MAKE)
check-rest: ## what make check leaves out: the other end-to-end tests and simulations, and the docs
	@tests/runners/run-check rest $(MAKE)

.PHONY: unit
unit: $(UNIT_BIN) ## unit tests (cmocka); T="kv/apply base": only those whose path starts so; CASE=word: only matching cases
	$(foreach start,$(T),$(if $(filter tests/unit/$(start)%,$(UNIT_C)),,$(error no path in tests/unit starts with $(start))))
	@tests/runners/run-unit $(UNIT_BIN)

.PHONY: unit-programs test-programs
unit-programs: $(UNIT_BIN)
test-programs: $(UNIT_BIN) $(SIM_BIN) $(OLD_BIN)

# A name in E2E is a file or else a directory, and -NAME leaves it out. Three files are also known by another name.
e2e_alias = $(patsubst backup_hang,hang,$(patsubst status_page,page,$(1:etcdctl34_cluster=etcdctl34)))
e2e_path = $(or $(wildcard tests/e2e/*/$(1)_test.py tests/e2e/*/$(call e2e_alias,$(1)).py),$(wildcard tests/e2e/$(1)), \
    $(error tests/e2e has no test or directory named $(1)))
E2E_NAMED = $(or $(foreach name,$(filter-out -%,$(E2E)),$(call e2e_path,$(name))),tests/e2e)
E2E_PATHS = $(or $(filter-out $(E2E_IGNORED),$(E2E_NAMED)),$(error E2E leaves out every test that it names))
E2E_IGNORED = $(foreach name,$(filter -%,$(E2E)),$(call e2e_path,$(name:-%=%)))
# The tests mostly wait for elections and timers, so three files run per core.
E2E_DIST = loadfile
E2E_JOBS = -n $(or $(KEDGE_TEST_JOBS),$$((3 * $$(nproc)))) $(if $(filter-out %.py,$(E2E_PATHS)),,--maxprocesses=$(words $(E2E_PATHS)))
.PHONY: e2e
e2e: $(PROGRAMS) $(OLD_BIN) ## end-to-end tests (pytest); E2E="lock backup/": only these files and directories; MARKERS=exposed
	@KEDGE_BIN=$(BIN) PYTHONHASHSEED=1 pytest $(if $(KEDGE_TEST_VERBOSE),-v -rA,-q) $(E2E_JOBS) -m '$(MARKERS)' \
	    --dist=$(E2E_DIST) $(KEDGE_TEST_TIMEOUT:%=--timeout=%) $(E2E_IGNORED:%=--ignore=%) $(E2E_PATHS)

.PHONY: interop
interop: $(PROGRAMS) $(B)/tests/unit/server/config/print_config ## against the official programs (needs Go 1.27; skipped without)
	@KEDGE_BIN=$(BIN) tests/interop/run

.PHONY: sim
sim: $(SIM_BIN) ## deterministic simulation with fixed seeds; SECONDS=n explores new ones, SEED=n runs one
	@tests/runners/run-sim $(SIM_BIN)
sim: export SEED := $(SEED)
sim: export SIM_SECONDS := $(SECONDS)
sim: export MEMBERS := $(MEMBERS)

.PHONY: canaries
canaries: all ## bugs planted in a simulator of its own: each must be found; says how many seeds it took
	@$(MAKE) --no-print-directory CANARIES=1 $(CANARY_SIM)
	@tests/runners/run-canaries $(CANARY_SIM) $(PROGRAMS)
canaries: CANARY_SIM := build/obj$(VARIANT:-release=)-canaries$(if $(RELEASE),-release)/bin/kedge-sim
canaries: export CANARY := $(CANARY)

.PHONY: bench
bench: release ## compare each operation of the release build with etcd's; needs root and Go
	@tests/interop/build.sh workloads
	@KEDGE_BIN=build/obj-release/bin tests/bench/survey/run

.PHONY: scale
scale: $(PROGRAMS) $(BENCH_BIN) ## how figures grow with what a server holds: ROWS="s3 s7" SIZES="1 5 10"
	@KEDGE_BIN=$(BIN) tests/bench/scale/run $(if $(ROWS),--rows="$(ROWS)") $(if $(SIZES),--sizes="$(SIZES)")

.PHONY: fuzz fuzz-coverage fuzz-programs fuzz-run
fuzz: ## each fuzz target for SECONDS=n; T="http tls": only those whose name starts so
	@$(MAKE) --no-print-directory CC=clang-14 SANITIZE=address,undefined FUZZ=1 fuzz-run
fuzz-coverage: ## the lines that the fuzz targets reach from their seeds; CORPUS=build/fuzz adds what `make fuzz` found
	@$(MAKE) --no-print-directory CC=clang-14 COVERAGE=1 CFLAGS=-O0 FUZZ_MODE=coverage fuzz-run
fuzz-programs: $(FUZZ_BIN)
COVERED ?= grpc/ raft/peer/ kv/auth/
fuzz-run: $(FUZZ_BIN) $(if $(COVERAGE),$(B)/whole)
	@WHOLE=$(B)/whole COVERED='$(COVERED)' tests/runners/run-fuzz $(or $(FUZZ_MODE),$(SECONDS),10) $(FUZZ_BIN)
$(B)/whole: $(B)/cmd/kedge/main.o $(LIB_O) $(LIBCMD)
	$(link) $(LDLIBS)

.PHONY: prove
prove: ## every suite of tests/suites that has no result for these sources yet (many hours)
	@tests/prove

.PHONY: fresh
fresh: ## both bootstrap commands in bare Debian 12 and 13 and Ubuntu 24.04 (needs root)
	@tests/packaging/fresh

.PHONY: image
image: ## build both images of deploy/Dockerfile with buildah, and test them (needs root; downloads Debian once)
	@tests/packaging/image

# --- source ---------------------------------------------------------------------------------------------------------
.PHONY: lint tidy tidy-quick lint-scripts structure circles manifests drivers docs
lint: structure circles manifests tidy lint-scripts drivers ## all linters and structure checks

lint-scripts: ## ruff, mypy, shellcheck and go vet on files that are not in tests/lint/exempt-files
	@tests/lint/scripts_test
	@tests/lint/scripts

drivers: ## build the fault matrix's Java and TypeScript drivers with all checks
	@tests/interop/faults/drivers/build

circles: all ## files of a folder that use each other in a circle
	@tests/lint/circles_test
	@tests/lint/circles . $(B)

manifests: ## deploy/kubernetes, looked at with Kubernetes' own code (needs Go 1.27; skipped without)
	@tests/lint/manifests

structure: ## check includes, directories, marks, quorums, references, links and the list of etcd's known bugs
	@tests/lint/structure_test
	@tests/lint/structure .
	@tests/lint/owners_test
	@tests/lint/owners .
	@tests/lint/references_test
	@tests/lint/references .
	@tests/lint/links_test
	@tests/lint/links .
	@tests/lint/regressions_test
	@tests/lint/regressions .

# A file is looked at again when it or a header of it changed, as its object tells.
TIDY_DEPTH := -Xclang -analyzer-config -Xclang max-nodes=$(TIDY_STEPS)
tidy: $(OWN_C:%.c=$(B)/tidy/%.ok)
	@echo "tidy: $(words $(OWN_C)) files, no findings"
$(B)/tidy/%.ok: %.c $(B)/%.o .clang-tidy
	@mkdir -p $(@D)
	@tests/lint/tidy $< $(CPPFLAGS) $(STD) $(WARNINGS) $(TIDY_DEPTH)
	@touch $@

# Without the static analyzer, which takes most of the time. This also reports clang's compiler warnings.
TIDY_C = $(OWN_C)
tidy-quick: $(patsubst %.c,$(B)/tidy-quick/%.ok,$(filter $(TIDY_C),$(OWN_C))) ## clang-tidy without the static analyzer
	@echo "tidy-quick: $(words $^) files, no findings"
$(B)/tidy-quick/%.ok: %.c $(call files,$(LIB_DIRS) cmd chaos tests,*.h) $(GEN_H) .clang-tidy
	@mkdir -p $(@D)
	@clang-tidy-14 --quiet '--checks=-clang-analyzer-*,clang-diagnostic-*' $< -- $(CPPFLAGS) $(STD) $(WARNINGS) >$@ 2>&1 || \
	    { cat $@; exit 1; }

docs: all ## run the commands that the docs show
	@tests/docs/run_test
	@tests/docs/run README.md CONTRIBUTING.md $(call files,docs,*.md)

build/compile_commands.json: Makefile $(OWN_C) | $(GEN_H) ## how each file is compiled, for editors and clangd
	@mkdir -p $(@D)
	@{ echo '['; for f in $(OWN_C); do printf '{"directory": "%s", "file": "%s", "command": "%s"},\n' \
	    "$(CURDIR)" "$$f" '$(subst ",\",$(CC) $(CPPFLAGS) $(STD) $(WARNINGS) $(CFLAGS)) -c '"$$f"; done | sed '$$s/,$$//'; echo ']'; } >$@

.PHONY: format
format: ## clang-format over all sources
	clang-format-14 -i $$(git ls-files '*.c' '*.h')

# --- installing -----------------------------------------------------------------------------------------------------
.PHONY: install
install: all man $(COMPLETED:%=$(NATIVE_BIN)/%) ## into DESTDIR/PREFIX/bin and share; ETCD_NAMES=1: also as etcd, etcdctl, etcdutl
	install -d $(DESTDIR)$(PREFIX)/bin $(SHARE)/man/man1
	$(foreach p,$(NAMES),install -s --strip-program=$(CROSS)strip -m 755 $(BIN)/$(p) $(DESTDIR)$(PREFIX)/bin/$(p) &&) true
	install -m 644 $(MAN_PAGES) $(SHARE)/man/man1/
	@$(install_docs)
	@$(foreach p,$(COMPLETED),$(call install_completion,$(p),$(p)) &&) true
	$(if $(ETCD_NAMES),$(foreach p,$(NAMES),ln -sf $(p) $(DESTDIR)$(PREFIX)/bin/$(p:kedge%=etcd%) &&) true)
	$(if $(ETCD_NAMES),$(foreach p,$(NAMES),ln -sf $(p).1 $(SHARE)/man/man1/$(p:kedge%=etcd%).1 &&) true)
	@$(if $(ETCD_NAMES),$(foreach p,$(COMPLETED),$(call install_completion,$(p),$(p:kedge%=etcd%)) &&) true)

# The layout is the repository's, so that links between pages and the paths in messages stay valid.
DOCS := README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE docs \
    $(filter-out deploy/debian deploy/dist deploy/Dockerfile%,$(wildcard deploy/*))
install_docs = find -L $(DOCS) -type f | while read -r f; do install -D -m 644 "$$f" "$(SHARE)/doc/kedge/$$f" || exit; done

# $(1) = a program, $(2) = the name it is called by.
SHARE = $(DESTDIR)$(PREFIX)/share
define install_completion
install -d $(SHARE)/bash-completion/completions $(SHARE)/zsh/site-functions $(SHARE)/fish/vendor_completions.d && \
bash -c 'exec -a $(2) $(NATIVE_BIN)/$(1) completion bash' >$(SHARE)/bash-completion/completions/$(2) && \
bash -c 'exec -a $(2) $(NATIVE_BIN)/$(1) completion zsh' >$(SHARE)/zsh/site-functions/_$(2) && \
bash -c 'exec -a $(2) $(NATIVE_BIN)/$(1) completion fish' >$(SHARE)/fish/vendor_completions.d/$(2).fish
endef

.PHONY: deb
deb: ## a Debian package: build/kedge_VERSION_ARCHITECTURE.deb (needs dpkg-dev)
	rm -rf build/deb
	$(MAKE) --no-print-directory RELEASE=1 install DESTDIR=$(CURDIR)/build/deb/root PREFIX=/usr
	deploy/debian/build build/deb

ARCHES ?= amd64 arm64
.PHONY: dist
dist: ## a release in build/dist/: archives, packages, SBOMs, checksums; ARCHES=amd64; SIGNING_KEY=ID
	+@MAKE='$(MAKE)' CFLAGS='$(CFLAGS)' deploy/dist/build $(ARCHES)

.PHONY: clean
clean: ## remove build/
	rm -rf build

.PHONY: help
help: ## this list
	@awk -F':.*## ' '/^[a-z0-9_.\/-]+:.*## /{printf "  %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
