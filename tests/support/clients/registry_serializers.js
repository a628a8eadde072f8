// Reads one record of each format with Confluent's deserializers, and writes it again with another price and under another subject.
// Usage: registry_serializers.js URL..., with {format: hex} on standard input. Prints the prices that it has read.
const fs = require("node:fs");
const sr = require("@confluentinc/schemaregistry");

const VALUE = sr.SerdeType.VALUE;
const FORMATS = {
  avro: [sr.AvroSerializer, sr.AvroDeserializer],
  json: [sr.JsonSerializer, sr.JsonDeserializer],
  protobuf: [sr.ProtobufSerializer, sr.ProtobufDeserializer],
};
const connect = () => new sr.SchemaRegistryClient({ baseURLs: process.argv.slice(2) });

async function rewrite(format, record) {
  const [Serializer, Deserializer] = FORMATS[format];
  const client = connect();
  const reader = new Deserializer(client, VALUE, {});
  const value = await reader.deserialize(`${format}_1`, record);
  const first = value.price.cents;
  value.price.cents = 300;
  const topic = `javascript_${format}`;
  const stored = await client.getLatestSchemaMetadata(`${format}_1-value`);
  await client.register(`${topic}-value`, { schema: stored.schema, schemaType: stored.schemaType, references: stored.references });
  const writer = new Serializer(client, VALUE, { useLatestVersion: true, registry: reader.fileRegistry });
  const again = await new Deserializer(connect(), VALUE, {}).deserialize(topic, await writer.serialize(topic, value));
  return [first, again.price.cents];
}

async function main() {
  const prices = {};
  for (const [format, hex] of Object.entries(JSON.parse(fs.readFileSync(0, "utf8")))) {
    prices[format] = await rewrite(format, Buffer.from(hex, "hex"));
  }
  console.log(JSON.stringify(prices));
}

main();
