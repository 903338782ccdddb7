// Applications of @millrace/streams run on Apache Kafka, too. Needs Java and Kafka's jars.
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient, json, text } from '@millrace/client'
import type { App, Worker } from '@millrace/streams'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { app as fraud } from '../../../packages/sdk/streams/examples/fraud.ts'
import { app as revenue } from '../../../packages/sdk/streams/examples/revenue.ts'
import { app as wordCount } from '../../../packages/sdk/streams/examples/word-count.ts'
import { hasKafka } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { apacheKafka } from '../../src/harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'

const ONE_NODE = [
  ...FEW_INTERNAL_PARTITIONS,
  'offsets.topic.replication.factor=1',
  'transaction.state.log.replication.factor=1',
  'transaction.state.log.min.isr=1',
  'group.initial.rebalance.delay.ms=0',
]
const HOUR_MS = 3_600_000

describe.skipIf(!hasKafka)('on Apache Kafka', () => {
  let cluster: Cluster
  let client: Client

  beforeAll(async () => {
    cluster = await startCluster(1, ONE_NODE, apacheKafka())
    client = createClient({ bootstrap: cluster.bootstrap })
  })

  afterAll(async () => {
    await client?.close()
    await cluster?.close()
  })

  const start = (app: App): Promise<Worker> =>
    app.run({ bootstrap: cluster.bootstrap, stateDir: mkdtempSync(join(cluster.directory, 'state-')) })

  async function createTopics(partitions: number, ...names: string[]): Promise<void> {
    await client.admin.createTopics(names.map((name) => ({ name, partitions, replicationFactor: 1 })))
  }

  const send = (topic: string, ...values: unknown[]): Promise<unknown> =>
    client.producer({ value: json() }).sendAll(values.map((value) => ({ topic, value })))

  /** The first records of a topic. */
  async function read(topic: string, count: number): Promise<{ key: string | null; value: unknown }[]> {
    const found: { key: string | null; value: unknown }[] = []
    for await (const { key, value } of client.consumer({ assign: [{ topic }], key: text, value: json() }))
      if (found.push({ key, value }) === count) break
    return found
  }

  it('an application counts each record once, also when it continues on another disk', async () => {
    await createTopics(3, 'lines')
    const lines = (...values: string[]): Promise<unknown> =>
      client.producer().sendAll(values.map((value, at) => ({ topic: 'lines', value, key: `${at}` })))
    await using first = await start(wordCount)
    await lines('To be, or not to be', 'that is the question')
    expect(await read('word-counts', 10)).toHaveLength(10)
    await first.close()
    await using second = await start(wordCount)
    await using _ = await start(wordCount)
    await lines('to be', 'to be')
    const counts = await read('word-counts', 14)
    const latest = new Map(counts.map(({ key, value }) => [key, (value as { n: number }).n]))
    expect(Object.fromEntries(latest)).toEqual({ to: 4, be: 4, or: 1, not: 1, that: 1, is: 1, the: 1, question: 1 })
    expect(second.tasks.every(({ state }) => state === 'running')).toBe(true)
  })

  it('windows close, and functions with state and timers run', async () => {
    await createTopics(2, 'orders')
    // Create `payments` with one partition. Its records have no key, so with more partitions they would not stay in
    // order.
    await createTopics(1, 'payments')
    await using _ = await start(revenue)
    const order = (hours: number) => ({ userId: 'ada', total: 5, createdAt: Date.now() - hours * HOUR_MS })
    await send('orders', order(3), order(3), order(0))
    expect(await read('revenue-per-hour', 1)).toMatchObject([{ value: { key: 'ada', n: 2, spend: 10 } }])

    await using __ = await start(fraud)
    await send('payments', { card: 'a', amount: 0.5 }, { card: 'b', amount: 5 })
    await send('payments', { card: 'b', amount: 900 }, { card: 'a', amount: 900 })
    expect((await read('alerts', 1)).map(({ value }) => value)).toEqual([{ card: 'a', trial: 0.5, amount: 900 }])
  })
})
