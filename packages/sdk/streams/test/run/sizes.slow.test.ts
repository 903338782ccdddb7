import { randomBytes } from 'node:crypto'
import { json } from '@millrace/client'
import { type App, max, type Stream, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from './workers.ts'

interface Rate {
  readonly rate: number
  readonly source: string
}

const START = Date.UTC(2026, 0, 1)

/**
 * 3,000 records with the same key, over a megabyte in total. Their timestamps descend, so the watermark stays put and
 * no window closes while they are read.
 */
const records = Array.from({ length: 3000 }, (_, at) => ({
  key: 'EUR',
  value: { rate: at, source: randomBytes(200).toString('hex') },
  timestamp: START - at,
}))

const PROGRAMS: Readonly<Record<string, (app: App, rates: Stream<string, Rate>) => void>> = {
  'an as-of join': (app, rates) => {
    const orders = app.stream('orders', { value: json<number>() }) as Stream<string, number>
    orders.asOf('with-rate', rates, { keep: '1d' }, (order, { rate }) => order * rate).to('out')
  },
  'a sliding window': (_, rates) => {
    const sources = { source: max(({ source }: Rate) => source) }
    rates.window({ sliding: '5m', late: '5m' }).aggregate('sources', sources, { emit: 'onClose' }).to('out')
  },
}

it.each(Object.keys(PROGRAMS))('%s keeps thousands of values of a key', async (name) => {
  await using cluster = await startCluster({ topics: { rates: { records }, orders: {} } })
  const app = streams('rates', { idle: '1h' })
  PROGRAMS[name]?.(app, app.stream('rates', { value: json<Rate>() }) as Stream<string, Rate>)
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await expect(
    Promise.race([worker.finished, cluster.caughtUp(app.name, { timeoutMs: 60_000 })]),
  ).resolves.toBeUndefined()
})
