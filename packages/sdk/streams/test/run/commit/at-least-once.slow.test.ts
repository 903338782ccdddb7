import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { ErrorCode } from '@millrace/base'
import { json, KafkaError } from '@millrace/client'
import { type App, count, type Stream, streams } from '@millrace/streams'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { SubTopology } from '../../../src/graph/topology.ts'
import { AtLeastOnce } from '../../../src/run/commit/outputs.ts'
import { storeIds } from '../../../src/run/resume/changelog-start-offsets.ts'
import { readCommitMetadata, withMetadata } from '../../../src/run/resume/offset-metadata.ts'
import { visitCounts } from './stopping-program.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

const STOPPING = fileURLToPath(new URL('stopping-program.ts', import.meta.url))

function counts(): App {
  const app = streams('counts', { idle: '1h' })
  const visits = app.stream('visits', { value: json<number>() }) as Stream<string, number>
  visits.window({ tumbling: '1s' }).aggregate('by-second', { n: count() }, { emit: 'onClose' }).to('closed')
  return app
}

it('the last result of a window has all of its records after a crash', async () => {
  const at = (...times: readonly number[]) => times.map((timestamp) => ({ key: 'ada', value: '1', timestamp }))
  await using cluster = await startCluster({ topics: { visits: { records: at(1000, 1001, 1002) } } })
  const { groups } = cluster.client.admin
  const options = { stateDir: await stateFolder(), guarantee: 'atLeastOnce' } as const
  const processed = () => cluster.caughtUp('counts', { timeoutMs: 60_000 })
  const first = await startWorker(cluster, counts(), options)
  await processed()
  const offsets = await groups.offsets('counts')
  await cluster.send('visits', at(1003, 2000))
  await processed()
  await first.close()
  // Simulate a crash between writing the results and committing the offsets.
  await groups.alterOffsets('counts', offsets)
  await using _ = await startWorker(cluster, counts(), options)
  await processed()
  const closed = await cluster.records('closed', { value: json<{ start: number; n: number }>() })
  expect(closed.findLast(({ value }) => value?.start === 1000)?.value?.n).toBe(4)
})

it('a stalled worker does not write stale results after those of its successor', async () => {
  const visitsOf = (...pages: readonly string[]) => pages.map((value) => ({ key: 'ada', value }))
  await using cluster = await startCluster({ topics: { visits: { records: visitsOf('home', 'stop') } } })
  const members = async () => (await cluster.client.admin.groups.describe(['visits']))[0]?.members.length
  const results = () => cluster.records('counts', { value: json<{ n: number }>() })
  const frozen = spawn(process.execPath, [STOPPING, JSON.stringify(cluster.connection), await stateFolder()], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void frozen.kill('SIGKILL'))
  await once(frozen.stdout, 'data')
  await using _ = await startWorker(cluster, visitCounts(), { stateDir: await stateFolder(), guarantee: 'atLeastOnce' })
  await cluster.send('visits', visitsOf('shop', 'cart'))
  await cluster.caughtUp('visits', { timeoutMs: 200_000 })
  const before = await results()
  expect(before.at(-1)?.value).toEqual({ n: 4 })
  frozen.kill('SIGCONT')
  await expect.poll(members).toBe(2)
  expect(await results()).toEqual(before)
})

it('a commit waits for a slow rebalance, so that the worker neither stops nor repeats records', async () => {
  await using cluster = await startCluster({ topics: { visits: {} } })
  const options = { stateDir: await stateFolder(), guarantee: 'atLeastOnce' } as const
  await using worker = await startWorker(cluster, visitCounts(), options)
  await expect.poll(() => worker.tasks[0]?.state, { timeout: 60_000 }).toBe('running')
  const group = worker['group']
  const commit = group.commitOffsets.bind(group)
  let refusals = 25
  group.commitOffsets = (offsets) =>
    refusals-- > 0 ? Promise.reject(new KafkaError(ErrorCode.REBALANCE_IN_PROGRESS, 'commit')) : commit(offsets)
  await cluster.send('visits', [{ key: 'ada', value: 'home' }])
  await Promise.race([cluster.caughtUp('visits', { timeoutMs: 60_000 }), worker.finished])
  expect(await cluster.records('counts', { value: json() })).toMatchObject([{ value: { n: 1 } }])
})

