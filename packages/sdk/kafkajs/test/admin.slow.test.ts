// oxlint-disable typescript/no-unsafe-enum-assignment -- programs pass plain numbers for the enums of kafkajs
import { connect } from 'node:net'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import original from 'kafkajs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type Admin, type ISocketFactory, Kafka } from '../src/index.ts'

let cluster: TestCluster
let admin: Admin
let reference: original.Admin
let originalKafka: original.Kafka

const records = [1000, 2000, 3000].map((timestamp) => ({ partition: 0, value: 'v', timestamp }))
const topic = { partitions: 2, records, configs: { 'retention.ms': '-1' } }

beforeAll(async () => {
  cluster = await createTestCluster({
    topics: { orders: topic, trimmed: topic, open: topic },
    timeoutMs: 30_000,
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    },
  })
  const config = { brokers: cluster.bootstrap, logLevel: 0, connectionTimeout: 30_000 }
  admin = new Kafka(config).admin()
  originalKafka = new original.Kafka(config)
  reference = originalKafka.admin({ retry: { retries: 0 } })
  await Promise.all([admin.connect(), reference.connect()])
  await admin.setOffsets({ groupId: 'billing', topic: 'orders', partitions: [{ partition: 0, offset: '1' }] })
})

afterAll(async () => {
  await Promise.all([admin.disconnect(), reference.disconnect()])
  await cluster.close()
})

const ERROR_FIELDS = [
  'name',
  'type',
  'code',
  'retriable',
  'cause',
  'errors',
  'error',
  'groups',
  'groupId',
  'errorCode',
  'partition',
]

/** The words that both libraries must have in the messages that they word differently. Others are compared whole. */
const REWORDED = [
  /^(Invalid topics array)/,
  /^(Invalid configEntries for topic "\w+").*("\w+")/,
  /^(Invalid ACL Filter array).*(principal)/,
  /(group must have no running instances).* (\w+)$/,
]

function comparedWords(message: string): readonly string[] {
  const match = REWORDED.map((pattern) => pattern.exec(message)).find((found) => found !== null)
  return match?.slice(1) ?? [message]
}

/** Returns a call's result, or the fields of its error that applications check. */
async function outcome(client: object, method: keyof Admin, args: readonly unknown[]): Promise<unknown> {
  try {
    return await (Reflect.get(client, method) as (...args: unknown[]) => Promise<unknown>)(...args)
  } catch (error) {
    const { name, message } = error as Error
    const isValidation = name === 'KafkaJSNonRetriableError'
    return [JSON.stringify(error, ERROR_FIELDS), ...(isValidation ? comparedWords(message) : [])]
  }
}

async function expectSame(method: keyof Admin, ...args: unknown[]): Promise<void> {
  expect(await outcome(admin, method, args)).toEqual(await outcome(reference, method, args))
}

const anyAcl = { resourceType: 1, resourcePatternType: 1, operation: 1, permissionType: 1 }
const acl = {
  resourceType: 5,
  resourceName: 'pay',
  resourcePatternType: 4,
  principal: 'User:ann',
  host: '*',
  operation: 4,
  permissionType: 3,
}

