package records

// Visibility says whether consumers with read_committed get a record.
type Visibility string

// The visibilities.
const (
	Visible Visibility = ""
	Aborted Visibility = "aborted"
	Pending Visibility = "pending" // in or after an open transaction
	// UnknownOutcome is a record of a transaction whose outcome no broker has told.
	UnknownOutcome Visibility = "transaction unknown"
)
