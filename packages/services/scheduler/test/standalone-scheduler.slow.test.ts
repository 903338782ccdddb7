// These tests imitate Apache Kafka: the nodes deliver nothing, and the scheduler's client lists no topic as internal.
import { Exposition } from '@millrace/base'
import { type Acl, createClient, type TopicMetadata } from '@millrace/client'
import { PROCESS_CLOCK } from '@millrace/client/internal'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test, vi } from 'vitest'
import { QUICK_COORDINATORS } from '../../../node/testing/test/quick-groups.ts'
import { type StandaloneDeps, StandaloneScheduler } from '../src/index.ts'
import { ensureCompanion } from '../src/topics.ts'

const cluster = await createTestCluster({ properties: QUICK_COORDINATORS, timeoutMs: 120_000 })
afterAll(() => cluster.close())

const { admin } = cluster.client
const create = (name: string) => admin.createTopic({ name, configs: { 'scheduler.enable': 'false' } })
const send = (topic: string, value: string) => cluster.client.producer().send({ topic, value, deliverAfter: 0 })
const values = async (topic: string, count = 0) => (await cluster.records(topic, { count })).map(({ value }) => value)
const DELIVERING = 'delivering scheduled records'

/** Starts a standalone scheduler. The returned `states` has its last log line for each topic. */
function start(patterns: readonly string[], readAcls: StandaloneDeps['readAcls'] = async () => null) {
  const client = createClient(cluster.connection)
  const external = (topic: TopicMetadata): TopicMetadata => ({ ...topic, internal: false })
  const [list, metadata] = [client.admin.listTopics.bind(client.admin), client.metadata.bind(client)]
  vi.spyOn(client.admin, 'listTopics').mockImplementation(async () => (await list()).map(external))
  vi.spyOn(client, 'metadata').mockImplementation(async (...args) => external(await metadata(...args)))
  const states: Record<string, unknown> = {}
  const record = ({ topic, problem, error }: Record<string, unknown>, event: string): void => {
    if (error === undefined) states[String(topic)] = problem ?? event
  }
  const log = { info: record, warn: record }
  const scheduler = new StandaloneScheduler({ client, clock: PROCESS_CLOCK, log, readAcls }, patterns)
  const running = scheduler.run()
  const close = async (): Promise<void> => {
    scheduler.stop()
    await running
    await client.close()
  }
  const samples = (name: string): readonly string[] => {
    const metrics = new Exposition()
    scheduler.metrics(metrics)
    return [...metrics.texts()].join('').match(new RegExp(`(?<=^millrace_scheduler_${name}).*`, 'gm')) ?? []
  }
  return { states, samples, close, [Symbol.asyncDispose]: close }
}

test('two instances share the topics of a prefix, and one takes over when the other stops', async () => {
  await Promise.all(['shared-1', 'other'].map(create))
  await using first = start(['shared-*'])
  await using second = start(['shared-*'])
  await create('shared-2')
  const both = [DELIVERING, 'standing by']
  await expect
    .poll(() => [first, second].map(({ states }) => Object.values(states).map(String).toSorted()))
    .toEqual([both, both])
  for (const topic of ['shared-1', 'shared-2']) await send(topic, 'before')
  for (const topic of ['shared-1', 'shared-2']) expect(await values(topic, 1)).toEqual(['before'])
  await expect
    .poll(() => [first, second].flatMap(({ samples }) => samples('delivered_records_total')).toSorted())
    .toEqual(['{topic="shared-1"} 1', '{topic="shared-2"} 1'])
  await first.close()
  for (const topic of ['shared-1', 'shared-2']) await send(topic, 'after')
  for (const topic of ['shared-1', 'shared-2']) expect(await values(topic, 2)).toEqual(['before', 'after'])
  expect((await admin.listTopics()).map(({ name }) => name)).not.toContain('__scheduled.other')
})

test('nothing is delivered while the ACLs are unsafe or unknown', async () => {
  await create('guarded')
  const acl = { resourceType: 'topic', patternType: 'literal', host: '*', operation: 'write', permission: 'allow' }
  const readAcls = vi.fn<StandaloneDeps['readAcls']>().mockResolvedValue([])
  await using scheduler = start(['guarded'], readAcls)
  const state = () => scheduler.states['guarded']
  await expect.poll(state).toBe(DELIVERING)
  readAcls.mockResolvedValue([{ ...acl, resourceName: '__scheduled.guarded', principal: 'User:ann' } as Acl])
  await expect.poll(state).toBe('User:ann may write to __scheduled.guarded, but not to guarded')
  expect(scheduler.samples('loaded')).toEqual(['{topic="guarded"} 0'])
  await send('guarded', 'held')
  readAcls.mockRejectedValue(new Error('denied'))
  await expect.poll(state).toBe('the ACLs cannot be read: denied')
  expect(await values('guarded')).toEqual([])
  readAcls.mockResolvedValue([])
  expect(await values('guarded', 1)).toEqual(['held'])
})

test('a schedule topic with retention or several partitions is refused', async () => {
  await Promise.all(['expiring', 'wide'].map(create))
  await admin.createTopics([
    { name: '__scheduled.expiring', partitions: 1, configs: { 'cleanup.policy': 'compact,delete' } },
    { name: '__scheduled.wide', partitions: 2, configs: { 'cleanup.policy': 'compact' } },
  ])
  await using scheduler = start(['expiring', 'wide', 'missing'])
  await expect
    .poll(() => scheduler.states)
    .toEqual({
      expiring: expect.stringContaining('has cleanup.policy=compact,delete'),
      wide: expect.stringContaining('has 2 partitions'),
      missing: expect.stringContaining('does not exist'),
    })
})

test('companions that a scheduler creates inherit min.insync.replicas', async () => {
  await admin.createTopic({ name: 'durable', configs: { 'min.insync.replicas': '2' } })
  // Use a target topic that does not exist, so that Millrace does not create the companion topics automatically. This
  // imitates Apache Kafka, which never creates them.
  for (const name of ['__scheduled.gone', '__undeliverable.gone']) {
    await ensureCompanion(cluster.client, name, { from: 'durable' })
    expect(await admin.topicConfigs(name)).toContainEqual(
      expect.objectContaining({ name: 'min.insync.replicas', value: '2' }),
    )
  }
})
