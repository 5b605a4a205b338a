# shellcheck shell=bash
# The steps of .ci/run and .ci/release-check. All builds treat warnings as errors.

# shellcheck disable=SC2034 # for .ci/release-check
RELEASE_STEPS=(optimized threads soak packages last-release kafka servers libraries long fuzz
    hardware other-debian)
LAST_RELEASE=bfacba83 # 0.6.0

# debhelper would give ccache a new home for each build.
export CCACHE_DIR=${CCACHE_DIR:-$HOME/.cache/ccache} CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1
export CCACHE_DEPEND=1 # a miss does not run the preprocessor twice
export PATH=$PATH:$PWD/build-ci-programs/bin:$PWD/build-ci-aioquic/bin:$PWD/build-ci-seaweedfs/bin
export PATH=$PATH:$PWD/build-ci-dns/bin
export ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1
export UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1
export LSAN_OPTIONS=suppressions=$PWD/tests/leaks.txt:print_suppressions=0
export TSAN_OPTIONS=halt_on_error=1:suppressions=$PWD/tests/races.txt
export WERROR=1 DEB_BUILD_OPTIONS=noautodbgsym DEB_CFLAGS_APPEND=-g0

install_for_tests() {
    tools/install-packages lint test || return
    # Debian has no forward-authentication server. Without this one, its test is skipped.
    command -v oauth2-proxy || timeout 180 micromamba create -q -y -p "$PWD/build-ci-programs" \
        -c conda-forge oauth2-proxy || true
    # Debian 12 has no second implementation of QUIC either.
    /usr/bin/python3 -c 'import aioquic' 2>/dev/null || [ -e build-ci-aioquic ] ||
        timeout 180 micromamba create -q -y -p "$PWD/build-ci-aioquic" \
            -c conda-forge aioquic || true
}

# setup_sanitized DIRECTORY OPTION...: configures a build, unless it is configured. A report needs
# only the line tables. The first report ends the program, and code that need not continue after one
# compiles faster. The tests start thousands of programs, and one that is not position-independent
# starts faster. meson finds ccache by itself only for the default compiler.
setup_sanitized() {
    [ -e "$1/build.ninja" ] ||
        CC="ccache clang-22" CC_LD=lld meson setup -Dwerror=true -Ddebug=false \
            -Dcpu=x86-64-v3 -Db_lundef=false \
            -Dc_link_args='-no-pie -Wno-unused-command-line-argument' \
            -Dc_args='-gline-tables-only -fno-sanitize-recover=all' \
            -Dtests=enabled -Dbench=enabled "${@:2}" "$1" >/dev/null
}

build_asan() {
    setup_sanitized build-ci-asan -Db_sanitize=address,undefined -Doptimization=1 &&
        ninja -C build-ci-asan --quiet
}

# Sanitizers of older compilers fail with the address space randomization of newer kernels.
sanitized() {
    setarch "$(uname -m)" -R "$@"
}

# make_with_asan TARGET: sanitized programs compute more, so fewer tests run at a time.
make_with_asan() {
    sanitized make "$1" BUILD=build-ci-asan ARGS="--num-processes $(($(nproc) + 2))"
}

# counted LOG COMMAND...: runs meson's tests, and prints their total. A skipped smoke test fails.
counted() {
    local broken=0
    rm -f "$1"
    "${@:2}" || broken=1
    /usr/bin/python3 -B .ci/totals.py "$broken" .ci/skips "$1"
}

# Debian has no S3 server.
install_object_store() {
    command -v weed ||
        micromamba create -q -y -p "$PWD/build-ci-seaweedfs" -c conda-forge seaweedfs
}

# Debian has neither of these name servers.
install_name_servers() {
    { command -v consul && command -v coredns; } ||
        micromamba create -q -y -p "$PWD/build-ci-dns" -c conda-forge consul coredns
}

