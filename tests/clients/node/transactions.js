// transactions.js LIBRARY BOOTSTRAP TOPIC: the script of tests/clients/transactions, with a Node library.
import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import kafkajs from 'kafkajs'

const [library, bootstrap, topic] = process.argv.slice(2)
const brokers = bootstrap.split(',')
const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING })
const common = { clientId: 'transactions', bootstrapBrokers: brokers, retries: 100, retryDelay: 100 }

// A producer is a function that begins a transaction, writes the value and returns the transaction.
const { open, read } = {
  kafkajs: {
    async open () {
      const producer = kafka.producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 })
      await producer.connect()
      return async value => {
        const transaction = await producer.transaction()
        await transaction.send({ topic, messages: [{ value }] })
        return transaction
      }
    },
    async read (each) {
      const consumer = kafka.consumer({ groupId: topic, readUncommitted: false })
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => each(message.value.toString()) })
    }
  },
  platformatic: {
    async open () {
      // By default it claims to be producer 0, and Kafka and Flotilla then fence it if its transactional id exists.
      const identity = { transactionalId: topic, producerId: -1n, producerEpoch: -1 }
      const producer = new Producer({ ...common, ...identity, serializers: stringSerializers, idempotent: true })
      return async value => {
        const transaction = await producer.beginTransaction()
        await transaction.send({ messages: [{ topic, value }] })
        return transaction
      }
    },
    async read (each) {
      const consumer = new Consumer({ ...common, groupId: topic, deserializers: stringDeserializers, maxWaitTime: 100 })
      const readCommitted = 1
      for await (const { value } of await consumer.consume({ topics: [topic], mode: 'earliest', isolationLevel: readCommitted })) each(value)
    }
  }
}[library]

const zombie = await open()
await (await zombie('committed')).commit()
await (await zombie('aborted')).abort()
const fenced = await zombie('fenced')
const last = await (await open())('last')
await fenced.commit().catch(error => console.log(`rejected ${[error, ...error.errors ?? []].map(e => e.message).join(' ')}`))
await last.commit()
await read(value => {
  console.log(`read ${value}`)
  if (value === 'last') process.exit()
})
