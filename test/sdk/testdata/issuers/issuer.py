"""Signs grants with PyJWT."""

import json
from datetime import datetime, timedelta, timezone
from pathlib import Path

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

now = datetime.now(timezone.utc)
claims = {"iss": "approvals", "aud": "billing", "jti": "ticket-42", "sub": "alice", "kind": "credit.create"}
claims |= {"details": {"amount": "250.00"}, "iat": now.timestamp(), "exp": now + timedelta(minutes=15)}
rsa_key = rsa.generate_private_key(65537, 2048)
keys = {
    "RS256": rsa_key,
    "PS256": rsa_key,
    "ES256": ec.generate_private_key(ec.SECP256R1()),
    "EdDSA": ed25519.Ed25519PrivateKey.generate(),
}
published = []
for algorithm, key in keys.items():
    published.append(jwt.get_algorithm_by_name(algorithm).to_jwk(key.public_key(), as_dict=True) | {"kid": algorithm})
    print(jwt.encode(claims, key, algorithm, headers={"typ": "pawl-grant+jwt", "kid": algorithm}))
Path("jwks.json").write_text(json.dumps({"keys": published}))
