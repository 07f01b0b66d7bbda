package rules

// OwnersFirst returns the order in which a store serves the requests that wait: first the writes of owners, because their
// operations are admitted already, and then the others. Within both, the order stays.
func OwnersFirst[T any](waiting []T, isOwner func(T) bool) []T {
	sorted := make([]T, 0, len(waiting))
	for _, owners := range []bool{true, false} {
		for _, request := range waiting {
			if isOwner(request) == owners {
				sorted = append(sorted, request)
			}
		}
	}
	return sorted
}
