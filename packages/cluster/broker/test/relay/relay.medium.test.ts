import { ErrorCode } from '@millrace/base'
import { expect, it, vi } from 'vitest'
import { producerIn } from '../transactions/virtual-producer.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const newCluster = (seed: string, brokers: number): VirtualCluster => new VirtualCluster(seed, brokers, new Map(), {})

/** Makes a broker ignore `relayTo`, as earlier releases do. */
function makeOld(cluster: VirtualCluster, id: number): void {
  const broker = cluster.broker(id)
  const accept = broker.accept.bind(broker)
  vi.spyOn(broker, 'accept').mockImplementation((hello, ...rest) => accept({ ...hello, relayTo: null }, ...rest))
}

async function expectCommit(cluster: VirtualCluster, producer: Awaited<ReturnType<typeof producerIn>>): Promise<void> {
  expect(await producer.commit()).toBe(ErrorCode.NONE)
  await cluster.until(() => cluster.named(2, 't').producers.firstOpenOffset === Infinity)
  await cluster.pass(500)
  expect(producer.view()).toMatchObject({ state: 'CompleteCommit' })
}

it.each([
  ['b1', 'b2'],
  ['b2', 'b1'],
])('a transaction begins and ends while nothing gets from %s to %s', async (from, to) => {
  const cluster = newCluster('one way', 3)
  const producer = await producerIn(cluster, 2)
  cluster.network.cut(from, to)
  expect(await producer.write(2)).toBe(ErrorCode.NONE)
  await expectCommit(cluster, producer)
  expect(cluster.log.lines.map(({ event }) => event).join()).toContain('connecting through broker 3')
})

it('a transaction goes on through the one broker that reaches both and can relay', async () => {
  const cluster = newCluster('one relay', 5)
  const producer = await producerIn(cluster, 2)
  makeOld(cluster, 2)
  makeOld(cluster, 3)
  cluster.links('cut', 'b2', ['b1', 'b4'])
  expect(await producer.write(2)).toBe(ErrorCode.NONE)
  await expectCommit(cluster, producer)
})

it('a marker waits while there is no relay', async () => {
  const cluster = newCluster('dead relay', 3)
  const producer = await producerIn(cluster, 2)
  cluster.links('cut', 'b1', ['b2'])
  expect(await producer.write(2)).toBe(ErrorCode.NONE)
  cluster.kill(3)
  await producer.commit()
  await cluster.pass(12_000)
  expect(producer.view()).toMatchObject({ state: 'PrepareCommit' })
  cluster.start(3)
  await cluster.pass(12_000)
  expect(producer.view()).toMatchObject({ state: 'CompleteCommit' })
})

it('a client inside of a node reaches a broker behind a cut link', async () => {
  const cluster = newCluster('node stream', 3)
  await cluster.topic('t', [[1]])
  const quiet = { opened: () => {}, drained: () => {}, closed: () => {} }
  const at = { host: 'b2', port: 1 }
  cluster.broker(2).nodeStreams.listen(
    at,
    (stream) => ({ ...quiet, data: (chunk) => void stream.write([chunk]) }),
    () => {},
  )
  cluster.links('cut', 'b1', ['b2'])
  const echo = await cluster.answer<Uint8Array>((data) =>
    cluster
      .broker(1)
      .nodeStreams.connect(at, { ...quiet, data })
      .write([Uint8Array.of(1, 2, 3)]),
  )
  expect([...echo]).toEqual([1, 2, 3])
})
