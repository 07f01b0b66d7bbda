# Sends a text message with Twilio. This file was tested only against a mock.
# Change ACCOUNT and From. Write ACCOUNT:AUTH_TOKEN in base64 to twilio.key.
#   [api]    https://github.com/twilio/twilio-go, rest/api/v2010/docs/AccountsMessagesApi.md, model_api_v2010_message.go, and client/error.go
#   [tests]  https://github.com/twilio/twilio-python, tests/integration/api/v2010/account/test_message.py
#   [status] https://www.twilio.com/docs/messaging/guides/outbound-message-status-in-status-callbacks
#   [429]    https://www.twilio.com/docs/api/errors/20429
#
# [api] names no idempotency key, and no field for a reference of ours. So the operation's ID ends the text. If your messages can't
# have it, delete it there, along with lookup and record.operation_id. A person must then decide after a lost response.
host: https://api.twilio.com
secret_files: {key: twilio.key}
headers:
  Authorization: "Basic {{secrets.key}}"

example: {to: "+15558675310", text: Your refund is on its way.}

code_at: [code]

# [429]: such a request isn't processed, and is safe to repeat.
try_later:
  statuses: [401, 429]
  for: 1h

request:
  path: /2010-04-01/Accounts/ACCOUNT/Messages.json
  idempotency_key: none
  form:
    From: "+15557122661"
    To: "{{details.to}}"
    Body: "{{details.text}} Ref {{operation_id}}"
  succeeded: [201]   # [tests]
  refused: [400]

lookup:
  path: /2010-04-01/Accounts/ACCOUNT/Messages.json
  query: {To: "{{details.to}}", PageSize: 1000}
  record_at: messages

lookup_by_id:
  path: /2010-04-01/Accounts/ACCOUNT/Messages/{{provider_id}}.json

# The action is to send the message. One that is undelivered was sent, so it doesn't count as "nothing happened".
record:
  id: sid
  result: sid
  status: status
  succeeded: [sent, delivered, undelivered, read]
  pending: [accepted, scheduled, queued, sending]   # [status]: a new message has one of the first three
  failed: [failed, canceled]
  code: error_code
  operation_id: body
  details: {to: to}
