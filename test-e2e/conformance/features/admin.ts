import { eventually, expectTrue, expectRejected, expectEqual, expectRecords } from '../core/checks.ts'
import { sampleRecords, type TestContext } from '../core/test-context.ts'
import type { Feature } from './feature.ts'

async function administersTopics(context: TestContext): Promise<void> {
  const topic = context.name
  const replication = context.reference.replication
  await context.ask('createTopic', { topic, partitions: 3, replication, config: { 'retention.ms': '7200000' } })
  await eventually('the new topic in the list (Metadata)', async () => {
    const { topics } = await context.ask('listTopics', {})
    return topics.includes(topic) || `the list has ${topics.length} topics without it`
  })
  await eventually('the description of the new topic', async () => {
    const { partitions } = await context.ask('describeTopic', { topic })
    const found = partitions.map(({ partition, replicas, isr }) => [partition, replicas.length, isr.length])
    const wanted = [0, 1, 2].map((partition) => [partition, replication, replication])
    return (
      JSON.stringify(found.sort(([a = 0], [b = 0]) => a - b)) === JSON.stringify(wanted) ||
      `partition, replicas, in sync: ${JSON.stringify(found)}`
    )
  })
  const again = context.ask('createTopic', { topic, partitions: 3, replication, config: {} })
  await expectRejected('CreateTopics of a topic that exists', again, /exist/i)
  const entries = await context.reference.client.admin.topicConfigs(topic)
  expectEqual(
    'retention.ms given to CreateTopics',
    entries.find(({ name }) => name === 'retention.ms')?.value,
    '7200000',
  )
  await context.ask('deleteTopic', { topic })
  await eventually('a list without the deleted topic (DeleteTopics, Metadata)', async () => {
    const { topics } = await context.ask('listTopics', {})
    return !topics.includes(topic) || 'it is still listed'
  })
}

async function altersConfigs(context: TestContext): Promise<void> {
  const topic = await context.topic()
  const set = { 'retention.ms': '3600000', 'cleanup.policy': 'compact' }
  await context.ask('alterTopicConfig', { topic, set })
  await eventually('the altered settings (DescribeConfigs)', async () => {
    const { config } = await context.ask('topicConfig', { topic })
    const found = { 'retention.ms': config['retention.ms'], 'cleanup.policy': config['cleanup.policy'] }
    return JSON.stringify(found) === JSON.stringify(set) || JSON.stringify(found)
  })
  const wrong = context.ask('alterTopicConfig', { topic, set: { 'retention.ms': 'soon' } })
  await expectRejected('a retention.ms of "soon"', wrong, /invalid|config|40|42/i)
}

async function createsPartitions(context: TestContext): Promise<void> {
  const topic = await context.topic(2)
  await context.ask('createPartitions', { topic, count: 5 })
  await eventually('five partitions (CreatePartitions, Metadata)', async () => {
    const { partitions } = await context.ask('describeTopic', { topic })
    return partitions.length === 5 || `there are ${partitions.length}`
  })
  await expectRejected(
    'CreatePartitions to fewer',
    context.ask('createPartitions', { topic, count: 3 }),
    /partition|37/i,
  )
}

async function deletesRecords(context: TestContext): Promise<void> {
  const topic = await context.topic(2)
  const records = sampleRecords(2, 30)
  await context.reference.seed(topic, records)
  await context.ask('deleteRecords', { topic, partition: 1, before: 12 })
  expectEqual('start after DeleteRecords', await context.reference.offset(topic, 1, -2), 12)
  expectEqual('start of the other partition', await context.reference.offset(topic, 0, -2), 0)
  const kept = records.filter(({ partition }) => partition === 1).slice(12)
  expectRecords('what DeleteRecords left', (await context.reference.contents(topic, 1)).records, kept, { 1: 12 })
  const beyond = context.ask('deleteRecords', { topic, partition: 1, before: 1000 })
  await expectRejected('DeleteRecords beyond the end', beyond, /range|OFFSET_OUT|requested offset/i)
  expectTrue((await context.reference.offset(topic, 1, -2)) === 12, 'a rejected DeleteRecords moved the start')
}

export const adminFeatures: readonly Feature[] = [
  {
    name: 'admin-topics',
    shows: 'a topic is created, listed, described and deleted; a second creation is rejected',
    run: administersTopics,
  },
  {
    name: 'admin-configs',
    shows: 'settings of a topic are changed and shown; invalid values are rejected',
    run: altersConfigs,
  },
  { name: 'admin-partitions', shows: 'partitions can be added to a topic, but not removed', run: createsPartitions },
  { name: 'admin-delete-records', shows: 'records before an offset are deleted, no others', run: deletesRecords },
]
