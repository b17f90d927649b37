# Fetches pages with the default agent of LWP, and prints the status and URL of each.
use LWP::UserAgent;
my $agent = LWP::UserAgent->new;
print $agent->get($_)->code, " $_\n" for @ARGV;
