package canonical

// Validate returns nil if raw is a JSON object that [Object] would accept, except that limit applies to the size of raw
// itself.
func Validate(raw []byte, limit int) error {
	if len(raw) > limit {
		return &Error{Reason: ReasonTooLarge}
	}
	_, err := validateDocument(raw)
	return err
}
