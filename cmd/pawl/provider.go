package main

import (
	"cmp"
	"context"

	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/providerfile"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/secret"
)

type providerCommand struct {
	Test providerTestCommand `cmd:"" help:"Validate and dry-run a provider file, without contacting the provider."`
}

type providerTestCommand struct {
	outputFlags
	File     string `arg:"" help:"The provider file."`
	Response string `placeholder:"FILE" help:"Also check the field paths under record against this response body of a successful or pending call, from the provider's sandbox or documentation."`
}

// Run dry-runs the provider file against a simulated provider. It prints the report even if the dry run fails.
func (c *providerTestCommand) Run(ctx context.Context) error {
	p, err := providerfile.Load(c.File, display.Warn)
	if err != nil {
		return err
	}
	for _, advice := range p.Advice() {
		display.Warn(c.File + ": " + advice)
	}
	caveat := providerfile.Section{
		Title: "Not tested",
		Lines: []string{"A mock responded as the file describes. Check the file against the provider's sandbox."},
	}
	report, dryRunErr := p.DryRun(ctx, display.Warn)
	if c.Response != "" {
		body, err := secret.ReadText(c.Response)
		if err != nil {
			return driver.Errorf(driver.ErrInvalid, "cannot read --response: %w", err)
		}
		found, err := p.ReadSample(body, display.Warn)
		if err != nil {
			return err
		}
		report = append(report, providerfile.Section{Title: "The saved response", Lines: []string{found}})
	}
	report = append(report, caveat)
	return cmp.Or(c.print(report, display.ProviderTest(report)), dryRunErr)
}
