// Signs grants with jose.

import { writeFileSync } from "node:fs";
import { exportJWK, generateKeyPair, SignJWT } from "jose";

const keys = [];
for (const alg of ["RS256", "PS256", "ES256", "EdDSA", "Ed25519"]) {
  const { privateKey, publicKey } = await generateKeyPair(alg);
  keys.push({ ...(await exportJWK(publicKey)), kid: alg });
  const grant = new SignJWT({ kind: "credit.create", details: { amount: "250.00" } })
    .setProtectedHeader({ alg, typ: "pawl-grant+jwt", kid: alg })
    .setIssuer("approvals")
    .setAudience("billing")
    .setJti("ticket-42")
    .setSubject("alice")
    .setIssuedAt()
    .setExpirationTime("15m");
  console.log(await grant.sign(privateKey));
}
writeFileSync("jwks.json", JSON.stringify({ keys }));
