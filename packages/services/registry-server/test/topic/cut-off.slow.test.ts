import { MillraceError } from '@millrace/base'
import type { Client, Consumer, ConsumerOptions } from '@millrace/client'
import { type ClientClock, PROCESS_CLOCK } from '@millrace/client/internal'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import { topicLog } from '../../src/topic/topic-log.ts'
import { TestRegistry } from '../rest/registry.ts'
import { interrupted } from './interrupted.ts'
import { openLog, schema, schemaKey } from './opened-log.ts'

const RETENTION_MS = 2_469_000
const CONFIGS = {
  'cleanup.policy': 'compact',
  'segment.ms': '1000',
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': String(RETENTION_MS),
}

let cluster: TestCluster
beforeAll(async () => {
  const properties = { 'transaction.state.log.num.partitions': '1', 'log.cleaner.backoff.ms': '100' }
  cluster = await createTestCluster({ properties })
})
afterAll(() => cluster.close())

/** Controls one registry instance's connection to the cluster, and its clock. */
class Link {
  /** How many of the next `describeTopic` calls will fail. */
  failures = 0
  /** Like `failures`, but takes effect when the next consumer starts. */
  failuresOfConsumer = 0
  private reading: Pick<Consumer, 'close'> | null = null
  private readonly timers = new Set<() => void>()

  readonly clock: ClientClock = {
    ...PROCESS_CLOCK,
    after: (ms, run) => {
      if (ms !== RETENTION_MS / 2) return PROCESS_CLOCK.after(ms, run)
      this.timers.add(run)
      const timer = { cancel: () => this.timers.delete(run), unref: () => timer }
      return timer
    },
  }

  get client(): Client {
    const { admin } = cluster.client
    const describeTopic: typeof admin.describeTopic = async (...given) => {
      if (this.failures === 0) return admin.describeTopic(...given)
      this.failures--
      throw new MillraceError('UNREACHABLE', 'the brokers do not answer', { retriable: true })
    }
    const consumer = (options: ConsumerOptions) => {
      this.failures += this.failuresOfConsumer
      this.failuresOfConsumer = 0
      const created = cluster.client.consumer(options)
      this.reading = created
      return created
    }
    return Object.create(cluster.client, {
      admin: { value: Object.assign(Object.create(admin) as object, { describeTopic }) },
      consumer: { value: consumer },
    }) as Client
  }

  cut(): void {
    this.failures = Infinity
    this.reading?.close()
  }

  passRetention(): void {
    for (const run of this.timers) run()
  }
}

function registryOn(topic: string, { client, clock }: { client: Client; clock?: ClientClock }): Promise<TestRegistry> {
  const open = topicLog({ client, clock: clock ?? PROCESS_CLOCK, topic, group: topic, timeoutMs: 60_000 })
  return TestRegistry.start(Object.assign(new MemoryTopic(), { open }))
}

test('an instance that was cut off until deletions were compacted away forgets what they deleted', async () => {
  await cluster.client.admin.createTopic({ name: 'away', partitions: 1, configs: CONFIGS })
  const link = new Link()
  await using away = await registryOn('away', link)
  await using other = await registryOn('away', { client: cluster.client })
  expect(await away.register('a', '"int"')).toBe(1)
  link.cut()
  await other.call('DELETE /subjects/a')
  await other.call('DELETE /subjects/a?permanent=true')
  const hasVersion = async (): Promise<boolean> => {
    await cluster.advance('1h')
    await other.call('PUT /config', { compatibility: 'FULL' })
    return (await cluster.records('away')).some(({ key }) => String(key).includes('"SCHEMA"'))
  }
  await expect.poll(hasVersion).toBe(false)
  link.passRetention()
  link.failures = 0
  expect(await away.call('GET /subjects?deleted=true')).toStrictEqual([])
  expect(await away.register('a', '"int"')).toBe(2)
})

test('records are not skipped if the topic cannot be described when they arrive', async () => {
  await using writer = await openLog(cluster, { topic: 'skipped' })
  await writer.write(() => ({ records: [schema('orders', 1)], answer: null }))
  const link = new Link()
  await using log = await openLog(link, { topic: 'skipped' })
  link.cut()
  await writer.write(() => ({ records: [schema('orders', 2)], answer: null }))
  link.failuresOfConsumer = 1
  link.failures = 0
  await log.current()
  expect(log.applied.map(({ key }) => key)).toStrictEqual([schemaKey('orders', 1), schemaKey('orders', 2)])
})

test('a write whose topic is replaced before the answer to its records is written to the new one', async () => {
  const client = interrupted(cluster.client, async (send) => {
    const sent = await send()
    await cluster.client.admin.deleteTopic('late')
    await using fresh = await openLog(cluster, { topic: 'late' })
    await fresh.current()
    await log.current()
    setImmediate(() => void cluster.send('late', [{ key: '{"keytype":"NOOP","magic":0}', value: null }]))
    return sent
  })
  await using log = await openLog({ client }, { topic: 'late' })
  await log.write(() => ({ records: [schema('orders', 1)], answer: null }))
  expect(log.applied.map(({ key }) => key)).toContainEqual(schemaKey('orders', 1))
})

test('a write is made once if the topic is read again before its records come back', async () => {
  await cluster.client.admin.createTopic({ name: 'again', partitions: 1, configs: CONFIGS })
  const link = new Link()
  const client = interrupted(link.client, async (send) => {
    // Slip in another record ahead of the registry's. The registry then aborts its transaction, which leaves a gap in
    // the offsets.
    await cluster.client.producer().send({ topic: 'again', key: '{"keytype":"NOOP","magic":0}', value: null })
    link.passRetention()
    return send()
  })
  await using log = await openLog({ client }, { topic: 'again', clock: link.clock })
  await log.write(() => ({ records: [schema('orders', log.applied.length)], answer: null }))
  expect(log.restarts).toBe(1)
  expect(log.applied.map(({ key }) => key)).toStrictEqual([{ keytype: 'NOOP', magic: 0 }, schemaKey('orders', 1)])
})
