package server

import (
	"crypto/sha256"
	"os"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/internal/secret"
)

// keysThatNeedRestart returns the keys whose values or files have changed in a way that no reload applies.
func (p *process) keysThatNeedRestart() []string {
	latest := p.current().config
	keys := p.startConfig.NeedRestart(latest)
	if (p.startConfig.TLSCertificate == "") != (latest.TLSCertificate == "") { // TLS is turned on or off
		keys = append(keys, "tls_certificate")
	}
	for key, hash := range hashStartupFiles(p.startConfig) {
		if hash != p.startupFileHashes[key] {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

type fileHash [sha256.Size]byte

// hashStartupFiles hashes the files that only startup reads, by configuration key. It skips pipes, which reading would
// drain, and unreadable files, which some deployments remove after startup.
func hashStartupFiles(c config.Config) map[string]fileHash {
	paths := map[string]string{
		"notify.secret_file": c.Notify.SecretFile,
		"notify.url_file":    c.Notify.URLFile,
	}
	for kind, path := range c.Notify.Channels {
		paths["notify.channels."+kind] = path
	}
	for name, kind := range c.Kinds {
		paths["kinds."+name+".provider_file"] = kind.ProviderFile
	}
	for name, webhook := range c.Webhooks {
		paths["webhooks."+name+".secret_file"] = webhook.SecretFile
	}
	if strings.HasPrefix(c.Store, "mongodb") { // a PostgreSQL store rereads it
		paths["store_password_file"] = c.StorePasswordFile
	}
	hashes := map[string]fileHash{}
	for key, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			continue
		}
		if data, err := secret.ReadText(path); err == nil {
			hashes[key] = sha256.Sum256(data)
		}
	}
	return hashes
}
