#!/usr/bin/perl
# Answers `lsof -nP -iTCP:PORT -sTCP:LISTEN -Fcun`, since the lsof of Linux needs /proc.
use strict;

my ($port) = "@ARGV" =~ /^-nP -iTCP:(\d+) -sTCP:LISTEN -Fcun$/ or die "lsof: unknown arguments\n";
chdir "/run/host/proc";
my %addresses;
@ARGV = grep { -e } "net/tcp", "net/tcp6";
while (<>) {
  my ($local, $state, $inode) = (split)[1, 3, 9];
  my ($host, $bound) = split /:/, $local;
  next unless $state eq "0A" && hex $bound == $port;
  $addresses{"socket:[$inode]"} = $host =~ /^0+$/ ? "*" : join ".", reverse unpack "C*", pack "H*", $host;
}
for my $path (glob "[0-9]*/fd/*") {
  my $address = $addresses{ readlink $path } or next;
  my ($pid, undef, $fd) = split m{/}, $path;
  open my $name, "<", "$pid/comm" or next;
  print "p$pid\nc", <$name>, "u$<\nf$fd\nn$address:$port\n";
}
