import { ErrorCode } from '@millrace/base'
import { type Client, type ConfigEntry, KafkaError } from '@millrace/client'
import { encodeBatch } from '@millrace/records'
import { AUTHORIZER_CLASSES } from '@millrace/settings'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { planMove, startMove } from '../src/index.ts'
import { toValueMap } from '../src/move/moved-topics.ts'
import { differences } from '../src/plan/differences.ts'
import type { PlanNote } from '../src/plan/notes.ts'
import { checkSettings } from '../src/plan/topics.ts'
import { before } from './sites.ts'

const EVERYONE = 'allow.everyone.if.no.acl.found'
const AUTHORIZER = { 'authorizer.class.name': AUTHORIZER_CLASSES[0] as string }

function textOf(notes: readonly PlanNote[]): string {
  return notes.map(({ message, fix }) => `${message} ${fix}`).join('\n')
}

function entries(values: Readonly<Record<string, string | null>>): ConfigEntry[] {
  return Object.entries(values).map(([name, value]) => ({
    name,
    value,
    source: 'static',
    readOnly: true,
    documentation: null,
  }))
}

const OLD_RECORDS = 'These topics have records from before Kafka 0.11, which cannot be copied as they are: orders.'
const UNCHECKED =
  'The source did not send the first records of these topics in time, so their format is unknown: orders.'

test.each([
  { cause: 'a response had no room for them', empty: 1, wasFirst: false, expected: OLD_RECORDS },
  { cause: 'remote storage is slow', empty: 3, wasFirst: true, expected: OLD_RECORDS },
  { cause: 'they never arrive', empty: Infinity, wasFirst: true, expected: UNCHECKED },
])('a plan names topics with old records, also if $cause', async ({ empty, wasFirst, expected }) => {
  await using source = await createTestCluster()
  await using target = await createTestCluster()
  await source.client.admin.createTopic({ name: 'orders' })
  const old = encodeBatch([{ timestamp: 1, key: null, value: Buffer.from('old'), headers: [] }], {})
  old[16] = 1
  let reads = 0
  const read = async () => ({ bytes: reads++ < empty ? new Uint8Array() : old, wasFirst, highWatermark: 1 })
  const reader = { read, close: () => undefined }
  const client = Object.create(source.client, { batchReader: { value: () => reader } }) as Client
  const { notes } = await planMove(client, target.client, { topics: [] })
  expect(notes.map(({ message }) => message)).toContain(expected)
})

test('a plan reports broker settings that grant access or otherwise affect applications', async () => {
  const open = { [EVERYONE]: 'true', 'super.users': 'User:ANONYMOUS;User:ops', 'auto.create.topics.enable': 'false' }
  await using source = await createTestCluster({ properties: { ...AUTHORIZER, ...open }, topics: { orders: {} } })
  await using target = await createTestCluster({ properties: { ...AUTHORIZER, 'super.users': 'User:ANONYMOUS' } })
  await source.client.admin.configs.alter([
    { type: 'group', name: 'billing', changes: { 'consumer.session.timeout.ms': '50000' } },
  ])
  const text = textOf((await planMove(source.client, target.client, { topics: [] })).notes)
  expect(text).toContain(`The source has ${EVERYONE}=true`)
  expect(text).toContain('super users of the source are not super users here: User:ops.')
  expect(text).toContain('not copied: auto.create.topics.enable is false at the source and true here.')
  expect(text).toContain('The settings of these groups are not copied: billing.')
})

const PLAIN_SOURCE = {
  hosts: ['kafka-1'],
  settings: [],
  acls: [],
  quotas: [],
  groups: [],
  scramUsers: 0,
  configuredGroups: [],
  notes: [],
  here: toValueMap(entries(AUTHORIZER)),
  prefix: '',
}
const MSK = { hosts: ['b-1.shop.a1b2c3.c2.kafka.eu-west-1.amazonaws.com'] }
const group = (type: string) => ({ groups: [{ groupId: 'jobs', type, state: 'Empty', protocolType: type }] })

test('a source like this cluster gets no notes', () => {
  expect(differences(PLAIN_SOURCE)).toEqual([])
})

