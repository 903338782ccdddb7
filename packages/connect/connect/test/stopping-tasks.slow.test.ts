// Tests what happens to a task between the start and the end of its graceful stop.
import { Socket } from 'node:net'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { SourceConnector, SourceTask } from '../src/connector.ts'
import type { SourceItem } from '../src/tasks/source-loop.ts'
import type { Worker } from '../src/worker/worker.ts'
import { ask, create, startCluster, startTestWorker } from './workers.ts'

const properties = { 'task.shutdown.graceful.timeout.ms': '200000', 'offset.flush.timeout.ms': '200000' }
const CONFIG = { 'connector.class': 'list', edition: 'old' }

function source(methods: Partial<SourceTask<object>>): SourceConnector {
  const poll = (): Promise<SourceItem[]> => sleep(10, [])
  return { kind: 'source', name: 'list', version: '1', config: {}, createTask: () => ({ poll, ...methods }) }
}

/** Corks the first socket that sends the text, as if its packets were stuck behind a network partition. */
function holdRequest(text: string): Promise<Socket> {
  const held = Promise.withResolvers<Socket>()
  const { write } = Socket.prototype
  const spy = vi.spyOn(Socket.prototype, 'write').mockImplementation(function (this: Socket, ...args) {
    if (Buffer.from(args[0]).includes(text)) {
      spy.mockRestore()
      this.cork()
      held.resolve(this)
    }
    return write.apply(this, args)
  })
  onTestFinished(() => spy.mockRestore())
  return held.promise
}

function revokeAll(worker: Worker): void {
  worker.assignments['group']['reconciler'].setTarget([])
}

/** Changes the connector, and waits until the worker has read the new task configuration. */
async function reconfigure(worker: Worker): Promise<void> {
  await ask(worker, 'PUT', '/connectors/list/config', { ...CONFIG, edition: 'new' })
  await expect.poll(() => worker.configs.get('list')?.tasks).toMatchObject([{ edition: 'new' }])
  await turn()
}

it.each(['rebalance', 'restart', 'shutdown'])(
  'a source that is lost during a %s withdraws its writes',
  async (cause) => {
    await using cluster = await startCluster({ topics: { values: {} } })
    const items: SourceItem[] = []
    const connectors = [source({ poll: () => sleep(10).then(() => items.splice(0)) })]
    await using worker = await startTestWorker(cluster, { connectors, properties })
    await create(worker, 'list', CONFIG)
    const runner = worker.assignments.runner('list', 0)
    const held = holdRequest('stale row')
    items.push({ topic: 'values', value: { schema: null, value: 'stale row' }, sourcePartition: {}, sourceOffset: {} })
    const socket = await held
    if (cause === 'rebalance') revokeAll(worker)
    else if (cause === 'restart') runner?.restart()
    else void worker.stop()
    await turn()
    expect(socket.destroyed).toBe(false)
    worker.assignments['group']['expire']()
    await turn()
    socket.uncork()
    await expect.poll(() => runner?.state).toBe('UNASSIGNED')
    expect(await cluster.records('values')).toEqual([])
  },
)

it('a restart does not revive a task that is stopping because its configuration has changed', async () => {
  await using cluster = await startCluster()
  const stopped = Promise.withResolvers<void>()
  const editions: unknown[] = []
  const connectors = [
    source({ start: (context) => void editions.push(context.properties['edition']), stop: () => stopped.promise }),
  ]
  await using worker = await startTestWorker(cluster, { connectors, properties })
  await create(worker, 'list', CONFIG)
  await reconfigure(worker)
  await ask(worker, 'POST', '/connectors/list/tasks/0/restart')
  stopped.resolve()
  await expect.poll(() => editions).toContain('new')
  expect(editions).toEqual(['old', 'new'])
})

it('reconfigured tasks wait for an old task that is being revoked', async () => {
  await using cluster = await startCluster()
  const stopped = Promise.withResolvers<void>()
  const connectors = [source({ stop: () => stopped.promise })]
  await using worker = await startTestWorker(cluster, { connectors, properties })
  await create(worker, 'list', CONFIG)
  revokeAll(worker)
  await reconfigure(worker)
  const seen = worker.assignments.everyoneHasSeen((worker.configs.get('list')?.committedAt ?? 0) + 1)
  const mayStartEarly = await Promise.race([seen.then(() => true), sleep(1_000, false)])
  stopped.resolve()
  await seen
  expect(mayStartEarly).toBe(false)
})
