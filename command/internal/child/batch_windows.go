package child

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"unicode"

	"golang.org/x/sys/windows"
)

// shellVariables are those that cmd.exe has in addition to its environment.
const shellVariables = "CD DATE TIME RANDOM ERRORLEVEL CMDEXTVERSION CMDCMDLINE HIGHESTNUMANODENUMBER FIRMWARE_TYPE __CD__ __APPDIR__ COMSPEC PATHEXT PROMPT"

// batchFile returns the absolute path of a program, and reports whether it is a batch file.
func batchFile(program string) (string, bool) {
	path, err := exec.LookPath(program)
	if err == nil {
		path, err = filepath.Abs(path) // drops trailing dots and spaces, as Windows does
	}
	extension := strings.ToLower(filepath.Ext(path))
	return path, err == nil && (extension == ".bat" || extension == ".cmd")
}

// checkBatch refuses a batch file with arguments that quotes do not protect.
func checkBatch(program string, args []string, env Environment) error {
	path, ok := batchFile(program)
	if !ok {
		return nil
	}
	const remedy = "pass the text in a file, or name the program that the batch file starts"
	line := batchLine(path, args)
	if strings.ContainsAny(line, "\r\n") {
		return fmt.Errorf("%s is a batch file, and cannot receive a line break: %s", path, remedy)
	}
	if name := expandedVariable(line, env); name != "" {
		return fmt.Errorf("%s is a batch file, and would receive the value of a variable in place of %%%s%%: %s", path, name, remedy)
	}
	return nil
}

// expandedVariable returns a variable that cmd.exe would expand in a line, if any. It leaves other percent signs, as in a%20b%20c.
func expandedVariable(line string, env Environment) string {
	defined := strings.Fields(shellVariables)
	for _, variable := range env {
		name, _, _ := strings.Cut(variable, "=")
		defined = append(defined, name)
	}
	parts := strings.Split(line, "%")
	for i := 1; i < len(parts)-1; i++ {
		name, _, _ := strings.Cut(parts[i], ":") // as in %PATH:~0,1%
		hidden := strings.HasPrefix(name, "=")   // as in %=C:%
		if hidden || name != "" && slices.ContainsFunc(defined, func(d string) bool { return strings.EqualFold(d, name) }) {
			return name
		}
	}
	return ""
}

// wrapBatch makes a command that is a batch file start through cmd.exe. Package exec quotes only for ordinary programs, so cmd.exe
// would run what follows an & as another command.
func wrapBatch(cmd *exec.Cmd) error {
	path, ok := batchFile(cmd.Path)
	if !ok {
		return nil
	}
	if err := checkBatch(path, cmd.Args[1:], cmd.Environ()); err != nil {
		return err
	}
	system, err := windows.GetSystemDirectory()
	if err != nil {
		return fmt.Errorf("cmd.exe cannot be found: %w", err)
	}
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.Path = filepath.Join(system, "cmd.exe")
	// The options turn off AutoRun and !variables!, and remove only the outer quotes.
	cmd.SysProcAttr.CmdLine = `cmd.exe /d /v:off /s /c "` + batchLine(path, cmd.Args[1:]) + `"`
	return nil
}

func batchLine(path string, args []string) string {
	words := []string{`"` + path + `"`}
	for _, arg := range args {
		words = append(words, quoteForBatch(arg))
	}
	return strings.Join(words, " ")
}

// quoteForBatch quotes an argument for cmd.exe, and for the program to which a batch file passes it. A plain word stays bare,
// because batch files compare %1 as it is written.
func quoteForBatch(arg string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(`#$*+-./:?@\_`, r)
	}
	if arg != "" && !strings.ContainsFunc(arg, special) {
		return arg
	}
	// A quote is doubled, because cmd.exe would take \" for the end. Programs halve the backslashes before a quote.
	var quoted strings.Builder
	for part := range strings.SplitSeq(arg, `"`) {
		backslashes := part[len(strings.TrimRight(part, `\`)):]
		quoted.WriteString(`"` + part + backslashes + `"`)
	}
	return quoted.String()
}