it.each<[keyof Admin, ...unknown[]]>([
  ['describeCluster'],
  ['fetchTopicMetadata', { topics: ['orders'] }],
  ['fetchTopicMetadata', { topics: ['missing'] }],
  ['fetchTopicMetadata', { topics: [null] }],
  ['createTopics', { topics: [{ topic: 'orders' }] }],
  ['createTopics', { topics: [{ topic: 'wide', replicationFactor: 9 }, { topic: 'orders' }] }],
  ['createTopics', { topics: [{ topic: 'gap', replicaAssignment: [{ partition: 1, replicas: [1] }] }] }],
  ['createTopics', { topics: [{ topic: 'a' }, { topic: 'a' }] }],
  ['createTopics', { topics: [{ topic: 'a', configEntries: [{ name: 'retention.ms', value: 1 }] }] }],
  ['createTopics', { topics: [{ topic: 'a', configEntries: [{ name: 'retention.ms', value: 'soon' }] }] }],
  ['createTopics', { topics: [{ topic: 'a', numPartitions: '3' }], validateOnly: true, waitForLeaders: false }],
  ['createPartitions', { topicPartitions: [{ topic: 'orders', count: 1 }] }],
  ['createPartitions', { topicPartitions: [{ topic: 'orders', count: 3 }], validateOnly: true }],
  ['createPartitions', { topicPartitions: [{ topic: 'missing', count: 3 }] }],
  ['deleteTopics', { topics: ['missing'] }],
  ['fetchTopicOffsets', 'orders'],
  ['fetchTopicOffsets', 'missing'],
  ['fetchTopicOffsetsByTimestamp', 'orders'],
  ['fetchTopicOffsetsByTimestamp', 'orders', 1500],
  ['fetchTopicOffsetsByTimestamp', 'orders', 9000],
  ['fetchTopicOffsetsByTimestamp', 'orders', -2],
  ['deleteTopicRecords', { topic: 'orders', partitions: [{ partition: 0, offset: '9' }] }],
  ['deleteTopicRecords', { topic: 'orders', partitions: [{ partition: 7, offset: '0' }] }],
  [
    'alterPartitionReassignments',
    { topics: [{ topic: 'orders', partitionAssignment: [{ partition: 1, replicas: [7] }] }] },
  ],
  ['listPartitionReassignments', {}],
  ['fetchOffsets', { groupId: 'billing' }],
  ['fetchOffsets', { groupId: 'billing', topics: ['orders'] }],
  ['fetchOffsets', { groupId: 'billing', topics: ['missing'] }],
  ['listGroups'],
  ['describeGroups', ['billing', 'missing']],
  ['deleteGroups', ['missing']],
  ['deleteGroups', []],
  ['describeConfigs', { resources: [{ type: 2, name: 'orders' }], includeSynonyms: true }],
  ['describeConfigs', { resources: [{ type: 2, name: 'orders', configNames: ['retention.ms'] }] }],
  ['describeConfigs', { resources: [{ type: 4, name: '1' }] }],
  ['describeConfigs', { resources: [{ type: 4, name: '7' }] }],
  ['describeConfigs', { resources: [{ type: 3, name: 'orders' }] }],
  ['alterConfigs', { resources: [{ type: 2, name: 'orders', configEntries: [] }], validateOnly: true }],
  ['alterConfigs', { resources: [{ type: 2, name: 'missing', configEntries: [] }] }],
  ['createAcls', { acl: [{ ...acl, permissionType: 1 }] }],
  ['describeAcls', { ...anyAcl, resourcePatternType: 9 }],
  ['deleteAcls', { filters: [{ ...anyAcl, principal: null }] }],
])('%s(%j) has the same outcome as in kafkajs', expectSame)

it('ACLs are created, described and deleted as in kafkajs', async () => {
  const entries = [acl, { ...acl, principal: 'User:bob', operation: 8 }]
  const filters = [{ ...anyAcl, operation: 8 }, anyAcl]
  await admin.createAcls({ acl: entries })
  await expectSame('describeAcls', anyAcl)
  const deleted = await admin.deleteAcls({ filters })
  expect(deleted.filterResponses[0]?.matchingAcls).toMatchObject([entries[1]])
  await reference.createAcls({ acl: entries })
  expect(deleted).toEqual(await reference.deleteAcls({ filters }))
})

it('alterConfigs resets the settings that it does not name', async () => {
  await admin.createTopics({ topics: [{ topic: 'set', configEntries: [{ name: 'retention.ms', value: '5000' }] }] })
  const configEntries = [{ name: 'cleanup.policy', value: 'compact' }]
  await admin.alterConfigs({ resources: [{ type: 2, name: 'set', configEntries }], validateOnly: false })
  const settings = await cluster.client.admin.topicConfigs('set')
  expect(settings.filter(({ source }) => source === 'topic')).toMatchObject(configEntries)
})

