package child

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// public is the mode of files that all users may read, because a child may change its user.
const public = 0o644

// WithFiles returns the environment in which clients read their settings from a new temporary folder, which the caller removes.
// They then trust the roots, unless those are nil. If no file is needed, dir is empty.
func (e Environment) WithFiles(roots *Bundle) (_ Environment, dir string, err error) {
	var f folder
	var bundle string
	if roots != nil {
		bundle = f.write("roots.pem", roots.text(), public)
		e = e.Set(bundle, e.bundleVariables()...).withPHPRoots(&f, bundle).withJavaRoots(&f, roots)
	}
	if e = e.withWgetrc(&f, bundle); f.err != nil {
		return nil, "", errors.Join(f.err, os.RemoveAll(f.dir))
	}
	return e, f.dir, nil
}

// withPHPRoots adds the folder to those in which PHP looks for settings. Its curl prefers openssl.cafile to curl.cainfo.
func (e Environment) withPHPRoots(f *folder, bundle string) Environment {
	quoted := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`).Replace(bundle) + `"`
	f.write("php.ini", []byte("curl.cainfo = "+quoted+"\nopenssl.cafile = "+quoted+"\n"), public)
	dirs, isSet := e.lookup("PHP_INI_SCAN_DIR")
	if dirs != "" || !isSet { // an empty entry stands for the default folder, and an empty variable for none
		dirs += string(filepath.ListSeparator)
	}
	return e.Set(dirs+f.dir, "PHP_INI_SCAN_DIR")
}

// folder is a temporary directory that is made for its first file. It keeps the first error, and writes nothing after it.
type folder struct {
	dir string
	err error
}

// write returns the path of a new file.
func (f *folder) write(name string, content []byte, mode os.FileMode) string {
	if f.dir == "" && f.err == nil {
		f.err = f.create()
	}
	path := filepath.Join(f.dir, name)
	if f.err == nil {
		f.err = errors.Join(os.WriteFile(path, content, mode), os.Chmod(path, mode)) // whatever the umask is
	}
	return path
}

func (f *folder) create() error {
	parent, err := filepath.Abs(os.TempDir())
	if err != nil {
		return err
	}
	if f.dir, err = os.MkdirTemp(parent, "proxyfleet-"); err != nil {
		return err
	}
	return os.Chmod(f.dir, 0o755) //nolint:gosec // a child may change its user, and PHP lists the folder
}
