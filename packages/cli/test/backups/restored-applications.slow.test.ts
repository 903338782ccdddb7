// Tests that applications resume from a restore point on their own, even if they keep running while the cluster is lost
// and restored at the same address.
import { createClient, text } from '@millrace/client'
import type { SinkConnector, SinkContext, TopicDescription } from '@millrace/connect'
import { createTestCluster, type TestCluster, type TestClusterOptions } from '@millrace/testing'
import { describe, expect, it, onTestFinished } from 'vitest'
import { Numbers } from '../../../connect/connect/test/numbers.ts'
import { ask, create, startTestWorker } from '../../../connect/connect/test/workers.ts'
import { propertiesFile } from '../command.ts'
import { register, Site, tieringOf, valuesOf, until } from '../restore-site.ts'

const PROPERTIES = {
  'remote.log.snapshot.interval.ms': '3600000',
  'backup.interval.ms': '3600000',
  'auto.create.topics.enable': 'false',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
}
const LONG_TIMEOUT = { timeout: 60_000 }
const upTo = (length: number): string[] => Array.from({ length }, (_, at) => String(at + 1))
const send = (cluster: TestCluster, ...values: string[]) =>
  cluster.send(
    'numbers',
    values.map((value) => ({ value })),
  )

async function openSite(options: TestClusterOptions = {}) {
  const site = new Site()
  const cluster = await site.cluster({ topics: { numbers: { partitions: 1 } }, properties: PROPERTIES, ...options })
  const backUp = () => cluster.client.admin.backUpCluster()
  const loseAndRestore = async (): Promise<void> => {
    cluster.kill(1)
    await cluster.start(1, { wipe: true })
    await until(() => tieringOf(cluster).ownership.state === 'foreign')
    await site.report(cluster)
  }
  return { cluster, backUp, loseAndRestore }
}

function collector(values: unknown[], topics: TopicDescription[]): SinkConnector {
  const createTask: SinkConnector['createTask'] = () => {
    let context: SinkContext<unknown>
    return {
      start: (given) => void (context = given),
      put: async (records) => {
        if (records.length > 0) topics.push(await context.topic('numbers'))
        values.push(...records.map(({ value }) => value.value))
      },
    }
  }
  return { kind: 'sink', name: 'collector', version: '1', config: {}, createTask }
}

describe('after a restore', { timeout: 180_000 }, () => {
  it.for([
    { exactlyOnce: 'disabled', isRestarted: false },
    { exactlyOnce: 'enabled', isRestarted: false },
    { exactlyOnce: 'enabled', isRestarted: true },
  ])('connectors have the settings and offsets of the point: %o', async ({ exactlyOnce, isRestarted }) => {
    const { cluster, backUp, loseAndRestore } = await openSite()
    const [numbers, stored, topics] = [new Numbers('numbers'), [] as unknown[], [] as TopicDescription[]]
    const connectors = [numbers.connector, collector(stored, topics)]
    const start = () =>
      startTestWorker(cluster, { connectors, properties: { 'exactly.once.source.support': exactlyOnce } })
    let worker = await start()
    onTestFinished(() => worker.stop())
    const flow = async (id: number): Promise<void> => {
      numbers.available = id
      await until(() => worker.offsets.get('source', {})?.['id'] === id && stored.at(-1) === String(id))
      const last = (await cluster.records('numbers')).at(-1)?.offset ?? 0
      await until(async () =>
        (await cluster.client.admin.groups.offsets('connect-sink')).some(({ offset }) => offset > last),
      )
    }
    await create(worker, 'source', { 'connector.class': 'numbers' })
    await create(worker, 'sink', { 'connector.class': 'collector', topics: 'numbers' })
    await flow(3)
    await backUp()
    await flow(6)
    await ask(worker, 'POST', '/connectors', {
      name: 'later',
      config: { 'connector.class': 'numbers' },
      initial_state: 'STOPPED',
    })
    expect(worker.configs.names).toContain('later')
    if (isRestarted) await worker.stop()

    await loseAndRestore()
    if (isRestarted) worker = await start()
    await expect.poll(() => valuesOf(cluster, 'numbers'), LONG_TIMEOUT).toEqual(upTo(6))
    await flow(9)
    expect(await valuesOf(cluster, 'numbers')).toEqual(upTo(9))
    expect(stored).toEqual([...upTo(6), ...upTo(9).slice(3)])
    expect(topics.at(-1)).toEqual({ ...topics[0], restores: 1 })
    expect((await ask(worker, 'GET', '/connectors')).body).toEqual(['sink', 'source'])
  })

  it('a running queue receives the jobs that were unfinished at the point, and new jobs', async () => {
    const { cluster, backUp, loseAndRestore } = await openSite()
    const client = createClient(cluster.connection)
    onTestFinished(() => client.close({ timeoutMs: 0 }))
    const [handled, saved] = [[] as unknown[], Promise.withResolvers<void>()]
    client
      .queue({ group: 'jobs', topics: ['numbers'], value: text })
      .run({}, async ({ value }) => {
        if (value === 'open') await saved.promise
        handled.push(value)
      })
      .catch((error: unknown) => handled.push(error))
    await send(cluster, 'done')
    await cluster.caughtUp('jobs')
    await send(cluster, 'open')
    await backUp()
    saved.resolve()
    await send(cluster, 'lost')
    await cluster.caughtUp('jobs')
    await loseAndRestore()
    await send(cluster, 'new')
    await expect.poll(() => handled, LONG_TIMEOUT).toEqual(['done', 'open', 'lost', 'open', 'new'])
  })

  it('a second site keeps mirroring a topic if it has none of the lost records', async () => {
    const { cluster, backUp, loseAndRestore } = await openSite()
    const { topicId } = await cluster.client.admin.describeTopic('numbers')
    await using second = await createTestCluster({ properties: { 'migration.source.config': propertiesFile(cluster) } })
    await second.client.admin.createTopic({
      name: 'copy',
      partitions: 1,
      configs: { 'mirror.source': `${topicId}:numbers` },
    })
    await send(cluster, '1')
    await second.records('copy', { count: 1 })
    await backUp()
    await loseAndRestore()
    await send(cluster, '2')
    await expect.poll(() => valuesOf(second, 'copy'), LONG_TIMEOUT).toEqual(upTo(2))
  })

  it('a running registry has the schemas of the point, and does not issue the lost IDs again', async () => {
    const { cluster, backUp, loseAndRestore } = await openSite({ registry: true })
    const subjects = async (): Promise<unknown> => (await fetch(`${cluster.registry}/subjects`)).json()
    await register(cluster, 'kept', 'int')
    await backUp()
    await register(cluster, 'lost', 'long')
    await loseAndRestore()
    await expect.poll(subjects, LONG_TIMEOUT).toEqual(['kept'])
    expect([await register(cluster, 'lost', 'long'), await register(cluster, 'kept', 'int')]).toEqual([1_000_002, 1])
  })
})
