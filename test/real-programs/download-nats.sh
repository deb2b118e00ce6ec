#!/bin/sh
# download-nats.sh DIRECTORY unpacks Debian 13's nats-server there, from the machine's own mirror.
set -eu
cd "$1"
# shellcheck disable=SC2016
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >sources.list
mkdir -p lists/partial
set -- -qq -o APT::Sandbox::User=root -o Dir::Etc::SourceList="$PWD/sources.list" \
  -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD"
apt-get "$@" update
apt-get "$@" download nats-server/trixie
dpkg -x nats-server_*.deb .
