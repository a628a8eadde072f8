#!/usr/bin/env bash
# rdkafka_suite.sh [2.8.0|2.15.1]: prints the folder of librdkafka's sources, in which the library and tests/test-runner are built. The
# sources of 2.8.0 are those of Debian 13, from the archive that apt uses on this machine, and 2.15.1 is part of Confluent's package for
# Node.js. Fetched and built on the first call (one or two minutes of CPU) and kept in
# ${MILLRACE_CACHE:-$HOME/.cache/millrace}/clients. Exit 77 (skipped) when they cannot be had or a package is missing.
set -euo pipefail

version=${1:-2.8.0}
# This script changes the suite, so each version of the script has a folder of its own.
folder=${MILLRACE_CACHE:-$HOME/.cache/millrace}/clients/librdkafka-$version-$(sha256sum <"$0" | cut -c1-8)

skip() {
  echo "rdkafka_suite.sh: $1" >&2
  exit 77
}

# Two tests that start together build once.
mkdir -p "$(dirname "$folder")"
exec 8>"$folder.lock"
flock 8
[ -e "$folder/.complete" ] && { echo "$folder"; exit 0; }

# Without these the suite would be built all the same, and skip tests.
for package in g++ rapidjson-dev libcurl4-openssl-dev libssl-dev zlib1g-dev libzstd-dev; do
  dpkg-query -W -f '${Status}' $package 2>/dev/null | grep -q 'ok installed' || skip "$package is not installed"
done
jars=$("$(dirname "$0")/java_artifacts.sh" kafka) # some tests start a producer or a consumer of Java's

rm -rf "$folder"
mkdir "$folder"
cd "$folder"
case $version in
  2.8.0)
    # All releases of Debian keep the files of a source package in one folder of the archive.
    binary=$(apt-get download --print-uris librdkafka1 | cut -d"'" -f2) && [ -n "$binary" ] || skip "apt does not know librdkafka1; run apt-get update"
    /usr/lib/apt/apt-helper -qq -o APT::Sandbox::User="$(id -un)" download-file "${binary%/*}/librdkafka_$version.orig.tar.gz" sources.tgz \
      SHA256:5bd1c46f63265f31c6bfcedcde78703f77d28238eadf23821c2b43fc30be3e25 >&2 || skip "the sources of librdkafka $version could not be fetched"
    tar xf sources.tgz --strip-components=1
    ;;
  2.15.1)
    archive=$(npm pack --silent @confluentinc/kafka-javascript@1.10.1) || skip "the sources of librdkafka $version could not be fetched with npm"
    tar xf "$archive" --strip-components=3 package/deps/librdkafka
    ;;
  *) echo "rdkafka_suite.sh: the version must be 2.8.0 or 2.15.1, not $version" >&2; exit 2 ;;
esac
rm ./*.tgz

# These commands change the suite. A test fails on any broken connection, and with TEST_BROKERS_DIE set it does not.
sed -i '/^test_error_cb(/a if (getenv("TEST_BROKERS_DIE") && (err == RD_KAFKA_RESP_ERR__TRANSPORT || err == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)) return;' \
  tests/test.c
# The test with a consumer of Java's in the group is skipped whenever sasl.mechanism has a value, which it always has. It stays
# skipped with the consumer protocol, because it waits for a callback that only a classic rebalance causes.
sed -i 's/if (\*test_conf_get(NULL, "sasl.mechanism") != .*/if (test_needs_auth() || !test_consumer_group_protocol_classic())/' \
  tests/0113-cooperative_rebalance.cpp
# A consumer can hang forever if it is closed or deleted while an assignment waits for its rebalance callback. Test 0113 provokes that,
# because each consumer that it closes starts a rebalance. Consumers with such a callback now leave their group together first.
sed -i '/"Disposing consumers/a\
  for (int i = 0; use_rebalance_cb && i < N_CONSUMERS; i++) {\
    TEST_ASSERT(!test_consumer_group_protocol_classic() || !rebalance_cbs[i].wait_rebalance, "Consumer %d missed a rebalance", i);\
    consumers[i]->unsubscribe();\
  }\
  if (use_rebalance_cb) poll_all_consumers(consumers, rebalance_cbs, N_CONSUMERS, 5000);' tests/0113-cooperative_rebalance.cpp
if [ "$version" = 2.8.0 ]; then
  # The keys of a map in test 0113 have no strict order, which crashes the test. Later releases have this fix.
  sed -i 's/^    if (a.partition < b.partition)$/    if (a.topic == b.topic \&\& a.partition < b.partition)/' \
    tests/0113-cooperative_rebalance.cpp
  # The subtest n_wildcard fails if a consumer learns of the deleted topic while an assignment waits for its callback. It now stops
  # polling for longer than the interval of the metadata, so that both consumers know of the deletion before either starts a rebalance.
  sed -i '/^static void n_wildcard/,/^}/s/^ *deleted_topic = true;$/& rd_sleep(5);/' tests/0113-cooperative_rebalance.cpp
fi
# Test 0118 expects that the commit in each revocation of its second consumer fails, because the consumer is closing. With the consumer
# protocol, a consumer that joined first also gives up partitions as a valid member. The test now commits only while it closes.
if [ "$version" = 2.15.1 ]; then
  sed -i -e 's/^static int rebalances = 0;$/static int rebalances = 0, closing = 0;/' -e 's/if (rk == c1)$/if (rk == c1 || !closing)/' \
    -e 's/^ *test_consumer_close(c2);$/closing = 1; &/' tests/0118-commit_rebalance.c
fi

# Debian's RapidJSON has an error in a member that is never instantiated, which GCC reports since version 15. The script configure then
# leaves RapidJSON out without failing.
{
  ./configure --no-download --disable-optimization --disable-debug-symbols --disable-gssapi --enable-ssl --enable-zlib --enable-zstd --enable-curl \
    --CXXFLAGS=-Wno-template-body && grep 'define WITH_RAPIDJSON 1' config.h &&
    make -j"$(nproc)" libs && make -j"$(nproc)" -C tests build && make -C tests/java KAFKA_JARS="$jars"
} >build.log 2>&1 || { tail -n 40 build.log >&2; exit 1; }
touch .complete
echo "$folder"
