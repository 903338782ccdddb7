// Tests what happens to unfinished work when a worker loses its tasks or its leadership. These tests simulate a process
// pause by advancing the wall clock, whereas `process-pause.slow.test.ts` pauses real processes.
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { SinkClosing, SinkContext, SourceConnector } from '../src/connector.ts'
import { NOTHING } from '../src/record.ts'
import { SinkDelivery } from '../src/tasks/sink-delivery.ts'
import type { SourceItem } from '../src/tasks/source-loop.ts'
import { Planner, type PlannerDeps } from '../src/worker/planner.ts'
import { WorkerDenials } from '../src/denials.ts'
import { LOG } from './logs.ts'
import { ask, create, startCluster, startTestWorker } from './workers.ts'

/** Advances the clock by more than a worker's session timeout. */
function simulatePause(): void {
  const now = Date.now.bind(Date)
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 120_000)
  onTestFinished(() => clock.mockRestore())
}

/** A source that emits the items that the test adds to the list. */
function listSource(items: SourceItem[] = []): SourceConnector {
  const poll = async (): Promise<SourceItem[]> => sleep(10).then(() => items.splice(0))
  return { kind: 'source', name: 'list', version: '1', config: {}, createTask: () => ({ poll }) }
}

it('a restart right after a process pause leaves no task behind', async () => {
  await using cluster = await startCluster()
  await using worker = await startTestWorker(cluster, { connectors: [listSource()] })
  await create(worker, 'list', { 'connector.class': 'list' })
  const lost = worker.assignments.runner('list', 0)
  simulatePause()
  lost?.restart()
  await expect
    .poll(() => worker.assignments.tasks.some(({ runner }) => runner !== lost && runner.state === 'RUNNING'))
    .toBe(true)
  expect(lost).toMatchObject({ state: 'UNASSIGNED', failures: 0 })
})

it('a source that has lost its task does not write the offsets that it could not write before', async () => {
  await using cluster = await startCluster({ nodes: 3 })
  const { admin } = cluster.client
  await admin.createTopic({ name: 'values', assignments: [[1]] })
  await admin.createTopic({ name: 'connect-offsets', assignments: [[3]], configs: { 'cleanup.policy': 'compact' } })
  const items: SourceItem[] = []
  const properties = { 'config.storage.replication.factor': '3', 'status.storage.replication.factor': '3' }
  await using worker = await startTestWorker(cluster, { connectors: [listSource(items)], properties })
  await create(worker, 'list', { 'connector.class': 'list' })
  const lost = worker.assignments.runner('list', 0)
  const writes = vi.spyOn(worker.offsets.topic, 'write')
  await cluster.stop(3)
  items.push({ topic: 'values', value: NOTHING, sourcePartition: {}, sourceOffset: { id: 1 } })
  await expect.poll(() => writes.mock.calls.length).toBeGreaterThan(0)
  simulatePause()
  // Restart the task, so that the worker notices the pause right away. Otherwise the next heartbeat response could
  // reassure the worker that it is still a group member.
  lost?.restart()
  await expect.poll(() => worker.assignments.runner('list', 0) === lost).toBe(false)
  await cluster.start(3)
  await expect.poll(() => lost?.state).toBe('UNASSIGNED')
  expect(await cluster.records('connect-offsets')).toEqual([])
})

it('a worker that stops waits for a task that is being paused, which commits its last offset', async () => {
  await using cluster = await startCluster({ topics: { values: {} } })
  const polling = Promise.withResolvers<SourceItem[]>()
  const source: SourceConnector = { ...listSource(), createTask: () => ({ poll: () => polling.promise }) }
  const properties = { 'task.shutdown.graceful.timeout.ms': '200000', 'offset.flush.timeout.ms': '200000' }
  await using worker = await startTestWorker(cluster, { connectors: [source], properties })
  await create(worker, 'list', { 'connector.class': 'list' })
  await ask(worker, 'PUT', '/connectors/list/pause')
  await worker.assignments.refresh()
  const stopped = worker.stop()
  await Promise.race([stopped, sleep(1_000)])
  polling.resolve([{ topic: 'values', value: NOTHING, sourcePartition: {}, sourceOffset: { id: 1 } }])
  await stopped
  expect(await cluster.records('connect-offsets')).toHaveLength(1)
})

it('a sink that gives partitions up is notified if they were lost while it still stored other records', async () => {
  const source = { topic: 'any', partition: 0 }
  const [stored, answered] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const group = { confirmation: null as Promise<void> | null, isLost: false }
  const closings: SinkClosing[] = []
  const task = {
    put: async () => undefined,
    flush: () => stored.promise.then(() => []),
    close: (_: unknown, how: SinkClosing) => {
      closings.push(how)
      return [{ ...source, offset: 7 }]
    },
  }
  const context = { signal: new AbortController().signal, log: LOG } as SinkContext<object>
  const delivery = new SinkDelivery(task, context, { graceMs: 5_000, membershipConfirmed: () => group.confirmation })
  await delivery.open(source)
  const flushed = delivery.flush()
  await turn()
  const revoked = delivery.revoke([source], () => group.isLost)
  group.confirmation = answered.promise
  stored.resolve()
  await flushed
  await turn()
  expect(closings).toEqual([])
  Object.assign(group, { confirmation: null, isLost: true })
  answered.resolve()
  expect(await revoked).toEqual([])
  expect(closings).toEqual([{ isLate: true }])
})

it.each(['STARTED', 'STOPPED'])(
  'a worker that has lost leadership changes no tasks of a connector that is %s',
  async (target) => {
    const stored = {
      name: 'list',
      config: { name: 'list', 'connector.class': 'list' },
      tasks: [{}, {}],
      target,
      committedAt: 1,
    }
    const late: object[] = []
    const lead = { isLost: false, reads: 0 }
    const lose = async (): Promise<void> => {
      planner.lead(false)
      lead.isLost = true
    }
    const producer = { transaction: async () => undefined, [Symbol.asyncDispose]: async () => undefined }
    const planner: Planner = new Planner({
      connections: { open: async () => ({ ...producer, clients: { producer: { producer: () => producer } } }) },
      denials: new WorkerDenials(LOG),
      config: { 'exactly.once.source.support': 'enabled' },
      configs: {
        names: ['list'],
        get: () => stored,
        putTasks: async (_: string, tasks: object) => void (lead.isLost && late.push(tasks)),
        putFencing: async () => undefined,
        // The second read returns only after a simulated process pause.
        topic: { readToEnd: async () => (target === 'STOPPED' && ++lead.reads === 2 ? lose() : undefined) },
      },
      statuses: { connector: () => null, putConnector: async () => undefined },
      plugins: { find: async () => listSource() },
      effectiveConfig: async (given: object) => given,
      secrets: { redactStatus: (status: object) => status },
      log: LOG,
      reporter: () => ({}),
      everyoneHasSeen: lose,
    } as unknown as PlannerDeps)
    planner.lead(true)
    await turn()
    expect({ isLost: lead.isLost, late }).toEqual({ isLost: true, late: [] })
  },
)
