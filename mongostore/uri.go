package mongostore

import (
	"regexp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

var optionName = regexp.MustCompile(`[?&;](\w+)`)

// explainInvalidURI names the part of a connection string that the driver rejects. The driver's own error can quote a
// password, so this removes options from the end until the rest is valid.
func explainInvalidURI(uri string) error {
	const prefix = "MongoDB's driver can't use the connection string"
	isValid := func(text string) bool { return options.Client().ApplyURI(text).Validate() == nil }
	if isValid(uri) {
		return misconfigured("%s; check its user and its authentication options", prefix)
	}
	for _, match := range slices.Backward(optionName.FindAllStringSubmatchIndex(uri, -1)) {
		before := uri[:match[0]]
		mayBePassword := strings.Contains(uri, "@") && !strings.Contains(before, "@")
		if !mayBePassword && isValid(before) {
			return misconfigured("%s, because of the option %s; "+
				"check its value, any file that it names, and that it fits the other options",
				prefix, uri[match[2]:match[3]])
		}
	}
	return misconfigured("%s; check its hosts and ports, and percent-encode the password", prefix)
}
