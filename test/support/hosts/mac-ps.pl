#!/usr/bin/perl
# The options -A, -E, -p, -o and -w of Apple's ps, without headers. Any other is an error.
use strict;

sub read_proc {
  open my $handle, "<", "/run/host/proc/$_[0]" or return "";
  return join "", <$handle>;
}

my %given = (o => [], p => []);
while (my $flag = shift @ARGV) {
  my ($switches, $list) = $flag =~ /^-([AEw]*)([op]?)$/ or die "ps: illegal argument: $flag\n";
  $given{$_} = 1 for split //, $switches;
  push @{ $given{$list} }, shift(@ARGV) =~ /\w+/g if $list;
}
opendir my $proc, "/run/host/proc" or die "ps: $!\n";
my $booted = (read_proc("stat") =~ /btime (\d+)/)[0];
my $status = 1;

for my $pid ($given{A} ? grep(/^\d+$/, readdir $proc) : @{ $given{p} }) {
  my @fields = split " ", read_proc("$pid/stat") =~ s/.*\) //sr or next;
  # macOS hides the environment of the programs that it ships. Node.js is not among them.
  my $shows_variables = $given{E} && readlink("/run/host/proc/$pid/exe") =~ m{/node$};
  my @words = map { split /[\0\n]/, read_proc("$pid/$_") } "cmdline", ("environ") x !!$shows_variables;
  my %values = (pid => $pid, command => "@words", lstart => "" . localtime $booted + $fields[19] / 100);
  @values{qw(state ppid pgid)} = @fields;
  $values{tty} = $fields[4] ? "pts/" . ($fields[4] & 255) : "??";
  print join(" ", map { $values{$_} // die "ps: $_: keyword not found\n" } @{ $given{o} }), "\n";
  $status = 0;
}
exit $status;
