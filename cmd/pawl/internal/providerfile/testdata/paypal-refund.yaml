# Refunds a captured payment at PayPal. This file was tested only against a mock.
#   [api]    https://github.com/paypal/paypal-rest-api-specifications, openapi/payments_payment_v2.json
#   [sdk]    https://github.com/paypal/PayPal-TypeScript-Server-SDK, doc/models/refund.md and refund-request.md
#   [keys]   https://developer.paypal.com/reference/guidelines/idempotency
#   [limits] https://developer.paypal.com/api/rate-limiting
host: https://paypal.example   # the host of PayPal's sandbox, or of its live API
oauth:   # [api]: client credentials
  token_url: /v1/oauth2/token
  client_id: CLIENT-ID
  client_secret_file: paypal.secret

# [keys]: of two requests with one PayPal-Request-Id, PayPal processes the first, and a later one gets its latest status.
provider:
  atomic_keys: true
  same_parameters: true
  keeps_keys_for: 45d    # [api]
  clock_difference: 1m   # an assumption

example:
  capture: 2GG279541U471931P
  amount: {value: "10.00", currency_code: USD}
  note: Defective product
optional: [note]

code_at: [details.0.issue, name]

# [api]: 401 rejects the credentials. [limits]: 429 denies the request.
try_later:
  statuses: [401, 429]
  for: 1d

request:
  path: /v2/payments/captures/{{details.capture}}/refund
  idempotency_key: headers.PayPal-Request-Id
  headers:
    PayPal-Request-Id: "{{operation_id}}"
    Prefer: return=representation   # otherwise, the response has only id, status, and links
  json:
    amount:
      value: "{{details.amount.value}}"
      currency_code: "{{details.amount.currency_code}}"
    custom_id: "{{operation_id}}"
    note_to_payer: "{{details.note}}"
  succeeded: [200, 201]
  refused: [400, 404, 422]   # [api]: 409 means that an earlier request is still in progress

# [api] has no list of refunds. After a lost response, Pawl repeats the call with the same key.
lookup_by_id:
  path: /v2/payments/refunds/{{provider_id}}

record:   # [sdk]
  id: id
  result: id
  status: status
  succeeded: [COMPLETED]
  pending: [PENDING]
  failed: [FAILED, CANCELLED]
  code: status_details.reason
  operation_id: custom_id
  details: {amount.value: amount.value, amount.currency_code: amount.currency_code}
