import { json } from '@millrace/client'
import { planReset, resetApplication, type RunOptions } from '@millrace/streams'
import { expect, it } from 'vitest'
import { erase, searchNodes } from '../../../cli/test/erased-files.ts'
import { app, type Usage } from '../examples/billing.ts'
import { Random } from './model/random.ts'
import { startCluster, startWorker, stateFolder } from './run/workers.ts'

const DAY = 86_400_000
/** The local midnights in Berlin, where daylight saving time begins in March. */
const STARTS = ['2025-02-01T00:00+01:00', '2025-03-01T00:00+01:00', '2025-04-01T00:00+02:00', '2025-05-01T00:00+02:00']
const [FEBRUARY, MARCH, APRIL, MAY] = STARTS.map(Date.parse) as [number, number, number, number]

/** Computes the invoices with integers and a table of months, and without the library. */
function invoicesOf(events: readonly Usage[]): Map<string, unknown> {
  const monthOf = ({ at }: Usage) => STARTS.findLast((start) => Date.parse(start) <= Date.parse(at))?.slice(0, 7)
  const invoices = new Map<string, unknown>()
  for (const [key, own] of Map.groupBy(new Set(events), (event) => `${event.tenant}/${monthOf(event)}`)) {
    const bytes = own.reduce((sum, event) => sum + BigInt(event.bytes), 0n)
    const nanos = own.reduce((sum, event) => sum + BigInt(event.bytes) * BigInt(event.price.slice(2)), 0n)
    const cents = String((nanos + 5_000_000n) / 10_000_000n).padStart(3, '0')
    const [tenant, month] = key.split('/')
    invoices.set(key, { tenant, month, events: own.length, bytes, amount: `${cents.slice(0, -2)}.${cents.slice(-2)}` })
  }
  return invoices
}

it('bills by calendar month from doubled and late events, reprocesses a month and erases a tenant', async () => {
  const random = new Random(1)
  const times = Array.from({ length: 600 }, () => FEBRUARY + random.int(0, (MAY - FEBRUARY) / 1000 - 1) * 1000)
  const events = [...times, MARCH - 1, MARCH, APRIL - 1, APRIL].map((time, at) => ({
    // Neighbouring IDs are the same number in floating point.
    id: 2n ** 62n + BigInt(at),
    tenant: random.pick(['acme', 'globex', 'initech']),
    at: new Date(time).toISOString(),
    bytes: 2n ** 53n + BigInt(random.int(1, 1e9)),
    price: `0.${String(random.int(1, 999)).padStart(9, '0')}`,
  }))
  // An event arrives up to two days late, and its copies up to 30 days.
  const arrivals = events
    .flatMap((value) =>
      [0, 2, 30].slice(0, random.int(1, 3)).map((days) => ({
        key: value.tenant,
        value,
        timestamp: Date.parse(value.at) + random.int(0, Math.max(2, days) * DAY),
        partition: random.int(0, 2),
      })),
    )
    .toSorted((a, b) => a.timestamp - b.timestamp)
  const kept = { configs: { 'retention.ms': '-1' } }
  const topics = { usage: { ...kept, partitions: 3 }, invoices: kept, unbilled: kept }
  await using cluster = await startCluster({ topics })
  const send = (records: typeof arrivals) => cluster.send('usage', records, { value: json() })
  let seen = 0
  const bill = async (options: Partial<RunOptions> = {}): Promise<[unknown, unknown][]> => {
    await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), until: 'end', ...options })
    await worker.finished
    const added = (await cluster.records('invoices', { value: json<{ bytes: bigint }>() })).slice(seen)
    seen += added.length
    return added.map(({ key, value }) => [key, { ...value, bytes: BigInt(value?.bytes ?? 0) }])
  }
  const unbilled = async (): Promise<unknown[]> => {
    const latest = new Map((await cluster.records('unbilled', { value: json() })).map(({ key, value }) => [key, value]))
    return [...latest.values()].filter((value) => value !== null)
  }
  const expectInvoices = (found: [unknown, unknown][], billed: readonly Usage[]): void => {
    expect(new Map(found)).toEqual(invoicesOf(billed))
    expect(found).toHaveLength(new Map(found).size)
  }

  // The first run ends in the middle of March. The second restores the IDs and sums of that month from the changelogs.
  const pause = MARCH + 15 * DAY
  await send(arrivals.filter(({ timestamp }) => timestamp < pause))
  const early = await bill({ clock: { now: () => pause } })
  expectInvoices(
    early,
    events.filter(({ at }) => Date.parse(at) < MARCH),
  )
  await send(arrivals.filter(({ timestamp }) => timestamp >= pause))
  expectInvoices([...early, ...(await bill())], events)
  expect(await unbilled()).toEqual([])

  // An event of April that arrives after the invoice is set aside. Reprocessing the month includes it.
  const missed = { ...(events[0] as (typeof events)[0]), id: 1n, at: new Date(MAY - DAY).toISOString() }
  await send([{ key: missed.tenant, value: missed, timestamp: MAY + 40 * DAY, partition: 0 }])
  expect(await bill()).toEqual([])
  expect(await unbilled()).toMatchObject([{ tenant: missed.tenant, month: '2025-04', events: 1 }])
  await resetApplication(cluster.client, await planReset(cluster.client, 'billing'))
  expectInvoices(await bill({ from: APRIL }), [...events.filter(({ at }) => Date.parse(at) >= APRIL), missed])
  expect(await unbilled()).toEqual([])

  // Two tenants have usage in an open month. One is erased while the worker runs, and the other gets its invoice.
  const now = Date.parse('2025-09-15T00:00Z')
  const open = ['acme', 'globex'].map((tenant) => ({ ...missed, id: 2n, tenant, at: new Date(now).toISOString() }))
  await send(open.map((value) => ({ key: value.tenant, value, timestamp: now, partition: 0 })))
  const invoices = async () => (await cluster.records('invoices')).filter(({ value }) => value !== null)
  const others = (await invoices()).filter(({ key }) => !key?.startsWith('acme/'))
  const stateDir = await stateFolder()
  await using worker = await startWorker(cluster, app, { stateDir, clock: { now: () => now } })
  const named = ['usage', 'invoices', 'unbilled'].flatMap((topic) => ['--topic', topic])
  const receipts = await erase(
    cluster,
    '--application',
    'billing',
    '--step',
    'events',
    ...named,
    '--key',
    'acme',
    '--prefix',
    'acme/',
  )
  expect(receipts.at(-1)).toMatchObject({ steps: ['events', 'months', 'missed'], uncovered: { steps: [], topics: [] } })
  expect(await worker.store('months').get('acme')).toBeUndefined()
  expect(await worker.store('months').get('globex')).toMatchObject({ events: 1 })
  expect(await invoices()).toEqual(others)
  expect(await searchNodes(cluster, [1], { text: '"tenant":"acme"' })).toEqual([])
  await worker.close()
  seen = (await cluster.records('invoices')).length
  expect((await bill()).map(([key]) => key)).toEqual(['globex/2025-09'])
})
