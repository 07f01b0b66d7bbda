package main

import "testing"

func TestOnlyUnexpandedNamesAreRejected(t *testing.T) {
	for _, name := range []string{
		"report-$(date)", "${COMMIT}", "report-`date`", "deploy-$COMMIT", "deploy_$COMMIT", "b-%FT%T",
		"$CI_COMMIT_SHA", "v1/$TAG2",
		"report-%Y", "report-%Y%m%d", "report-%F", "%d.%m.%Y-sales",
	} {
		if checkExpanded(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
	for _, name := range []string{
		"upgrade-MSSQL$PROD", "grant-V$SESSION", "grant-V_$SESSION", "rerun-Suite$DBTest", "reply-$RQnc-Fdvn7EYTy",
		"coupon-20%YEARLY", "deploy%2Fv3%F0", "refund-$25", "refund US$ (25) {a} $5", "pay-$alice",
	} {
		if err := checkExpanded(name); err != nil {
			t.Error(err)
		}
	}
}
