// Uses franz-go's registry client and Serde with the registry at the first argument.
// test_serializers.py reads the output.
package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"log"
	"os"

	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
)

type order struct {
	ID int `avro:"id" json:"id"`
}

var ctx = context.Background()

func must[T any](value T, err error) T {
	expect(err == nil, err)
	return value
}

func expect(holds bool, what any) {
	if !holds {
		log.Panic(what)
	}
}

// roundTrip encodes with the schema as the registry returns it.
func roundTrip(client *sr.Client, topic string, schema sr.Schema) {
	id := must(client.CreateSchema(ctx, topic+"-value", schema)).ID
	served := must(client.SchemaByID(ctx, id))
	expect(must(client.LookupSchema(ctx, topic+"-value", served)).ID == id, "the served schema has another id")
	encode, decode := json.Marshal, json.Unmarshal
	if served.Type == sr.TypeAvro {
		parsed := avro.MustParse(served.Schema)
		encode = func(value any) ([]byte, error) { return avro.Marshal(parsed, value) }
		decode = func(data []byte, value any) error { return avro.Unmarshal(parsed, data, value) }
	}
	var serde sr.Serde
	serde.Register(id, order{}, sr.EncodeFn(encode), sr.DecodeFn(decode))
	data := serde.MustEncode(order{7})
	value := must(serde.DecodeNew(data)).(*order)
	expect(value.ID == 7, value)
	json.NewEncoder(os.Stdout).Encode(map[string]any{"topic": topic, "hex": hex.EncodeToString(data), "value": value})
}

func administer(client *sr.Client) {
	const base, user = "go/item.proto", "go-order"
	item := sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Item { int32 id = 1; }`}
	id := must(client.CreateSchema(ctx, base, item)).ID
	expect(must(client.SchemaTextByID(ctx, id)) == item.Schema, "the text has changed")
	must(client.CreateSchema(ctx, user, sr.Schema{
		Type:       sr.TypeProtobuf,
		Schema:     `syntax = "proto3"; import "item.proto"; message Order { Item item = 1; }`,
		References: []sr.SchemaReference{{Name: "item.proto", Subject: base, Version: 1}},
	}))
	expect(must(client.SchemaReferences(ctx, base, 1))[0].Subject == user, "the referrer is missing")
	expect(client.DeleteSchema(ctx, base, 1, sr.SoftDelete) != nil, "a referenced version was deleted")

	set := client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, base)[0]
	expect(set.Err == nil && client.Compatibility(ctx, base)[0].Level == sr.CompatFull, set)
	item.Schema = `syntax = "proto3"; message Item { string id = 1; }`
	verdict := must(client.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), base, -1, item))
	expect(!verdict.Is && len(verdict.Messages) > 0, verdict)
	expect(client.SetMode(ctx, sr.ModeReadOnly, base)[0].Mode == sr.ModeReadOnly, "the mode was not set")
	expect(client.ResetMode(ctx, base)[0].Err == nil, "the mode was not reset")
	for _, subject := range []string{user, base} {
		must(client.DeleteSubject(ctx, subject, sr.SoftDelete))
		must(client.DeleteSubject(ctx, subject, sr.HardDelete))
	}
}

func main() {
	client := must(sr.NewClient(sr.URLs(os.Args[1])))
	roundTrip(client, "go-avro", sr.Schema{Schema: `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}]}`})
	roundTrip(client, "go-json", sr.Schema{Type: sr.TypeJSON, Schema: `{"required": ["id"]}`})
	administer(client)
}
