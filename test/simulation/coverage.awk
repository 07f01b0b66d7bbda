# Prints the statement coverage of each package in a Go coverage profile.
# After the first line, each line is "PATH/PACKAGE/FILE:POSITION STATEMENTS COUNT".
NR > 1 {
	depth = split($1, path, "/")
	name = path[depth - 1]
	total[name] += $2
	if ($3 > 0)
		covered[name] += $2
}

END {
	for (name in total)
		printf "%-7s %5.1f%% of %d statements\n", name, 100 * covered[name] / total[name], total[name]
}