test.for<readonly [string, Partial<Parameters<typeof differences>[0]>]>([
  [`does not show its value of ${EVERYONE}`, { settings: entries({ [EVERYONE]: null }) }],
  [`does not show its value of ${EVERYONE}`, MSK],
  [`Only this cluster has ${EVERYONE}`, { here: toValueMap(entries({ ...AUTHORIZER, [EVERYONE]: 'true' })) }],
  ['The source has no access control', { acls: 'no authorizer' }],
  ['this cluster has none', { here: new Map([['node.id', '1']]) }],
  ['super.users, which it does not show', { settings: entries({ 'super.users': null }) }],
  ['IAM policies are not copied', MSK],
  ['IAM authentication', { settings: entries({ 'listener.name.client_iam.sasl.enabled.mechanisms': null }) }],
  ['Kerberos', { settings: entries({ 'sasl.enabled.mechanisms': 'GSSAPI' }) }],
  ['delegation tokens', { settings: entries({ 'delegation.token.secret.key': null }) }],
  ['millrace user import', { scramUsers: 2 }],
  ['kafka-configs.sh --zookeeper', { scramUsers: 2, settings: entries({ 'zookeeper.connect': 'zk:2181' }) }],
  ['create.topic.policy.class.name=a.Policy', { settings: entries({ 'create.topic.policy.class.name': 'a.Policy' }) }],
  ['share groups is not copied', group('share')],
  ['group.protocol=classic', group('streams')],
  ['quota of 1000 bytes', { quotas: [{ entity: { user: null }, quotas: { consumer_byte_rate: 1_000 } }] }],
])('a plan says "%s" where it applies', ([text, view]) => {
  expect(textOf(differences({ ...PLAIN_SOURCE, ...view }))).toContain(text)
})

test('a plan names tiered topics, values that change, and those that are less safe than the defaults here', () => {
  const settings = entries({ 'remote.storage.enable': 'true', 'segment.bytes': '100', 'min.insync.replicas': '1' })
  const topics = Array.from({ length: 6 }, (_, at) => ({
    name: `t${at}`,
    topicId: '',
    internal: false,
    fetchedAt: 0,
    partitions: [],
    settings,
  }))
  const notes = checkSettings(topics, { seconds: 0, here: new Map([['min.insync.replicas', '2']]) })
  expect(notes.map(({ message }) => message)).toEqual([
    expect.stringContaining('t4 and 1 more (see --json): segment.bytes=100 becomes 1048576'),
    expect.stringContaining('tiered storage'),
    expect.stringContaining('less safe'),
  ])
  expect(notes[1]?.names).toHaveLength(6)
})

test('a plan names the APIs that the source lacks or refuses', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} } })
  const { client } = cluster
  const failing = (code: ErrorCode) => () => Promise.reject(new KafkaError(code, 'request'))
  const old = before(client, 'describeCluster', failing(ErrorCode.UNSUPPORTED_VERSION))
  expect((await planMove(old, client, { topics: [] })).notes).toEqual([
    { kind: 'blocks', message: expect.stringContaining('DescribeCluster'), fix: expect.stringContaining('Kafka 2.8') },
  ])
  await expect(startMove(old, client, { topics: [] })).rejects.toThrow('lacks the API DescribeCluster')
  client.admin.quotas.list = failing(ErrorCode.UNSUPPORTED_VERSION)
  client.admin.acls.list = failing(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  const text = textOf((await planMove(client, client, { topics: [] })).notes)
  expect(text).toContain('lacks the API DescribeClientQuotas')
  expect(text).toMatch(/its ACLs are not copied.*Give its user Describe/)
})

test('topics with reserved names are named as left out, and are copied if a pattern begins as they do', async () => {
  const names = ['__amazon_msk_connect_offsets', '_confluent-ksql-totals']
  const topics = Object.fromEntries(['orders', '__remote_log_metadata', ...names].map((name) => [name, {}]))
  await using source = await createTestCluster({ topics })
  await using target = await createTestCluster()
  const start = (...patterns: string[]) => startMove(source.client, target.client, { topics: patterns })
  expect(textOf((await planMove(source.client, target.client, { topics: [] })).notes)).toContain(names.join(', '))
  expect(await start('or*')).toEqual({ created: ['orders'], known: [], refused: [] })
  expect(await start('*')).toMatchObject({ created: [], leftOut: names })
  expect(await start('__*', '_confluent-ksql-totals')).toEqual({ created: names, known: [], refused: [] })
  expect(await start('__remote_log_metadata')).toMatchObject({ refused: [{ topic: '__remote_log_metadata' }] })
})
