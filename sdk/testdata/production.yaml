# A test kit must take only the rules, the people, and the kinds from this file. The files that it names don't exist.
credentials: { shop: { token_file: missing.token, principal: shop, rights: [execute] } }
kinds: { refund.create: { provider_file: missing.yaml } }
strict_kinds: true
people_domain: example.com
people: { bob: { other_names: [bob@example.com], roles: [lead] } }
approvals: [{ kind: refund.create, role: lead }]
