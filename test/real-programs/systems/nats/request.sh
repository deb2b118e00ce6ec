# request.sh HOST:PORT SUBJECT BODY prints JetStream's reply, and fails without one or on an error.
# Debian has no client for NATS.
set -eu
inbox=inbox.$$.$RANDOM

exec 3<>"/dev/tcp/${1%:*}/${1#*:}"
printf 'CONNECT {"verbose":false}\r\nSUB %s 1\r\nPUB %s %s %d\r\n%s\r\n' \
  "$inbox" "$2" "$inbox" "${#3}" "$3" >&3

line=
until [[ $line == MSG* ]]; do read -r -t 3 line <&3; done
read -r -t 3 reply <&3
echo "$reply"
[[ $reply != *'"error"'* ]]
