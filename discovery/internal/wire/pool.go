package wire

import "time"

// PoolList holds all pools, sorted by namespace and name.
type PoolList struct {
	Pools []Pool `json:"pools"`
	Count int    `json:"count"`
}

// Pool is a pool as the API shows it. It has no template, which may hold user data.
type Pool struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Provider  string `json:"provider"`
	Deleting  bool   `json:"deleting"`
	// Replicas and MaxInstances are those of the spec.
	Replicas     int32 `json:"replicas"`
	MaxInstances int32 `json:"maxInstances"`
	// Desired is the number of members that the pool aims at.
	Desired int `json:"desired"`
	// Members counts those that are not Leaving. Ready ones can be leased, and Due ones await their replacement.
	Members int `json:"members"`
	Ready   int `json:"ready"`
	Due     int `json:"due"`
	Leaving int `json:"leaving"`
	// InstanceHours is the time for which the instances of the pool have existed.
	InstanceHours float64 `json:"instanceHours"`
	// Next says what the pool does next, for people.
	Next string `json:"next"`
	// Conditions are Limited and Ready.
	Conditions []Condition `json:"conditions"`
	// Resting has the end of the rest of each zone without capacity.
	Resting map[string]time.Time `json:"resting,omitempty"`
}

// IdleRequest says which leases carry no request, so that pools do not count them.
type IdleRequest struct {
	// Leases has true for each ID that is idle from now on, and false for each that is working again.
	Leases map[string]bool `json:"leases"`
}
