#!/bin/bash
# Every shell script sources this first, so that -h and --help print its opening comment and do
# nothing else.

# Ends the script because of its arguments or its surroundings.
refuse() {
    echo "${0##*/}: $*" >&2
    exit 2
}

case ${1:-} in
    -h | --help)
        sed -n '1d; /^#/!q; s/^# \?//p' "$0"
        exit 0
        ;;
esac
