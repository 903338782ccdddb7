// What Kafka's clients and tools expect of a broker.
import { ErrorCode } from '@millrace/base'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { inflate, isPortable, recordsSection, splitBatches } from '../../../core/records/src/index.ts'
import { FRAMED_VALUE, framedBatch, FRAMINGS } from '../../../core/records/test/framings.ts'
import { createTestCluster, type TestCluster } from '../src/index.ts'

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({
    properties: { 'log.dirs': '/data,/more', 'group.min.session.timeout.ms': '0' },
    topics: { codecs: { partitions: 1 } },
  })
})

afterAll(() => cluster.close())

it.each(FRAMINGS)('$name is stored so that every client can read it, and unchanged if possible', async (framing) => {
  const batch = framedBatch(framing)
  const offset = await cluster.client.admin.writeBatch({ topic: 'codecs', partition: 0 }, batch)
  expect((await cluster.records('codecs')).at(-1)).toMatchObject({ key: framing.name, value: FRAMED_VALUE })
  const replica = cluster.node(1).broker?.context.replicas.find('codecs', 0)
  if (typeof replica !== 'object') throw new Error('the topic has no replica')
  const limits = {
    maxBytes: 1_000,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    isolation: 0,
    leaderOnly: true,
    hasRack: false,
    selector: null,
  } as const
  const [stored = new Uint8Array()] = splitBatches(Buffer.concat(replica.read(offset, limits, () => {})?.parts ?? []))
  const section = recordsSection(stored, 0)
  expect(isPortable(framing.codec, section, inflate(framing.codec, section, 1_000))).toBe(true)
  expect(Buffer.compare(section, recordsSection(batch, 0)) === 0).toBe(framing.isPortable)
})

it('a topic cannot have the name of the metadata log', async () => {
  await expect(cluster.client.admin.createTopic({ name: '__cluster_metadata' })).rejects.toMatchObject({
    code: ErrorCode.INVALID_REQUEST,
  })
})

it('a throttle rate is listed only while it is set', async () => {
  const { admin } = cluster.client
  const rates = async () =>
    (await admin.brokerConfigs(1)).filter(({ name }) => /throttled\.rate|dirs\.io\.max/.test(name))
  const name = 'leader.replication.throttled.rate'
  await admin.configs.alter([{ type: 'broker', name: '1', changes: { [name]: '5' } }])
  expect(await rates()).toMatchObject([{ name, value: '5' }])
  await admin.configs.alter([{ type: 'broker', name: '1', changes: { [name]: null } }])
  expect(await rates()).toEqual([])
})

it('partitions go to the log directory that was requested before they existed', async () => {
  const { admin } = cluster.client
  const targets = [0, 1, 2, 3].map((partition) => ({ topic: 'later', partition, path: '/more' }))
  const errors = await new Promise((resolve) => cluster.node(1).broker?.context.logDirMoves.alter(targets, resolve))
  expect(errors).toEqual(targets.map(() => ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
  await admin.createTopic({ name: 'later', partitions: 4 })
  const paths = async () =>
    (await admin.logDirs.describe()).flatMap(({ path, replicas }) =>
      replicas.filter(({ topic }) => topic === 'later').map(() => path),
    )
  await expect.poll(paths, { timeout: 30_000 }).toEqual(targets.map(({ path }) => path))
})

it('the minimum session timeout can be 0', async () => {
  const settings = await cluster.client.admin.brokerConfigs(1)
  expect(settings.find(({ name }) => name === 'group.min.session.timeout.ms')?.value).toBe('0')
})
