// Works a queue with sqs-consumer, and prints each deleted message as "BODY RECEIVE_COUNT".
// Usage: consumer.js ENDPOINT QUEUE_URL MESSAGES
import { setTimeout } from "node:timers/promises";
import { SQSClient } from "@aws-sdk/client-sqs";
import { Consumer } from "sqs-consumer";

const [endpoint, queueUrl, messages] = process.argv.slice(2);
const VISIBILITY_S = 10;
const credentials = { accessKeyId: process.env.AWS_ACCESS_KEY_ID, secretAccessKey: process.env.AWS_SECRET_ACCESS_KEY };
let left = Number(messages);

async function handleMessage(message) {
  const isFirst = message.Attributes.ApproximateReceiveCount === "1";
  if (message.Body === "failing" && isFirst) throw new Error("the first attempt fails");
  if (message.Body === "slow" && isFirst) await setTimeout(1500 * VISIBILITY_S);
  return message;
}

// The second consumer would get the slow message if the heartbeats of the first had no effect.
for (let i = 0; i < 2; i++) {
  const consumer = Consumer.create({
    sqs: new SQSClient({ endpoint, region: "us-east-1", credentials }),
    queueUrl,
    handleMessage,
    batchSize: 10,
    messageSystemAttributeNames: ["ApproximateReceiveCount"],
    visibilityTimeout: VISIBILITY_S,
    heartbeatInterval: 2,
    terminateVisibilityTimeout: true,
  });
  consumer.on("error", (error) => {
    console.error(error);
    process.exit(1);
  });
  consumer.on("message_processed", (message) => {
    console.log(message.Body, message.Attributes.ApproximateReceiveCount);
    if (--left === 0) process.exit(0);
  });
  consumer.start();
}
