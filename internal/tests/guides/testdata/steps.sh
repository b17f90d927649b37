# The functions that the script of a page calls.
output=$(mktemp)

# start COMMAND runs a command as if in another terminal.
start() {
	echo "\$ $1"
	eval "$1" &>>"$output.background" &
	started=$!
	# Like a reader, it lets the quickstart show its pages first.
	[[ $1 != 'make quickstart'* ]] || step 'grep Ctrl-C "$output.background"' 0 .
}

# stop ends the command that was started last. Background jobs ignore the signal of Ctrl-C.
stop() {
	kill $(cat "/proc/$started/task/$started/children")
	wait "$started" || true
}

# step COMMAND STATUS PATTERN checks a command's exit status, and its output with single spaces between the words. Like a reader, it
# repeats a "get" or "grep" until the fleet has got there.
step() {
	local status deadline=$((SECONDS + ${patience:-600}))
	echo "\$ $1"
	while true; do
		status=0
		eval "$1" &>"$output" || status=$?
		if [[ $status == "$2" && $(tr -s '[:space:]' ' ' <"$output") =~ $3 ]]; then
			cat "$output"
			return
		fi
		if [[ $1 != *' get '* && $1 != grep* ]] || ((SECONDS > deadline)) || ! kill -0 "${started:-$$}"; then
			cat "$output"*
			echo "exit status $status; want $2 and the output $3"
			exit 1
		fi
		sleep 0.5
	done
}
