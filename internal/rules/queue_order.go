package rules

// OwnersFirst returns a copy of a store's queue with the writes of operations' owners at the front, so that admitted
// work has priority over new work. It otherwise preserves the order.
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
