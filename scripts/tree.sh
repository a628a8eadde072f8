#!/usr/bin/env bash
# Makes the folder that people unpack: the programs with all names of tools, the libraries they load, settings and examples. It runs
# wherever the C library is at least as new as here. Usage: scripts/tree.sh BIN_DIRECTORY TREE
set -euo pipefail
cd "$(dirname "$0")/.."
bin=$1 tree=$2
. scripts/target.sh
use_target "$bin/millrace"
rm -rf "$tree"
mkdir -p "$tree"/{bin,lib,share/millrace,share/licenses}

programs=(millrace millrace-coordinator millrace-broker millrace-operator)
for program in "${programs[@]}"; do
  cp "$bin/$program" "$tree/bin/"
done
# The tools are names of one program.
find "$bin" -maxdepth 1 -type l -printf '%f\n' | while read -r name; do ln -s millrace "$tree/bin/$name"; done

# The programs look for libraries in ../lib first. Those of the C library must be the machine's own.
loaded=$(libraries_of "${programs[@]/#/$bin/}")
mapfile -t libraries < <(grep -vE '/(ld-linux[^/]*|lib(c|m|dl|rt|pthread|resolv|anl|util))\.so' <<<"$loaded")
cp -L "${libraries[@]/#/$sysroot}" "$tree/lib/"
# GCC's two libraries are not Debian's, and may come with 20 MB of debug information.
"$target_strip" --strip-unneeded "$tree"/lib/lib{stdc++,gcc_s}.so.*
mapfile -t libraries < <(printf '%s\n' "${libraries[@]}" | grep -vE '/lib(stdc\+\+|gcc_s)\.so')
# The console's page has two libraries, which are embedded in the program. libprotobuf is linked statically.
scripts/record_packages.sh "$tree" "${libraries[@]}" /usr/share/nodejs/preact/src/preact.js /usr/share/javascript/dygraphs/dygraph.min.js \
  /usr/include/google/protobuf/descriptor.h

cp -r examples "$tree/share/millrace/"
cp -r packaging/tree/. "$tree/"
cp LICENSE "$tree/"
