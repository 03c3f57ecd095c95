#!/bin/sh
# Runs `CCACHE COMPILER ARGUMENT...` so that every build directory and every clone shares hits.
# CCACHE_BASEDIR is the root of the tree.

# The depend mode spares the run of the preprocessor, and the sloppiness admits the precompiled
# header. It is safe, because that mode hashes whole files, and no source reads the time.
export CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 CCACHE_SLOPPINESS=pch_defines,time_macros

# ccache takes an outdated precompiled header for an input of its replacement. No other directory
# would then find the new one, or any unit that uses it.
for argument; do
    case $argument in *.gch) rm -f -- "$argument" ;; esac
done
exec "$@"
