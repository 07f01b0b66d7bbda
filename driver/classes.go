package driver

// HTTPStatus returns the HTTP status for an error: 200 for nil, and 500 for an internal
// error.
func HTTPStatus(err error) int {
	status, _ := codes(err)
	return status
}

// ExitCode returns the exit code of a command that ended with an error: 0 for nil, and 1 for an internal
// error.
func ExitCode(err error) int {
	_, exit := codes(err)
	return exit
}

// codes is the one table of what an error looks like outside of Go. It has numbers, so that programs
// without a server don't link net/http.
func codes(err error) (status, exit int) {
	if err == nil {
		return 200, 0
	}
	switch ClassOf(err) {
	case ErrInvalid:
		return 400, 2
	case ErrRefused:
		// The reasons are those of internal/rules. These say that the present state rules it out, and the others
		// that it isn't allowed.
		switch ReasonOf(err) {
		case "used", "revoked", "not_resolvable":
			return 409, 3
		}
		return 403, 3
	case ErrNotOwner:
		return 409, 5
	case ErrExpired:
		return 410, 11
	case ErrKeyReused:
		return 422, 6
	case ErrNotConfirmed, ErrUnavailable:
		return 503, 4
	case ErrPending:
		return 202, 9
	case ErrFailed:
		return 424, 10
	case ErrNotFound:
		return 404, 7
	case ErrMisconfigured:
		return 500, 78
	}
	return 500, 1
}
