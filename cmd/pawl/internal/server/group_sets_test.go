package server

import (
	"fmt"
	"testing"

	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/service"
)

func TestSurveySimulatesEquivalentUsersAndGroupsOnce(t *testing.T) {
	d := deploy(t)
	d.write("proxy.secret", "the-secret-of-the-proxy")
	const format = `approvals: [{kind: pay, role: lead}]
console: {url: /console/, proxy: {secret_file: proxy.secret, user_header: U, groups_header: G, rights: {%s}}}
roles: {lead: [%s]}
people: {%s}`
	simulations := map[int]int{}
	for _, teams := range []int{2, 20} {
		var rights, leads, people string
		for n := range teams {
			rights += fmt.Sprintf("team%d: [approve], audit%[1]d: [audit], ", n)
			leads += fmt.Sprintf("leads%d, ", n)
			people += fmt.Sprintf("lead%d: {roles: [lead]}, member%[1]d: {}, ", n)
		}
		d.withServer(fmt.Sprintf(format, rights, leads, people), func(p *process) {
			s := p.newSurveyor()
			newSession := s.newSession
			s.newSession = func(c service.Credential) *access.Session {
				simulations[teams]++
				return newSession(c)
			}
			// Each team works with each group of leads, and with each listed lead.
			if got := len(s.findPaths(p.desk().ResolvedRules()[0])); got != 2*teams*teams {
				t.Errorf("%d teams have %d paths", teams, got)
			}
		})
	}
	if simulations[20] != simulations[2] {
		t.Errorf("the simulations by number of teams are %v", simulations)
	}
}
