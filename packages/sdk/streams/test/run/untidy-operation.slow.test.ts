import { type App, collect, count, streams } from '@millrace/streams'
import { expect, it, vi } from 'vitest'
import { Inputs } from '../../src/run/input/inputs.ts'
import { PROCESS } from '../../src/run/process-world.ts'
import { State } from '../../src/run/state/state.ts'
import { LOG } from './application.ts'
import { startCluster, startWorker, stateFolder, storeAsReleased } from './workers.ts'

const ORDER = { key: 'ada', value: 'tea' }

function shop({ counts = false } = {}): App {
  const app = streams('shop')
  const orders = app.stream('orders')
  orders.to('copies')
  if (counts) orders.aggregate('totals', { n: count() })
  return app
}

it('an input behind an open transaction stays unread after the others have stopped waiting for it', async () => {
  await using cluster = await startCluster({ topics: { orders: { records: [ORDER] }, prices: {} } })
  const { client } = cluster
  const deps = {
    world: PROCESS,
    client,
    settings: { clock: null, log: LOG },
    topology: { nodes: [] },
    idleMs: 100,
    watch: { outage: { isRecent: false } },
  }
  await using producer = client.producer({ transactionalId: 'prices' })
  await producer.transaction(async (open) => {
    await open.send({ topic: 'prices', value: '3' })
    using inputs = new Inputs(
      deps,
      ['orders', 'prices'].map((topic) => ({ topic, partition: 0, offset: 0 })),
      50,
    )
    while (inputs.heads().length === 0) await inputs.wait(50)
    expect(inputs.unread).toContain('prices')
  })
})

it('a stateless task starts over after a reset, although it has kept its directory', async () => {
  await using cluster = await startCluster({ topics: { orders: { records: [ORDER] } }, timeoutMs: 60_000 })
  const stateDir = await stateFolder()
  for (const copies of [1, 2]) {
    await using worker = await startWorker(cluster, shop(), { stateDir })
    expect(await cluster.records('copies', { count: copies })).toHaveLength(copies)
    await worker.close()
    await cluster.client.admin.groups.delete('shop')
    await cluster.client.admin.deleteTopic('shop-topology')
  }
})

it.each([
  ['starts over after a reset', true, ['tea', 'tea']],
  ['resumes after its offsets have expired', false, ['tea', 'jam']],
])('a stateless task with the directory of a release before 0.3 %s', async (_, isReset, copies) => {
  await using cluster = await startCluster({ topics: { orders: { records: [ORDER] } }, timeoutMs: 60_000 })
  const stateDir = await stateFolder()
  const write = Reflect.get(State.prototype, 'write')
  using released = vi.spyOn(State.prototype, 'write').mockImplementation(function (this: State, changes, position) {
    const { 'shop-topology': _id, ...topicIds } = position.topicIds ?? {}
    return write.call(this, changes, { ...position, topicIds })
  })
  await using first = await startWorker(cluster, shop(), { stateDir })
  await cluster.records('copies', { count: 1 })
  await first.close()
  released.mockRestore()
  await storeAsReleased(cluster, 'shop')
  await cluster.client.admin.groups.delete('shop')
  if (isReset) await cluster.client.admin.deleteTopic('shop-topology')
  await cluster.send('orders', [{ ...ORDER, value: 'jam' }])
  await using _second = await startWorker(cluster, shop(), { stateDir })
  expect((await cluster.records('copies', { count: 2 })).slice(0, 2).map(({ value }) => value)).toEqual(copies)
})

it('only the record fails whose value the state cannot hold', async () => {
  const records = ['1', 'tea', '2'].map((value) => ({ ...ORDER, value }))
  await using cluster = await startCluster({ topics: { orders: { records } }, timeoutMs: 60_000 })
  const app = streams('shop')
  app
    .stream('orders')
    .aggregate('amounts', { all: collect((value) => Number(Buffer.from(value).toString()) || /no number/) })
    .to('out')
  const options = { stateDir: await stateFolder(), onError: { deadLetter: 'failed' }, log: LOG }
  await using _ = await startWorker(cluster, app, options)
  expect((await cluster.records('out', { count: 2 })).at(-1)?.value).toBe('{"all":[1,2]}')
  expect(await cluster.records('failed', { count: 1 })).toMatchObject([{ value: 'tea' }])
})

it('a version with a further step can be rolled out and back repeatedly', async () => {
  await using cluster = await startCluster({ topics: { orders: {} }, timeoutMs: 60_000 })
  let previous: AsyncDisposable | undefined
  for (const [at, counts] of [false, true, false, true, false].entries()) {
    const options = { stateDir: await stateFolder(), dropState: counts ? [] : ['totals'] }
    const worker = await startWorker(cluster, shop({ counts }), options)
    await previous?.[Symbol.asyncDispose]()
    previous = worker
    await cluster.send('orders', [ORDER])
    expect(await Promise.race([worker.finished, cluster.records('copies', { count: at + 1 })])).toHaveLength(at + 1)
  }
  await previous?.[Symbol.asyncDispose]()
})
