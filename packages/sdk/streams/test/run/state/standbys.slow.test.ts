import { mkdir, rm } from 'node:fs/promises'
import { json } from '@millrace/client'
import { type App, count, type Stream, streams, type Worker } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

const PARTITIONS = 2
/** The number of keys, chosen to exceed the maximum lag at which a standby may take over a task. */
const KEYS = 12_000

function counts(): App {
  const app = streams('counts', { idle: '1h' })
  const events = app.stream('events', { value: json<number>() }) as Stream<string, number>
  events.aggregate('by-key', { n: count() }).to('totals')
  return app
}

async function sendAll(cluster: TestCluster, partition = 0): Promise<void> {
  const records = Array.from({ length: KEYS }, (_, at) => ({ key: `key ${at}`, value: '1', partition }))
  await cluster.send('events', records)
}

function running({ tasks }: Worker): string[] {
  return tasks.filter(({ state }) => state === 'running').map(({ id }) => id)
}

it('a task moves to a new worker only when that has a copy of the state', async () => {
  await using cluster = await startCluster({ topics: { events: { partitions: PARTITIONS } } })
  await using first = await startWorker(cluster, counts(), { stateDir: await stateFolder(), standbys: 1 })
  for (let partition = 0; partition < PARTITIONS; partition++) await sendAll(cluster, partition)
  await cluster.caughtUp('counts', { timeoutMs: 60_000 })
  await using second = await startWorker(cluster, counts(), { stateDir: await stateFolder(), standbys: 1 })
  // At first, the new worker has only standbys.
  expect(second.tasks).toEqual([])
  const shares = (): number[] => [running(first).length, running(second).length]
  await expect.poll(shares).toEqual([1, 1])
  // Now each worker has standbys of the other's tasks.
  const copies = async (worker: Worker): Promise<string[]> =>
    (await worker.metrics()).standbys.filter((standby) => standby.recordsToRestore === 0).map(({ id }) => id)
  await expect.poll(async () => (await copies(second)).toSorted()).toEqual(running(first).toSorted())
  await first.close()
  await expect.poll(() => running(second).length).toBe(PARTITIONS)
  await cluster.send('events', [{ key: 'key 7', value: '1', partition: 0 }])
  const totals = await cluster.records('totals', { count: PARTITIONS * KEYS + 1, timeoutMs: 60_000 })
  expect(totals.filter(({ key }) => key === 'key 7').map(({ value }) => value)).toContain('{"n":2}')
})

it('a worker that lost its disk reads only the changes after the last snapshot', async () => {
  await using cluster = await startCluster({ topics: { events: {} } })
  const [stateDir, to] = [await stateFolder(), await stateFolder()]
  const options = { stateDir, snapshots: { to, every: '1s' } } as const
  const first = await startWorker(cluster, counts(), options)
  await sendAll(cluster)
  await cluster.caughtUp('counts', { timeoutMs: 60_000 })
  const made: string[] = []
  const log = {
    debug: () => undefined,
    info: (fields: object, event: string) => void made.push(`${event} ${JSON.stringify(fields)}`),
    warn: (fields: object, event: string) => void made.push(`${event} ${JSON.stringify(fields)}`),
    error: () => undefined,
    child: () => log,
  }
  await first.close()
  await using again = await startWorker(cluster, counts(), { ...options, log })
  await expect.poll(() => made.join('\n')).toContain('snapshot made')
  await again.close()
  await rm(stateDir, { recursive: true })
  await mkdir(stateDir)
  made.length = 0
  let maxToRestore = 0
  await using last = await startWorker(cluster, counts(), { ...options, log })
  await expect
    .poll(() => {
      maxToRestore = Math.max(maxToRestore, ...last.tasks.map(({ recordsToRestore }) => recordsToRestore))
      return running(last).length
    })
    .toBe(1)
  expect(made.join('\n')).toContain('downloading state from a snapshot')
  expect(maxToRestore).toBeLessThan(100)
  await cluster.send('events', [{ key: 'key 7', value: '1' }])
  const totals = await cluster.records('totals', { count: KEYS + 1, timeoutMs: 60_000 })
  expect(totals.at(-1)).toMatchObject({ key: 'key 7', value: '{"n":2}' })
})
