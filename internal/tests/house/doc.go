// Package house holds no code. Its tests check the rules of the module that the linters do not: what each package may import, where
// secrets are revealed, that nothing sleeps, that the headers of if and switch hide no effect, and that links in the documentation lead
// somewhere.
//
// Each rule stands with its reason beside it. When a test here fails, change the code. A rule or table is edited only when
// the design itself changes, never to make a build pass.
package house