it('an open transaction left by an exactlyOnce worker does not hide later state', async () => {
  const visits = [{ key: 'ada', value: 'home' }]
  await using cluster = await startCluster({ topics: { visits: { records: visits } }, timeoutMs: 60_000 })
  const start = async () =>
    startWorker(cluster, visitCounts(), { stateDir: await stateFolder(), guarantee: 'atLeastOnce' })
  const first = await start()
  await cluster.caughtUp('visits')
  const topic = visitCounts().describe('json').internalTopics[0]?.name ?? ''
  await using zombie = cluster.client.producer({ transactionalId: 'zombie' })
  const [opened, timeout] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()]
  const aborted = zombie.transaction(async (transaction) => {
    opened.resolve(await transaction.send({ topic, key: 'ada', value: null }))
    await timeout.promise
  })
  await opened.promise
  await cluster.send('visits', visits)
  await cluster.caughtUp('visits')
  await first.close()
  await using second = await start()
  const hasTried = () => second.tasks.some(({ state, error }) => state === 'running' || error !== null)
  await expect.poll(hasTried, { timeout: 60_000 }).toBe(true)
  timeout.reject(new Error('timed out'))
  await expect(aborted).rejects.toThrow('timed out')
  await cluster.send('visits', visits)
  expect((await cluster.records('counts', { count: 3, value: json() })).at(-1)?.value).toEqual({ n: 3 })
})

it('a store that a release has added keeps its changes if the first commit after the upgrade is cut off', async () => {
  const starts = Array.from({ length: 40 }, (_, at) => 1000 * (at + 1))
  const visits = starts.map((timestamp) => ({ key: 'ada', value: '1', timestamp }))
  await using cluster = await startCluster({ topics: { visits: { records: visits.slice(0, 5) } } })
  const app = streams('app', { idle: '1h' })
  const input = app.stream('visits', { value: json<number>() }) as Stream<string, number>
  input.window({ session: 10, late: '1h' }).aggregate('step', { n: count() }, { emit: 'onClose' })
  const start = async () => startWorker(cluster, app, { stateDir: await stateFolder(), guarantee: 'atLeastOnce' })
  const first = await start()
  await cluster.caughtUp('app')
  await first.close()
  // Rewrite the commit as that of a release without the store of parts.
  const { groups } = cluster.client.admin
  const parts = storeIds(app.topology().parts[0] as SubTopology).get('step-parts') ?? ''
  const released = (await groups.offsets('app')).map((commit) => {
    const { [parts]: _, ...startOffsets } = readCommitMetadata(commit).startOffsets ?? {}
    return withMetadata(commit, { startOffsets })
  })
  await groups.alterOffsets('app', released)
  await cluster.send('visits', visits.slice(5))
  const { commit } = AtLeastOnce.prototype as Pick<AtLeastOnce, 'commit'>
  const crashing = vi.spyOn(AtLeastOnce.prototype, 'commit').mockImplementation(function (this: AtLeastOnce, whole) {
    if (whole.offsets[0]?.offset === 5) return commit.call(this, whole)
    return commit.call(this, { ...whole, changes: whole.changes.slice(0, -1), offsets: [] })
  })
  onTestFinished(() => crashing.mockRestore())
  const second = await start()
  await expect.poll(() => second.store('step').get('ada'), { timeout: 60_000 }).toHaveLength(40)
  await second.close()
  crashing.mockRestore()
  await using third = await start()
  await Promise.race([cluster.caughtUp('app'), third.finished])
  await expect.poll(() => third.store('step').get('ada')).toMatchObject(starts.map((time) => ({ start: time })))
})
