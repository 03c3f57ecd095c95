#!/bin/sh
# The program of `starling run` in handlers_test.py: worker.sh LOG. See worker.py for the protocol.
log=$1
way=$(sed 's/.*"way:\([a-z-]*\)".*/\1/')
first=$(grep -c "^begin $way\$" "$log")
echo "begin $way" >> "$log"
trap 'echo "end $way" >> "$log"' EXIT
[ "$first" -eq 0 ] || [ "$way" = close ] && [ ! -e "$log.healed" ] || way_now=returns
case ${way_now:-$way} in
    raises) echo "end $way" >> "$log"; kill -s USR1 $$ ;;
    exits) exit 3 ;;
    unfit) echo '[[[[[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]]]]]'; exit ;;
    retry) echo 10ms; exit 75 ;;
    timeout) trap 'sleep 0.3; exit' TERM; while :; do sleep 0.02; done ;;
    stuck) trap '' TERM; sleep 600 ;;
    sigterm) while [ ! -e "$log.go" ]; do sleep 0.02; done ;;
    close | grace | twice | killed) exec sleep 600 ;;
esac
echo ok
