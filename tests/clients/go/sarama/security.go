package main

import (
	"flotilla/clients/lines"
	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

// Sarama leaves SCRAM to another library.
type scramClient struct{ *scram.ClientConversation }

func (c *scramClient) Begin(user, password, authorizationID string) error {
	hash := scram.SHA256
	if lines.Mechanism == sarama.SASLTypeSCRAMSHA512 {
		hash = scram.SHA512
	}
	c.ClientConversation = lines.Must(hash.NewClient(user, password, authorizationID)).NewConversation()
	return nil
}

type fixedToken struct{}

func (fixedToken) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: lines.Secret}, nil
}

func secure(s *sarama.Config) {
	s.Net.TLS.Config = lines.TLS()
	s.Net.TLS.Enable = s.Net.TLS.Config != nil
	if !s.Net.TLS.Enable || lines.Mechanism == "mtls" {
		return
	}
	s.Net.SASL.Enable = true
	s.Net.SASL.Mechanism = sarama.SASLMechanism(lines.Mechanism)
	s.Net.SASL.User, s.Net.SASL.Password = lines.User, lines.Secret
	s.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{} }
	s.Net.SASL.TokenProvider = fixedToken{}
}
