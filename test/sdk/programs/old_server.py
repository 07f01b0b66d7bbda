"""Runs an action that would get its call permit with the admission, on a server of the previous release."""

from pawl_client import Done, Pawl, Unavailable

action = Pawl().action("refund.create", find=lambda call: None, outcome=Done)(lambda call: print("called"))
for revision in None, 1:
    try:
        action.once("python", {}, user="shop", revision=revision, check=False)
    except Unavailable as error:
        print("Unavailable:", error)
