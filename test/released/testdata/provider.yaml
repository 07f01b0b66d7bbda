# A provider file with the keys that the released files in deploy/providers don't use.
host: http://billing.example
plain_http: true
secret_files: {key: billing.key}
example: {account: A-1187, amount: "250.00"}
request:
  method: PUT
  path: /accounts/{{details.account}}/credits/{{operation_id}}
  query: {key: "{{secrets.key}}"}
  json: {amount: "{{details.amount}}"}
  succeeded: [200, 201]
  refused: [422]
  record_at: credit
lookup:
  path: /credits/{{operation_id}}
  headers: {X-Key: "{{secrets.key}}"}
  record_at: found.credit
  absent: [404]
record:
  status: none
  result: id
  details: {account: account, amount: amount}
