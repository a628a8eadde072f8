#!/usr/bin/env bash
# client_packages.sh confluent-kafka|serializers|serializers-js|kafkajs|chdb|gssapi|kazoo-suite: prints the folder to import this client from. Fetched from PyPI or npm on the first
# call and kept in ${MILLRACE_CACHE:-$HOME/.cache/millrace}/clients. Exit 77 (skipped) when it cannot be had.
set -euo pipefail

client=${1:?usage: client_packages.sh confluent-kafka|serializers|serializers-js|kafkajs|chdb|gssapi|kazoo-suite}
root=$(dirname "$0")/../..
# Other versions of Python or of the clients get another directory.
folder=${MILLRACE_CACHE:-$HOME/.cache/millrace}/clients/$client-$(cat "$0" "$root/.python-version" | sha256sum | cut -c1-12)
pip=("$root/scripts/python.sh" -m pip install --quiet --disable-pip-version-check)
case $client in
  confluent-kafka) install=("${pip[@]}" --target "$folder" confluent-kafka==2.16.2) ;;
  serializers) install=("${pip[@]}" --no-compile --target "$folder" 'confluent-kafka[avro,json,protobuf]==2.16.2') ;;
  serializers-js) install=(npm install --silent --no-audit --no-fund --ignore-scripts --prefix "$folder" @confluentinc/schemaregistry@1.10.1); modules=/node_modules ;;
  chdb) install=("${pip[@]}" --no-deps --no-compile --target "$folder" chdb-core==26.12.0) ;;
  # gssapi has no wheel for Linux, and the test that asks for it waits for the compiler.
  gssapi) install=(env CFLAGS='-O0 -g0' "${pip[@]}" --target "$folder" gssapi==1.12.0) ;;
  # The tests of kazoo use X509Extension, which later versions of pyOpenSSL lack.
  kazoo-suite) install=("${pip[@]}" --target "$folder" pyOpenSSL==26.1.0 pyjks==20.0.0) ;;
  kafkajs) install=(npm install --silent --no-audit --no-fund --prefix "$folder" kafkajs@2.2.4); modules=/node_modules ;;
  *) echo "client_packages.sh: no client named $client" >&2; exit 2 ;;
esac
# Tests that run at the same time may ask for the same client.
mkdir -p "${folder%/*}"
exec 9>"$folder.lock"
flock 9
if [ ! -e "$folder/.complete" ]; then
  rm -rf "$folder"
  mkdir -p "$folder"
  "${install[@]}" >&2 || { echo "client_packages.sh: $client could not be fetched" >&2; exit 77; }
  touch "$folder/.complete"
fi
echo "$folder${modules:-}"
