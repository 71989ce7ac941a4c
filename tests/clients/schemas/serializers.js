// Uses two Node.js libraries with the registry at argv[2]. test_serializers.py reads the output.
import assert from "node:assert/strict";
import { createRequire } from "node:module";

// The Protobuf runtime must be the same copy that Confluent's CommonJS package loads.
const require = createRequire(import.meta.url);
const confluent = require("@confluentinc/schemaregistry");
const { SchemaRegistry } = require("@kafkajs/confluent-schema-registry");
const { create, createFileRegistry } = require("@bufbuild/protobuf");
const { FileDescriptorProtoSchema, FieldDescriptorProto_Type: Type } = require("@bufbuild/protobuf/wkt");

const url = process.argv[2];
const value = { id: 7, name: "tea" };
const schemas = {
  AVRO: JSON.stringify({
    type: "record",
    name: "Order",
    namespace: "shop",
    fields: [{ name: "id", type: "int" }, { name: "name", type: "string" }],
  }),
  JSON: JSON.stringify({ type: "object", properties: { id: { type: "integer" }, name: { type: "string" } } }),
  PROTOBUF: 'syntax = "proto3"; package shop; message Order { int32 id = 1; string name = 2; }',
};

/** Each client has an empty cache, so it must ask the registry. */
const client = () => new confluent.SchemaRegistryClient({ baseURLs: [url] });
const kafkajs = () => new SchemaRegistry({ host: url });

/** @param {{id: number, name: string}} decoded */
function assertDecoded({ id, name }) {
  assert.deepEqual({ id, name }, value);
}

/** @param {string} topic @param {Buffer} data */
function report(topic, data) {
  console.log(JSON.stringify({ topic, hex: data.toString("hex"), value }));
}

const field = [{ name: "id", number: 1, type: Type.INT32 }, { name: "name", number: 2, type: Type.STRING }];
const file = { name: "order.proto", syntax: "proto3", package: "shop", messageType: [{ name: "Order", field }] };
const Order = createFileRegistry(create(FileDescriptorProtoSchema, file), () => undefined).getMessage("shop.Order");

for (const kind of ["Avro", "Json", "Protobuf"]) {
  const topic = `node-${kind}`;
  for (const settings of [{ autoRegisterSchemas: true }, { useLatestVersion: true }]) {
    const serializer = new confluent[`${kind}Serializer`](client(), confluent.SerdeType.VALUE, settings);
    const deserializer = new confluent[`${kind}Deserializer`](client(), confluent.SerdeType.VALUE, {});
    if (kind === "Protobuf") serializer.registry.add(Order);
    const data = await serializer.serialize(topic, kind === "Protobuf" ? create(Order, value) : value);
    assertDecoded(await deserializer.deserialize(topic, data));
    report(topic, data);
  }
}

for (const [type, schema] of Object.entries(schemas)) {
  const topic = `kafkajs-${type}`;
  const subject = `${topic}-value`;
  const { id } = await kafkajs().register({ type, schema }, { subject });
  assert.equal((await kafkajs().register({ type, schema }, { subject })).id, id);
  assert.equal(await kafkajs().getRegistryIdBySchema(subject, { type, schema }), id);
  assert.equal(await kafkajs().getLatestSchemaId(subject), id);
  const data = await kafkajs().encode(id, value);
  assertDecoded(await kafkajs().decode(data));
  // This library writes Protobuf without message indexes, so only it can read those records.
  if (type !== "PROTOBUF") report(topic, data);
}
