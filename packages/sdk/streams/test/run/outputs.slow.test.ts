import { json, text } from '@millrace/client'
import { count, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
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
