import { json, text } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { LOG } from './application.ts'
import { start } from './partitions/counting.ts'
import { startCluster } from './workers.ts'

const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000]
const usage = { value: json<{ time: number }>(), at: ({ time }: { time: number }) => time }

it('results with old event times stay for the whole retention, and those of a table stay for good', async () => {
  const records = [30, 20, 10].map((days) => ({ key: 'acme', value: { time: Date.now() - days * DAY_MS } }))
  await using cluster = await startCluster({ topics: { usage: { records } } })
  const app = streams('app')
  const totals = app.stream('usage', usage).aggregate('totals', { n: count() })
  totals.to('totals')
  totals.changes().to('changes')
  await using worker = await start(cluster, app)
  await cluster.records('changes', { count: 3 })
  await worker.close()
  await cluster.advance('6d')
  expect(await cluster.records('changes')).toMatchObject(records.map(({ value }) => ({ timestamp: value.time })))
  await cluster.advance('2d')
  expect(await cluster.records('changes')).toEqual([])
  expect((await cluster.records('totals')).at(-1)?.value).toBe('{"n":3}')
})

function copying(): App {
  const app = streams('app')
  app.stream('usage', usage).to('out')
  return app
}

it.each(
  (['exactlyOnce', 'atLeastOnce'] as const).flatMap((guarantee) => [
    { guarantee, output: 'a new', existing: {} },
    { guarantee, output: 'an existing', existing: { out: { partitions: 3 }, dead: {} } },
  ]),
)('$output output keeps old results with $guarantee and the standard ACLs', async ({ guarantee, existing }) => {
  const timestamp = Date.now() - 30 * DAY_MS
  const keys = [null, 'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
  const records = [...keys.map((key) => ({ key, value: { time: timestamp } })), { value: '{', timestamp }]
  const topics = { usage: { records, configs: { 'retention.ms': '-1' } }, ...existing }
  await using cluster = await startCluster({ acls: [], topics })
  await using worker = await start(cluster, copying(), { guarantee, onError: { deadLetter: 'dead' } })
  await cluster.records('out', { count: keys.length })
  await cluster.records('dead', { count: 1 })
  await worker.close()
  await cluster.advance('6d')
  expect(await cluster.records('out')).toMatchObject(keys.map(() => ({ timestamp })))
  expect(await cluster.records('dead')).toHaveLength(1)
})

it('only old results cost an aborted record, and only one for their partition', async () => {
  await using cluster = await startCluster({ topics: { usage: {}, out: {} } })
  await using _ = await start(cluster, copying())
  const written = async (ageMs: number, count: number): Promise<number> => {
    await cluster.send('usage', [{ key: 'acme', value: { time: Date.now() - ageMs } }])
    await cluster.records('out', { count })
    const all = cluster.client.consumer({ assign: [{ topic: 'out' }], until: 'end', committedOnly: false })
    let length = 0
    for await (const records of all.batches()) length += records.length
    return length
  }
  expect(await written(6 * HOUR_MS, 1)).toBe(1)
  expect(await written(30 * DAY_MS, 2)).toBe(3)
  expect(await written(30 * DAY_MS, 3)).toBe(4)
})

it('the results of a quiet output expire while newer ones follow', async () => {
  await using cluster = await startCluster({ topics: { usage: {} } })
  for (const [at, key] of ['a', 'b', 'c', 'd'].entries()) {
    await using worker = await start(cluster, copying())
    await cluster.send('usage', [{ key, value: { time: cluster.now() }, timestamp: cluster.now() }])
    await expect.poll(async () => (await cluster.records('out')).at(-1)?.key).toBe(key)
    await worker.close()
    await cluster.advance(at < 3 ? '5d' : '1d')
  }
  expect((await cluster.records('out')).map(({ key }) => key)).toEqual(['c', 'd'])
})

function counting(...outputs: readonly string[]): App {
  const app = streams('app')
  const totals = app.stream('usage', usage).aggregate('totals', { n: count() })
  for (const topic of outputs) totals.to(topic)
  return app
}

it('rows and dead letters stay in existing topics, unless these have a retention of their own', async () => {
  const records = [{ key: 'acme', value: { time: Date.now() } }, { value: '{' }]
  const [aged, deleting] = [{ 'retention.ms': `${DAY_MS}` }, { 'cleanup.policy': 'delete' }]
  const topics = { usage: { records }, out: {}, dead: {}, aged: { configs: aged }, deleting: { configs: deleting } }
  await using cluster = await startCluster({ topics })
  const options = { ...cluster.connection, onError: { deadLetter: 'dead' } }
  await using worker = await start(cluster, counting('out', 'aged', 'deleting'), options)
  await cluster.records('dead', { count: 1 })
  await worker.close()
  await cluster.advance('8d')
  const left = ['out', 'dead', 'aged', 'deleting'].map(async (topic) => (await cluster.records(topic)).length)
  expect(await Promise.all(left)).toEqual([1, 1, 0, 0])
  expect(await cluster.client.admin.topicConfigs('out')).toContainEqual(
    expect.objectContaining({ name: 'cleanup.policy', value: 'delete' }),
  )
})

it('a worker that may not change the output of a table runs, and says how to keep its rows', async () => {
  const records = [{ key: 'acme', value: { time: Date.now() } }]
  const compacted = { configs: { 'cleanup.policy': 'compact' } }
  await using cluster = await startCluster({ acls: [], topics: { usage: { records }, out: {}, compacted } })
  const warnings: unknown[] = []
  const log = { ...LOG, warn: (_: unknown, message: unknown) => warnings.push(message) }
  await using _ = await start(cluster, counting('out', 'compacted'), { log })
  await cluster.records('out', { count: 1 })
  expect(warnings).toEqual([expect.stringContaining('millrace topic alter out --config cleanup.policy=compact')])
})

it('a fast clock makes no other record late, and a late record is kept', async () => {
  await using cluster = await startCluster({ topics: { usage: {} } })
  const app = streams('app')
  app
    .stream('usage', usage)
    .window({ tumbling: '1h', late: '6h' })
    .aggregate('hourly', { n: count() }, { emit: 'onChange' })
    .to('out')
  await using worker = await start(cluster, app)
  const now = Date.now()
  await cluster.send('usage', [
    { key: 'fast', value: { time: now + 9 * HOUR_MS } },
    { key: 'fast', value: { time: now + 9 * HOUR_MS }, timestamp: now + HOUR_MS / 2 },
    { key: 'punctual', value: { time: now - 5.75 * HOUR_MS } },
    { key: 'late', value: { time: now - 8 * HOUR_MS } },
  ])
  const [late] = await cluster.records('app-topology-late', { count: 1, value: text })
  expect(late).toMatchObject({ key: 'late', value: `{"time":${now - 8 * HOUR_MS}}` })
  await expect.poll(() => worker.store('hourly').get('punctual')).toEqual({ n: 1 })
})

it('a foreign-key join follows what its function computes, whatever its source text', async () => {
  const months = [100, 10].map((calls) => ({ key: `acme|${calls}`, value: { tenant: 'acme', calls } }))
  const plans = [{ key: 'acme', value: 2 }]
  await using cluster = await startCluster({
    topics: { plans: { records: plans }, months: { records: [...months, { key: 'none', value: { calls: 7 } }] } },
  })
  let price = (calls: number, cents: number): number => calls * cents
  type Month = { tenant?: string; calls: number }
  const deploy = async (merge: (month: Month, cents: number | null) => number, total: number): Promise<unknown[]> => {
    const app = streams('app')
    const options = { kind: 'left', key: (month: Month) => month.tenant ?? null } as const
    app
      .table('months', { value: json<Month>() })
      .join('bill', app.table('plans', { value: json<number>() }), options, merge)
      .to('bills')
    await using worker = await start(cluster, app)
    await cluster.records('bills', { count: total })
    await worker.store('bill').get('none')
    await cluster.caughtUp('app')
    await worker.close()
    return (await cluster.records('bills', { value: json<number>() }))
      .map(({ value }) => value ?? 0)
      .sort((a, b) => a - b)
  }
  const merge = (month: Month, cents: number | null): number => price(month.calls, cents ?? 1)
  expect(await deploy(merge, 3)).toEqual([7, 20, 200])
  price = (calls, cents) => Math.max(10, Math.min(50, calls)) * cents
  expect(await deploy(merge, 5)).toEqual([7, 10, 20, 100, 200])
  expect(await deploy(({ calls }, cents) => price(calls, cents ?? 1), 5)).toEqual([7, 10, 20, 100, 200])
})
