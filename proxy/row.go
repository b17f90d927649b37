package proxy

// row is a record as a [Memory] keeps it. The proxies of a list differ in only a few fields. A row has those, and shares the rest
// with other rows, which saves two thirds of the memory. A row and its parts are never modified.
type row struct {
	own  ownFields
	rest *Record // with zero in the own fields
}

// ownFields are the fields in which similar records differ.
type ownFields struct {
	name, uid, version, secret       string
	endpointHost, host, incarnation  string
	endpointPort, port               int32
	created, lastChecked, firstReady Time
	latency                          int64
	exit                             Exit
	attributes                       map[string]string
	conditions                       []Condition
}

// exchange swaps each field with its counterpart in r.
func (o *ownFields) exchange(r *Record) {
	swap(&o.name, &r.Name)
	swap(&o.uid, &r.UID)
	swap(&o.version, &r.Version)
	swap(&o.created, &r.Created)
	swap(&o.attributes, &r.Spec.Attributes)
	if c := r.Spec.Credentials; c != nil {
		swap(&o.secret, &c.SecretRef.Name)
	}
	if e := r.Spec.Endpoint; e != nil {
		swap(&o.endpointHost, &e.Host)
		swap(&o.endpointPort, &e.Port)
	}
	s := &r.Status
	swap(&o.host, &s.Instance.Host)
	swap(&o.port, &s.Instance.Port)
	swap(&o.incarnation, &s.Instance.Incarnation)
	swap(&o.lastChecked, &s.LastHealthCheckTime)
	swap(&o.firstReady, &s.FirstReadyTime)
	swap(&o.latency, &s.LatencyMillis)
	swap(&o.exit, &s.Exit)
	swap(&o.conditions, &s.Conditions)
}

func swap[T any](a, b *T) { *a, *b = *b, *a }

func (r *row) key() Key { return Key{r.rest.Namespace, r.own.name} }

// unpack returns the record in b. It shares its maps and slices with the row.
func (r *row) unpack(b *buffer) *Record {
	own, record := r.own, b.copy(r.rest)
	own.exchange(record)
	return record
}

// buffer is the memory for a record and for those of its parts that have own fields.
type buffer struct {
	record      Record
	endpoint    Endpoint
	credentials Credentials
}

// copy returns a copy of r in b. Setting its own fields does not affect r.
func (b *buffer) copy(r *Record) *Record {
	b.record = *r
	if e := r.Spec.Endpoint; e != nil {
		b.endpoint, b.record.Spec.Endpoint = *e, &b.endpoint
	}
	if c := r.Spec.Credentials; c != nil {
		b.credentials, b.record.Spec.Credentials = *c, &b.credentials
	}
	return &b.record
}
