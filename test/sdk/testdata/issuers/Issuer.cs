// Signs grants with both of Microsoft's token handlers, and a certificate, which adds the header x5t.

using System.IdentityModel.Tokens.Jwt;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

var request = new CertificateRequest("CN=approvals", RSA.Create(2048), HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
var certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
var credentials = new X509SigningCredentials(certificate);

var parameters = certificate.GetRSAPublicKey()!.ExportParameters(false);
var key = new
{
    kty = "RSA",
    kid = credentials.Kid,
    n = Base64UrlEncoder.Encode(parameters.Modulus),
    e = Base64UrlEncoder.Encode(parameters.Exponent),
};
File.WriteAllText("jwks.json", JsonSerializer.Serialize(new { keys = new[] { key } }));

var grant = new SecurityTokenDescriptor
{
    TokenType = "pawl-grant+jwt",
    Issuer = "approvals",
    Audience = "billing",
    SigningCredentials = credentials,
    Claims = new Dictionary<string, object>
    {
        ["jti"] = "ticket-42",
        ["sub"] = "alice",
        ["kind"] = "credit.create",
        ["details"] = new Dictionary<string, object> { ["amount"] = "250.00" },
    },
};
Console.WriteLine(new JsonWebTokenHandler().CreateToken(grant));
Console.WriteLine(new JwtSecurityTokenHandler().CreateEncodedJwt(grant));

// To revoke a grant, sign its logged claims again. Without NotBefore, the library sets nbf to the current time.
grant.IssuedAt = DateTime.UtcNow.AddMinutes(-5);
grant.NotBefore = grant.IssuedAt;
Console.WriteLine(new JsonWebTokenHandler().CreateToken(grant));
Console.WriteLine(new JwtSecurityTokenHandler().CreateEncodedJwt(grant));
