// Package compute declares the JSON of the Compute Engine API v1, as far as the provider uses it. Google's generated types cover the
// whole API and take minutes to compile; a test compares each field here with them.
package compute

// Instance is a virtual machine.
type Instance struct {
	ID                uint64             `json:"id,string,omitzero"`
	Name              string             `json:"name"`
	Description       string             `json:"description,omitzero"`
	CreationTimestamp string             `json:"creationTimestamp,omitzero"`
	Status            string             `json:"status,omitzero"`
	StatusMessage     string             `json:"statusMessage,omitzero"`
	Labels            map[string]string  `json:"labels,omitempty"`
	MachineType       string             `json:"machineType"`
	Metadata          Metadata           `json:"metadata"`
	Disks             []AttachedDisk     `json:"disks"`
	NetworkInterfaces []NetworkInterface `json:"networkInterfaces"`
	Scheduling        Scheduling         `json:"scheduling"`
	Tags              Tags               `json:"tags,omitzero"`
	ServiceAccounts   []ServiceAccount   `json:"serviceAccounts,omitempty"`
}

// Metadata holds the values that a machine reads at its boot.
type Metadata struct {
	Items []Item `json:"items"`
}

// Item is one value of [Metadata].
type Item struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// AttachedDisk is a disk of a machine.
type AttachedDisk struct {
	Boot             bool             `json:"boot"`
	AutoDelete       bool             `json:"autoDelete"`
	InitializeParams InitializeParams `json:"initializeParams"`
}

// InitializeParams describes a disk that is created with its machine.
type InitializeParams struct {
	DiskName    string            `json:"diskName"`
	DiskSizeGb  int64             `json:"diskSizeGb,string,omitzero"`
	DiskType    string            `json:"diskType,omitzero"`
	SourceImage string            `json:"sourceImage"`
	Labels      map[string]string `json:"labels,omitempty"`
}

// NetworkInterface connects a machine to a network.
type NetworkInterface struct {
	Network           string         `json:"network,omitzero"`
	Subnetwork        string         `json:"subnetwork,omitzero"`
	NetworkIP         string         `json:"networkIP,omitzero"`
	StackType         string         `json:"stackType,omitzero"`
	AccessConfigs     []AccessConfig `json:"accessConfigs,omitempty"`
	IPv6AccessConfigs []AccessConfig `json:"ipv6AccessConfigs,omitempty"`
}

// AccessConfig is an external address.
type AccessConfig struct {
	Type         string `json:"type"`
	Name         string `json:"name"`
	NetworkTier  string `json:"networkTier,omitzero"`
	NatIP        string `json:"natIP,omitzero"`
	ExternalIPv6 string `json:"externalIpv6,omitzero"`
}

// Scheduling selects a standard or a spot machine.
type Scheduling struct {
	ProvisioningModel         string `json:"provisioningModel"`
	InstanceTerminationAction string `json:"instanceTerminationAction,omitzero"`
	OnHostMaintenance         string `json:"onHostMaintenance,omitzero"`
	AutomaticRestart          *bool  `json:"automaticRestart,omitzero"` // defaults to true
}

// Tags select the firewall rules of a machine.
type Tags struct {
	Items []string `json:"items"`
}

// ServiceAccount is the identity of a machine.
type ServiceAccount struct {
	Email  string   `json:"email"`
	Scopes []string `json:"scopes"`
}

// Disk is a persistent disk.
type Disk struct {
	Name                string            `json:"name"`
	Zone                string            `json:"zone"` // a URL
	Labels              map[string]string `json:"labels"`
	Users               []string          `json:"users"`
	CreationTimestamp   string            `json:"creationTimestamp"`
	LastDetachTimestamp string            `json:"lastDetachTimestamp"`
}

// Operation is a change that Compute Engine has accepted.
type Operation struct {
	Name                string `json:"name"`
	Zone                string `json:"zone"` // a URL
	OperationType       string `json:"operationType"`
	InsertTime          string `json:"insertTime"`
	TargetID            uint64 `json:"targetId,string"`
	TargetLink          string `json:"targetLink"`
	Status              string `json:"status"`
	HTTPErrorStatusCode int    `json:"httpErrorStatusCode"`
	HTTPErrorMessage    string `json:"httpErrorMessage"`
	Error               struct {
		Errors []Failure `json:"errors"`
	} `json:"error"`
}

// Done reports whether the operation has ended, with or without success.
func (o Operation) Done() bool { return o.Status == "DONE" }

// Failure is one cause of a failed operation.
type Failure struct {
	Code         string `json:"code"`
	Message      string `json:"message"`
	ErrorDetails []struct {
		ErrorInfo struct {
			Metadatas map[string]string `json:"metadatas"`
		} `json:"errorInfo"`
	} `json:"errorDetails"`
}

// OperationPage is a page of the operations of a zone.
type OperationPage struct {
	ID            string      `json:"id"`
	Items         []Operation `json:"items"`
	NextPageToken string      `json:"nextPageToken"`
}

// InstancePage is a page of the machines of all zones. The keys of Items are like "zones/us-central1-a".
type InstancePage struct {
	ID    string `json:"id"`
	Items map[string]struct {
		Instances []Instance `json:"instances"`
		Warning   Warning    `json:"warning"`
	} `json:"items"`
	Unreachables  []string `json:"unreachables"`
	Warning       Warning  `json:"warning"`
	NextPageToken string   `json:"nextPageToken"`
}

// Warning explains why a list is empty or incomplete.
type Warning struct {
	Code string `json:"code"`
}

// DiskPage is a page of the disks of all zones.
type DiskPage struct {
	ID    string `json:"id"`
	Items map[string]struct {
		Disks []Disk `json:"disks"`
	} `json:"items"`
	NextPageToken string `json:"nextPageToken"`
}
