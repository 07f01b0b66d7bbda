// Command values prints the default timings, exit codes, and HTTP statuses, which a comparison of API types can't
// check. The tests build it with both an older version and the working tree.
package main

import (
	"encoding/json"
	"log"
	"os"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

func main() {
	values := map[string]any{"default timings": timings.Timings{}.Filled()}
	for _, class := range []driver.Class{
		driver.ErrInvalid, driver.ErrRefused, driver.ErrExpired, driver.ErrKeyReused,
		driver.ErrNotConfirmed, driver.ErrUnavailable,
		driver.ErrPending, driver.ErrFailed, driver.ErrNotFound, driver.ErrMisconfigured, driver.ErrNotOwner,
	} {
		err := driver.Errorf(class, "an error")
		values[string(class)] = map[string]int{"exit code": driver.ExitCode(err), "HTTP status": driver.HTTPStatus(err)}
	}
	if err := json.NewEncoder(os.Stdout).Encode(values); err != nil {
		log.Fatal(err)
	}
}
