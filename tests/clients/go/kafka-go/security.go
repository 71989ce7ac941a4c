package main

import (
	"flotilla/clients/lines"
	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"
)

func mechanism() sasl.Mechanism {
	switch lines.Mechanism {
	case "PLAIN":
		return plain.Mechanism{Username: lines.User, Password: lines.Secret}
	case "SCRAM-SHA-256":
		return lines.Must(scram.Mechanism(scram.SHA256, lines.User, lines.Secret))
	case "SCRAM-SHA-512":
		return lines.Must(scram.Mechanism(scram.SHA512, lines.User, lines.Secret))
	}
	return nil
}

func transport() kafka.RoundTripper {
	if lines.Mechanism == "" {
		return kafka.DefaultTransport
	}
	return &kafka.Transport{TLS: lines.TLS(), SASL: mechanism()}
}

func dialer() *kafka.Dialer {
	d := *kafka.DefaultDialer
	d.TLS, d.SASLMechanism = lines.TLS(), mechanism()
	return &d
}
