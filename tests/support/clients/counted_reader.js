// A member of a group that prints and commits COUNT records, with KafkaJS over TLS and SCRAM.
// Usage: counted_reader.js BROKER AUTHORITY USER PASSWORD GROUP TOPIC COUNT
const fs = require("node:fs");
const { Kafka, logLevel } = require("kafkajs");

const [broker, authority, username, password, groupId, topic, count] = process.argv.slice(2);

async function main() {
  const consumer = new Kafka({
    brokers: [broker],
    ssl: { ca: fs.readFileSync(authority) },
    sasl: { mechanism: "scram-sha-512", username, password },
    logLevel: logLevel.ERROR,
  }).consumer({ groupId, maxWaitTimeInMs: 200 });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  let left = Number(count);
  const next = await new Promise((finish) => {
    const eachMessage = ({ partition, message }) => {
      if (left-- > 0) console.log(message.value.toString());
      if (left === 0) finish({ topic, partition, offset: String(Number(message.offset) + 1) });
    };
    consumer.run({ autoCommit: false, eachMessage });
  });
  await consumer.commitOffsets([next]);
  await consumer.disconnect();
}

main();
