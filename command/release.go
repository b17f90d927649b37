package command

// "make release" compiles a copy of this file with the values filled in. Other builds use what the go command has recorded.
const (
	releaseVersion = ""
	releaseCommit  = ""
	releaseDate    = ""
)
