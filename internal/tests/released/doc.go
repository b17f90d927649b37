// Package released holds no code. Its tests use the program as the users of each release do: with the commands, flags,
// requests and documents of those releases, which are the tables in testdata. What worked then must work now.
//
// When a test here fails, change the code: keep the old name, as an alias where there is a better one. A row of a table is not
// edited to make a build pass. It goes only when what it names cannot happen any more, and a comment in its place says why. New
// releases add rows.
package released
