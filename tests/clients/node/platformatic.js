// @platformatic/kafka as a client of the matrix.
import { Admin, Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import { committed, got, records, security, serve } from './lines.js'

// 30 s: an Apache Kafka needs ten until a dead broker's partitions have other leaders.
const common = { clientId: 'flotilla-clients', bootstrapBrokers: process.argv[2].split(','), retries: 150, retryDelay: 200, ...security() }
const admin = new Admin(common)
const writer = new Producer({ ...common, serializers: stringSerializers, idempotent: true })
let member, partitions

function reader (more) {
  return new Consumer({ ...common, deserializers: stringDeserializers, autocommit: false, maxWaitTime: 100, ...more })
}

function owns ({ topic, partition }) {
  return member.assignments?.some(place => place.topic === topic && place.partitions.includes(partition))
}

async function read (stream) {
  const done = new Map() // partition -> offset behind the last record whose commit was confirmed
  for await (const m of stream) {
    if (!owns(m)) continue // the stream still has records of partitions that went to another member
    // After a rebalance it starts again from the committed offset, behind records that it still has, and brings those twice.
    if (m.offset < done.get(m.partition)) continue
    got(m.partition, m.offset, m.timestamp, m.key, m.value, m.headers.get('first'))
    try {
      // Not m.commit(): that one waits for the rebalance to end, and then commits what another member reads by now.
      await member.commit({ offsets: [{ topic: m.topic, partition: m.partition, offset: m.offset + 1n, leaderEpoch: -1 }] })
      done.set(m.partition, m.offset + 1n)
      committed(m.partition, m.offset + 1n)
    } catch (error) { // refused while the consumer group rebalances: its next reader gets them, too
      console.error(error.message)
    }
  }
}

// A Fetch whose partitions have moved to different leaders is retried at the old broker, until the stream fails.
async function subscribe (topic) {
  read(await member.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest' })).catch(error => {
    console.error(`the stream failed: ${error.message}`)
    if (!member.closed) return subscribe(topic)
  })
}

await serve({
  async create (topic, count, replicas) {
    await admin.createTopics({ topics: [topic], partitions: partitions = +count, replicas: +replicas })
  },

  async produce (topic, compression, first, count) {
    const messages = records(+first, +count).map(({ key, value, first }) =>
      ({ topic, key, value, headers: { first }, partition: key.slice(1) % partitions }))
    // One by one: what was for two partitions of a dead leader goes on together, to the new leader of the first one alone.
    for (let i = 0; i < partitions; i++) {
      await writer.send({ messages: messages.filter(m => m.partition === i), acks: -1, compression })
    }
  },

  async consume (groupId, topic) {
    member = reader({ groupId, sessionTimeout: 6000, heartbeatInterval: 500, rebalanceTimeout: 10000 })
    await subscribe(topic)
  },

  async leave () {
    await member.close(true)
  },

  async seek (topic, partition, time) {
    const from = reader({ groupId: `seeks-${topic}` })
    const offsets = await from.listOffsets({ topics: [topic], timestamp: BigInt(time) })
    const places = offsets.get(topic).map((offset, i) => ({ topic, partition: i, offset }))
    const stream = await from.consume({ topics: [topic], mode: 'manual', offsets: places })
    for await (const m of stream) {
      if (m.partition === +partition) {
        await from.close(true)
        return m.offset
      }
    }
  },

  async delete (topic, partition, offset) {
    const [row] = await admin.deleteRecords({ topics: [{ name: topic, partitions: [{ partition: +partition, offset: BigInt(offset) }] }] })
    return row.partitions[0].lowWatermark
  },

  async describe (topic, groupId) {
    const { brokers, topics } = await admin.metadata({ topics: [topic] })
    const group = (await admin.describeGroups({ groups: [groupId] })).get(groupId)
    const [{ topics: [row] }] = await admin.listConsumerGroupOffsets({ groups: [groupId] })
    const sum = row.partitions.reduce((all, p) => all + p.committedOffset, 0n)
    const { partitions } = topics.get(topic)
    return `brokers=${brokers.size} partitions=${partitions.length} replicas=${partitions[0].replicas.length} ` +
      `state=${group.state} members=${group.members.size} committed=${sum}`
  }
})
