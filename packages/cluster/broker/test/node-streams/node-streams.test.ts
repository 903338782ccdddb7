import { randomBytes } from 'node:crypto'
import type { ByteHandler, ByteStream, Listener } from '@millrace/base'
import { DirectNetwork, memoryWorld } from '@millrace/runtime'
import { Hello } from '@millrace/rpc'
import { expect, test } from 'vitest'
import { helloOf } from '../../../rpc/test/hello-of.ts'
import type { Membership } from '../../src/controller-link/membership.ts'
import { WINDOW_BYTES } from '../../src/node-streams/node-stream.ts'
import { NodeStreams } from '../../src/node-streams/node-streams.ts'

const HELLO = helloOf({ purpose: 'replication', clusterId: 'c', brokerEpoch: 1 })
const ADDRESS = { host: 'b2', port: 1 }

/** One end of a connection, which records the data that it receives. */
class End implements ByteHandler {
  readonly got: Uint8Array[] = []
  readonly events: string[] = []
  stream: ByteStream | null = null
  length = 0
  private wake = (): void => {}

  get bytes(): Buffer {
    return Buffer.concat(this.got)
  }

  async until(isTrue: () => boolean): Promise<void> {
    while (!isTrue()) await new Promise<void>((resolve) => (this.wake = resolve))
  }

  opened(): void {
    this.note('opened')
  }

  data(chunk: Uint8Array): void {
    this.got.push(chunk.slice())
    this.length += chunk.length
    this.wake()
  }

  drained(): void {
    this.note('drained')
  }

  closed(why: string): void {
    this.note(why)
  }

  private note(event: string): void {
    this.events.push(event)
    this.wake()
  }
}

/** Creates two brokers. The second one accepts connections. */
async function pair({ hello = HELLO, accepts = true } = {}) {
  const network = new DirectNetwork()
  const nodes = [HELLO, hello].map((own, at) => {
    const membership = { image: { brokers: new Map() }, replicationHello: () => own } as unknown as Membership
    return new NodeStreams(memoryWorld({ name: `b${at + 1}`, network }), membership)
  }) as [NodeStreams, NodeStreams]
  const accepted = new End()
  const accept = (stream: ByteStream): ByteHandler => {
    accepted.stream = stream
    return accepted
  }
  let listener: Listener | null = null
  if (accepts)
    await new Promise<void>((resolve) =>
      nodes[1].listen(ADDRESS, accept, (_, bound) => resolve(void (listener = bound))),
    )
  const take = (bytes: Uint8Array, _: unknown, stream: Parameters<NodeStreams['accept']>[1]) =>
    nodes[1].accept(Hello.decode(bytes), stream)
  await new Promise<void>((resolve) => network.peers('b2').listen(ADDRESS, take, () => resolve()))
  const opener = new End()
  opener.stream = nodes[0].connect(ADDRESS, opener)
  return { opener, accepted, listener: listener as Listener | null }
}

async function turns(count: number): Promise<void> {
  for (let at = 0; at < count; at++) await new Promise((resolve) => setImmediate(resolve))
}

test('bytes arrive whole and in order, also if a request is larger than any frame', async () => {
  const { opener, accepted } = await pair()
  const request = randomBytes(20 * 1024 * 1024 + 7)
  const answer = randomBytes(5 * 1024 * 1024)
  let written = 0
  expect(
    opener.stream?.write([request.subarray(0, 3), new Uint8Array(0), request.subarray(3)], () => void written++),
  ).toBe(false)
  expect(written).toBe(0)
  await accepted.until(() => accepted.length === request.length)
  expect(accepted.bytes.equals(request)).toBe(true)
  accepted.stream?.write([answer])
  await opener.until(() => opener.length === answer.length)
  expect(opener.bytes.equals(answer)).toBe(true)
  expect(written).toBe(1)
  expect(opener.events).toStrictEqual(['opened', 'drained'])
})

test('a side that does not read keeps the other from sending more than the window', async () => {
  const { opener, accepted } = await pair()
  await opener.until(() => opener.events.length > 0)
  accepted.stream?.pause()
  let written = 0
  const part = randomBytes(WINDOW_BYTES / 2)
  for (let count = 0; count < 4; count++) opener.stream?.write([part], () => void written++)
  await turns(5)
  expect([accepted.length, written]).toStrictEqual([0, 2])
  accepted.stream?.resume()
  await accepted.until(() => accepted.length === 4 * part.length)
  await opener.until(() => opener.events.includes('drained'))
  await turns(1)
  expect(written).toBe(4)
})

test('both ends learn once that a connection is closed, and what was not sent counts as written', async () => {
  const { opener, accepted } = await pair()
  await opener.until(() => opener.events.length > 0)
  accepted.stream?.pause()
  const written = new Promise<void>((resolve) => {
    opener.stream?.write([new Uint8Array(3 * WINDOW_BYTES)], resolve)
  })
  accepted.stream?.close()
  await opener.until(() => opener.events.length > 1)
  await written
  opener.stream?.close()
  await accepted.until(() => accepted.events.length > 1)
  expect(opener.events).toStrictEqual(['opened', 'closed by the other side'])
  expect(accepted.events).toStrictEqual(['opened', 'closed by this side'])
  expect(opener.stream?.write([new Uint8Array(1)])).toBe(false)
})

test('a paused side gets what was sent before the other side closed, and its own writes wait for nobody', async () => {
  const { opener, accepted } = await pair()
  await opener.until(() => opener.events.length > 0)
  for (const { stream } of [opener, accepted]) stream?.pause()
  expect(accepted.stream?.write([new Uint8Array(2 * WINDOW_BYTES)])).toBe(false)
  opener.stream?.write([new Uint8Array(100)])
  opener.stream?.close()
  await accepted.until(() => accepted.events.length > 1)
  expect([accepted.length, accepted.events]).toStrictEqual([0, ['opened', 'drained']])
  await new Promise<void>((resolve) => expect(accepted.stream?.write([new Uint8Array(1)], resolve)).toBe(true))
  accepted.stream?.resume()
  await accepted.until(() => accepted.events.length > 2)
  expect([accepted.length, accepted.events.at(-1)]).toStrictEqual([100, 'closed by the other side'])
})

test('the end of the listener closes its connections', async () => {
  const { opener, listener } = await pair()
  await opener.until(() => opener.events.length > 0)
  await new Promise<void>((resolve) => listener?.close(() => resolve()))
  await opener.until(() => opener.events.length > 1)
  expect(opener.events).toStrictEqual(['opened', 'closed by the other side'])
})

test.each([
  ['of another cluster', { hello: { ...HELLO, clusterId: 'other' } }, /another cluster/],
  ['that takes no clients yet', { accepts: false }, /does not serve clients/],
])('a node %s refuses, and says why', async (_, options, reason) => {
  const { opener } = await pair(options)
  await opener.until(() => opener.events.length > 0)
  expect(opener.events).toStrictEqual([expect.stringMatching(reason)])
})
