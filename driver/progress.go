package driver

import "context"

// Watcher is a Store that reads the progress under many IDs in one call. All callers of a gate that wait for an answer
// or an outcome share that call. On another store, each of them calls Find about once a second.
type Watcher interface {
	// Progress returns the progress under each ID, as [Known.Progress] computes it. It can leave out the IDs whose
	// progress is zero. Pawl passes at most 1,000 IDs, each of them once.
	//
	// The result only decides which callers call Find again. So it needn't be one snapshot, and needn't survive a
	// failover. It must include what older versions of Pawl wrote.
	Progress(ctx context.Context, ids []OperationID) (map[OperationID]Progress, error)
}

// Progress says how far the request or operation under an ID is.
type Progress struct {
	Waiting bool   // a request is at the stage StageWaiting, and so has no operation
	Status  Status // zero if there is no operation
}

// Progress returns the progress of k's request or operation.
func (k Known) Progress() Progress {
	if k.Operation != nil {
		return Progress{Status: k.Operation.Status}
	}
	stage, _ := k.Stage()
	return Progress{Waiting: stage == StageWaiting}
}