step_long() {
    install_for_tests && install_object_store && install_name_servers && build_asan &&
        counted build-ci-asan/meson-logs/testlog-long.json make_with_asan test-long
}

# The tests link the objects of the packages, which are built with -O3. .ci/tiers.py knows the
# suites that this step leaves out.
step_optimized() {
    install_for_tests && make deb &&
        meson configure -Dtests=enabled -Dbench=enabled build-deb/objects &&
        ninja -C build-deb/objects --quiet &&
        counted build-deb/objects/meson-logs/testlog.json \
            tools/run-tests build-deb/objects --no-suite sanitized --no-suite tidy
}

# These tests mostly wait, so the optimizer would cost more than it saves.
step_threads() {
    install_for_tests && setup_sanitized build-ci-tsan -Db_sanitize=thread -Doptimization=0 &&
        counted build-ci-tsan/meson-logs/testlog.json \
            sanitized tools/run-tests build-ci-tsan --suite threads
}

step_packages() {
    make deb-test image-test
}

# build_last_release DIRECTORY: the programs are in its `build`.
build_last_release() {
    if [ ! -e "$1/build/build.ninja" ]; then
        mkdir -p "$1" && git archive "$LAST_RELEASE" | tar -x -C "$1" &&
            CC=$(tools/compiler) meson setup -Doptimization=0 -Ddebug=false -Dcpu=x86-64-v3 \
                -Dtests=disabled -Dbench=disabled "$1/build" "$1" >/dev/null || return
    fi
    ninja -C "$1/build" --quiet programs
}

# LAST_RELEASE_BUILD names an existing build of the last release.
step_last-release() {
    local source=build-ci-$LAST_RELEASE
    install_for_tests && build_asan || return
    [ -n "${LAST_RELEASE_BUILD:-}" ] || build_last_release "$source" || return
    sanitized env PYTHONPATH=tests/smoke /usr/bin/python3 -B tests/smoke/change/last_release.py \
        build-ci-asan "${LAST_RELEASE_BUILD:-$source/build}"
}

step_kafka() {
    install_for_tests && build_asan && sanitized tests/kafka/run build-ci-asan
}

step_servers() {
    install_for_tests && build_asan && sanitized tests/servers/run build-ci-asan
}

# The build has the new headers of the HTTP libraries. The TLS libraries change only at run time.
step_libraries() {
    local new=$PWD/build-ci-newest directory=build-ci-libraries names
    install_for_tests && .ci/newest-libraries "$new" &&
        PKG_CONFIG_PATH=$new/http/lib/pkgconfig setup_sanitized "$directory" \
            -Db_sanitize=address,undefined -Doptimization=1 || return
    local -x PATH=$new/tls/bin:$PATH # Debian's `openssl` crashes with the newer library
    mapfile -t names < <(meson test -C "$directory" --list --no-rebuild --no-suite long |
        sed -En 's#.* / (\S*(http2|http3|grpc|tls|versions_stream)\S*)$#\1#p')
    counted "$directory/meson-logs/testlog.json" sanitized env \
        LD_LIBRARY_PATH="$new/http/lib:$new/tls/lib" tools/run-tests "$directory" "${names[@]}" &&
        sanitized env LD_LIBRARY_PATH="$new/glitches/lib:$new/http/lib:$new/tls/lib" \
            "$directory/tests/stream/http2_upstream_edges_stream_test"
}

step_fuzz() {
    tools/install-packages lint test &&
        setup_sanitized build-ci-fuzz -Dfuzzer=true -Db_sanitize=address,undefined \
            -Doptimization=1 && sanitized tests/fuzz/run build-ci-fuzz
}

step_hardware() {
    make hardware-test
}

# This is `make soak` on the programs of the packages, which saves a build.
step_soak() {
    install_for_tests && make deb && /usr/bin/python3 -B tests/soak/run.py build-deb/objects
}

step_other-debian() {
    tools/install-packages deb-test && tests/packaging/bare-debian build-ci-debian
}
