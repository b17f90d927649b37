// Package admission lets a pool postpone its answer to the reconciler's PermitCreate.
package admission

import "errors"

// ErrUndecided makes the reconciler ask again after its shortest interval. A refusal would show in
// the status and last a minute, and any other error would count as a failed pass.
var ErrUndecided = errors.New("the pool is looking for existing instances; ask again in a second")