it('a running group is described with the bytes of its members, and cannot be changed', async () => {
  const consumer = originalKafka.consumer({ groupId: 'running', maxWaitTimeInMs: 50 })
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run()
  try {
    expect((await admin.describeGroups(['running'])).groups[0]?.members[0]?.memberAssignment.includes('orders')).toBe(
      true,
    )
    await expectSame('describeGroups', ['running'])
    await expectSame('deleteGroups', ['running'])
    await expectSame('resetOffsets', { groupId: 'running', topic: 'orders' })
  } finally {
    await consumer.disconnect()
  }
})

it('a topic ends where an open transaction begins', async () => {
  await cluster.client.producer({ transactionalId: 'open' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'open', partition: 0, value: 'v' })
    expect((await admin.fetchTopicOffsets('open'))[0]).toEqual({ partition: 0, low: '0', high: '3', offset: '3' })
    await expectSame('fetchTopicOffsets', 'open')
  })
})

it('a reset commits real offsets', async () => {
  const target = { groupId: 'reset', topic: 'trimmed' }
  await admin.deleteTopicRecords({ topic: 'trimmed', partitions: [{ partition: 0, offset: '1' }] })
  await admin.resetOffsets({ ...target, earliest: true })
  expect(await cluster.client.admin.groups.offsets('reset')).toMatchObject([{ offset: 1 }, { offset: 0 }])
  await admin.resetOffsets({ ...target, earliest: false })
  expect(await cluster.client.admin.groups.offsets('reset')).toMatchObject([{ offset: 3 }, { offset: 0 }])
})

it('saved offsets are restored without skipping a partition that had none', async () => {
  const group = { groupId: 'restored', topics: ['orders'] }
  const saved = await admin.fetchOffsets(group)
  await admin.setOffsets({ ...group, topic: 'orders', partitions: [{ partition: 0, offset: '1' }] })
  for (const offsets of saved) await admin.setOffsets({ ...group, ...offsets })
  expect(await admin.fetchOffsets(group)).toEqual(saved)
  expect(await cluster.client.admin.groups.offsets('restored')).toEqual([])
})

it('the -2 that kafkajs has committed resolves to the start', async () => {
  const consumer = originalKafka.consumer({ groupId: 'old', maxWaitTimeInMs: 50 })
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run()
  consumer.pause([{ topic: 'orders' }])
  consumer.seek({ topic: 'orders', partition: 0, offset: '-2' })
  const committed = async (resolveOffsets = false): Promise<string | undefined> =>
    (await admin.fetchOffsets({ groupId: 'old', topics: ['orders'], resolveOffsets }))[0]?.partitions[0]?.offset
  await expect.poll(() => committed(), { timeout: 30_000 }).toBe('-2')
  await consumer.disconnect()
  expect([await committed(true), await committed()]).toEqual(['0', '0'])
})

it.each([
  { partition: 7, offset: '0' },
  { partition: 1, offset: '' },
  { partition: 1, offset: '-3' },
])('setOffsets with %j commits nothing', async (entry) => {
  const partitions = [{ partition: 0, offset: '1' }, entry]
  await expect(admin.setOffsets({ groupId: 'typo', topic: 'orders', partitions })).rejects.toThrow(/^Invalid/)
  expect(await admin.fetchOffsets({ groupId: 'typo' })).toEqual([])
})

it('rejects with the timeout itself when the controller does not respond', async () => {
  const CREATE_TOPICS = 19
  const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
    const socket = connect({ host, port }, onConnect)
    const write = socket.write.bind(socket) as (bytes: Uint8Array, done?: () => void) => boolean
    let isDropping = false
    const dropping = (bytes: Uint8Array, done?: () => void) => {
      isDropping ||= bytes[4] === 0 && bytes[5] === CREATE_TOPICS
      return isDropping || write(bytes, done)
    }
    return Object.assign(socket, { write: dropping })
  }
  const config = { brokers: cluster.bootstrap, logLevel: 0, connectionTimeout: 30_000, requestTimeout: 2_000 }
  const silent = new Kafka({ ...config, socketFactory }).admin({ retry: { retries: 0 } })
  await expect(silent.createTopics({ topics: [{ topic: 'dropped' }] })).rejects.toMatchObject({
    name: 'KafkaJSRequestTimeoutError',
    retriable: true,
  })
  await silent.disconnect()
})
