// kafkajs as a client of the matrix. It has gzip; the other codecs are plugged in, as its users do.
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { lz4Compress, lz4Decompress, snappyCompress, snappyDecompress } from '@platformatic/wasm-utils'
import kafkajs from 'kafkajs'
import { committed, got, records, security, serve } from './lines.js'

const { CompressionCodecs, CompressionTypes, Kafka, logLevel } = kafkajs

function plug (type, compress, decompress) {
  CompressionCodecs[type] = () => ({ compress: async encoder => compress(encoder.buffer), decompress: async data => decompress(data) })
}
plug(CompressionTypes.Snappy, snappyCompress, snappyDecompress)
plug(CompressionTypes.LZ4, lz4Compress, lz4Decompress)
plug(CompressionTypes.ZSTD, zstdCompressSync, zstdDecompressSync)
const CODECS = { none: 'None', gzip: 'GZIP', snappy: 'Snappy', lz4: 'LZ4', zstd: 'ZSTD' }

const { tls, sasl } = security()
const kafka = new Kafka({
  brokers: process.argv[2].split(','),
  logLevel: logLevel.ERROR,
  retry: { initialRetryTime: 100, retries: 20 },
  ssl: tls,
  sasl: sasl && { ...sasl, oauthBearerProvider: async () => ({ value: sasl.token }) }
})
const admin = kafka.admin()
const writer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
let member
await admin.connect()

await serve({
  async create (topic, partitions, replicas) {
    await admin.createTopics({ waitForLeaders: true, topics: [{ topic, numPartitions: +partitions, replicationFactor: +replicas }] })
  },

  async produce (topic, codec, first, count) {
    await writer.connect()
    const messages = records(+first, +count).map(({ key, value, first }) => ({ key, value, headers: { first } }))
    await writer.send({ topic, messages, acks: -1, compression: CompressionTypes[CODECS[codec]] })
  },

  async consume (groupId, topic) {
    // It looks for a dead coordinator's successor only when it starts anew, which it does after so many errors.
    const retry = { initialRetryTime: 100, retries: 3 }
    member = kafka.consumer({ groupId, sessionTimeout: 6000, heartbeatInterval: 500, maxWaitTimeInMs: 100, retry })
    await member.connect()
    await member.subscribe({ topic, fromBeginning: true })
    await member.run({
      autoCommit: false,
      async eachBatch ({ batch: { partition, messages }, commitOffsetsIfNecessary }) {
        for (const m of messages) got(partition, m.offset, m.timestamp, m.key, m.value, m.headers.first)
        const offset = `${BigInt(messages.at(-1).offset) + 1n}`
        await commitOffsetsIfNecessary({ topics: [{ topic, partitions: [{ partition, offset }] }] })
        committed(partition, offset)
      }
    })
  },

  async leave () {
    await member.disconnect()
  },

  async seek (topic, partition, time) {
    const offsets = await admin.fetchTopicOffsetsByTimestamp(topic, +time)
    const { offset } = offsets.find(row => row.partition === +partition)
    const reader = kafka.consumer({ groupId: `seeks-${topic}` })
    await reader.connect()
    await reader.subscribe({ topic })
    const found = new Promise(resolve => reader.run({
      autoCommit: false,
      eachMessage: async ({ partition: from, message }) => from === +partition && BigInt(message.offset) >= offset && resolve(message.offset)
    }))
    reader.seek({ topic, partition: +partition, offset })
    const first = await found
    await reader.disconnect()
    return first
  },

  async delete (topic, partition, offset) {
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: +partition, offset }] })
    return (await admin.fetchTopicOffsets(topic)).find(row => row.partition === +partition).low
  },

  async describe (topic, groupId) {
    const { brokers } = await admin.describeCluster()
    const { topics: [{ partitions }] } = await admin.fetchTopicMetadata({ topics: [topic] })
    const { groups: [group] } = await admin.describeGroups([groupId])
    const [offsets] = await admin.fetchOffsets({ groupId, topics: [topic] })
    const sum = offsets.partitions.reduce((all, { offset }) => all + +offset, 0)
    return `brokers=${brokers.length} partitions=${partitions.length} replicas=${partitions[0].replicas.length} ` +
      `state=${group.state} members=${group.members.length} committed=${sum}`
  }
})
