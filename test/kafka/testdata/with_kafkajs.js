// Drives kafkajs for client_scripts_test.go. The arguments are an action, a job as JSON and a count.
import { readFileSync } from "node:fs";
import kafkajs from "kafkajs";

const [action, job, count] = [process.argv[2], JSON.parse(process.argv[3]), Number(process.argv[4])];
const topic = job.topic;
const kafka = new kafkajs.Kafka({
  brokers: [job.broker],
  logCreator: () => ({ log }) => console.error(log.message, log.error ?? ""), // Standard output is for the records.
  ...(job.ca && {
    ssl: { ca: readFileSync(job.ca) },
    sasl: { mechanism: "plain", username: "aof", password: job.token },
  }),
});

const actions = {
  installed() {},

  async produce() {
    const producer = kafka.producer();
    await producer.connect();
    await producer.send({ topic, messages: readFileSync(0, "utf8").split("\n").map((value) => ({ value })) });
    await producer.disconnect();
  },

  async consume() {
    const consumer = kafka.consumer({ groupId: topic });
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    let left = count;
    await new Promise((resolve, reject) => {
      consumer.on(consumer.events.CRASH, (event) => reject(event.payload.error));
      consumer.on(consumer.events.END_BATCH_PROCESS, () => left <= 0 && resolve());
      const eachMessage = async ({ message }) => {
        console.log(message.value.toString());
        left--;
      };
      consumer.run({ eachMessage }).catch(reject);
    });
    await consumer.disconnect();
  },

  async transact() {
    const producer = kafka.producer({ transactionalId: "payments", idempotent: true, maxInFlightRequests: 1 });
    await producer.connect();
    await producer.transaction();
    await producer.disconnect();
  },
};

await actions[action]();
