package main

import (
	"flotilla/clients/lines"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func security() (options []kgo.Opt) {
	if config := lines.TLS(); config != nil {
		options = append(options, kgo.DialTLSConfig(config))
	}
	password := scram.Auth{User: lines.User, Pass: lines.Secret}
	mechanisms := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: lines.User, Pass: lines.Secret}.AsMechanism(),
		"SCRAM-SHA-256": password.AsSha256Mechanism(),
		"SCRAM-SHA-512": password.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: lines.Secret}.AsMechanism(),
	}
	if mechanism, ok := mechanisms[lines.Mechanism]; ok {
		options = append(options, kgo.SASL(mechanism))
	}
	return options
}
