// Tests very long delays. Users configure a year, or Java's maximum value, to mean "never", but a Node timer with such
// a delay fires immediately.
import { setTimeout as sleep } from 'node:timers/promises'
import { type TestCluster, text } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { SinkConnector } from '../src/connector.ts'
import { pause } from '../src/pause.ts'
import { readWorkerConfig } from '../src/settings/worker-config.ts'
import { Numbers } from './numbers.ts'
import { create, startCluster, startTestWorker, workerProperties } from './workers.ts'

const YEAR_MS = '31536000000'
const LONGEST_MS = '9223372036854775807'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, topics: { numbers: {}, orders: {} } })
})
afterAll(async () => {
  await cluster.close()
})

it.each([Number(YEAR_MS), Number(LONGEST_MS), Number.POSITIVE_INFINITY])(
  'waits %d ms, or until it is told to end',
  async (ms) => {
    const stopController = new AbortController()
    let isOver = false
    const pausing = pause(ms, { signal: stopController.signal }).then(() => (isOver = true))
    await sleep(50)
    expect(isOver).toBe(false)
    stopController.abort()
    expect(await pausing).toBe(true)
  },
)

it.each([
  ['LONG', 'task.shutdown.graceful.timeout.ms', LONGEST_MS],
  ['INT', 'session.timeout.ms', '2147483647'],
])('takes the largest %s as a setting, and nothing larger', (type, key, largest) => {
  const read = (value: string) => () => readWorkerConfig(workerProperties(['127.0.0.1:9092'], { [key]: value }))
  expect(read(largest)).not.toThrow()
  expect(read(String(BigInt(largest) + 1n))).toThrow(`Not a number of type ${type}`)
})

it('commits at a clean stop what a source has sent when offset.flush.timeout.ms is a year', async () => {
  const numbers = new Numbers('numbers')
  const options = {
    connectors: [numbers.connector],
    properties: { 'group.id': 'sources', 'offset.flush.timeout.ms': YEAR_MS },
  }
  const first = await startTestWorker(cluster, options)
  numbers.available = 1
  await create(first, 'numbers', { 'connector.class': 'numbers' })
  await expect.poll(() => first.offsets.get('numbers', {})).toEqual({ id: 1 })
  cluster.slow(1, { diskMs: 300 })
  numbers.available = 2
  await expect.poll(() => numbers.polled).toBe(2)
  await expect.poll(() => first.budget.usedBytes).toBeGreaterThan(0)
  await first.stop()
  cluster.slow(1, 0)
  numbers.available = 3
  await using _ = await startTestWorker(cluster, options)
  const records = await cluster.records('numbers', { count: 3, value: text, timeoutMs: 60_000 })
  expect(records.map(({ value }) => value)).toEqual(['1', '2', '3'])
})

it('lets a sink finish and commit when task.shutdown.graceful.timeout.ms is a year', async () => {
  const begun: unknown[] = []
  const stored: unknown[] = []
  const slow: SinkConnector = {
    kind: 'sink',
    name: 'slow',
    version: '1',
    config: {},
    createTask: () => ({
      async put(records) {
        const values = records.map(({ value }) => value.value)
        begun.push(...values)
        await sleep(500)
        stored.push(...values)
      },
    }),
  }
  const properties = { 'group.id': 'sinks', 'task.shutdown.graceful.timeout.ms': YEAR_MS }
  const first = await startTestWorker(cluster, { connectors: [slow], properties })
  await create(first, 'slow', { 'connector.class': 'slow', topics: 'orders' })
  await cluster.send('orders', [{ value: 'one' }])
  await expect.poll(() => begun).toEqual(['one'])
  await first.stop()
  await using _ = await startTestWorker(cluster, { connectors: [slow], properties })
  await cluster.send('orders', [{ value: 'two' }])
  await expect.poll(() => stored).toContain('two')
  expect(stored).toEqual(['one', 'two'])
})
