import assert from 'node:assert/strict'
import type { Accepted, Address, Lane, Listener, PeerHandler, Peers, PeerStream, Refusal } from '@millrace/base'
import { awaitCall, contractCases, withCode } from './contract-case.ts'
import type { ContractCase, ContractEnv } from './contract-case.ts'

/** Two nodes that can reach each other. */
export interface PeersEnv extends ContractEnv {
  /** The node that listens, and its address. Port 0 means any free port. */
  readonly acceptor: Peers
  readonly at: Address
  readonly opener: Peers
}

/** The tests that every implementation of {@link Peers} must pass. */
export function peersContract(make: () => Promise<PeersEnv>): ContractCase[] {
  return contractCases(async () => trackResources(await make()), {
    ...OPENING,
    ...SENDING,
    ...ADDRESSES,
    ...CLOSING,
    ...PORTS,
  })
}

const OPENING: Readonly<Record<string, (env: TrackedEnv) => Promise<void>>> = {
  'both sides receive the hello of the other one, and the acceptor the lane': async (env) => {
    for (const lane of ['control', 'replication', 'bulk'] as const) {
      const { near, far } = await pair(env, lane)
      assert.deepEqual(near.events, ['opened welcome'])
      assert.deepEqual(far.events, [])
      assert.equal(far.lane, lane)
      assert.equal(far.hello, 'it is me')
    }
  },
  'the opener receives a rejection with its reason, and nothing after it': async (env) => {
    const hellos: string[] = []
    const listener = await listen(env, (hello) => {
      hellos.push(Buffer.from(hello).toString())
      return { refused: 'wrong cluster: “ä” %41' }
    })
    const near = new Recorder()
    near.stream = env.opener.open(listener.address, 'control', bytes('hello'), near)
    near.stream.send(bytes('too early'))
    await env.until(() => near.closedWhy !== null, 'the refusal')
    assert.deepEqual(hellos, ['hello'], 'the frame after the hello is not a hello')
    assert.deepEqual(near.events, ['closed refused wrong cluster: “ä” %41'])
  },
  'opening to an address without a listener fails quickly, in a later turn': async (env) => {
    const listener = await listen(env, () => ({ refused: 'never asked' }))
    await awaitCall<void>(env, (done) => listener.close(done))
    const near = new Recorder()
    near.stream = env.opener.open(listener.address, 'control', bytes('hello'), near)
    assert.deepEqual(near.events, [], 'nothing inside the call')
    await env.until(() => near.closedWhy !== null, 'the end')
    assert.equal(near.closedWhy, 'broken')
    assert.equal(near.events.length, 1)
  },
  'a node that listens again is reached by the next attempt': async (env) => {
    const first = await listen(env, () => ({ refused: 'never asked' }))
    await awaitCall<void>(env, (done) => first.close(done))
    const failed = new Recorder()
    failed.stream = env.opener.open(first.address, 'control', bytes('hello'), failed)
    await env.until(() => failed.closedWhy !== null, 'the end')
    const { near } = await pair(env, 'control', first.address)
    assert.deepEqual(near.events, ['opened welcome'])
  },
  'frames sent before the stream is open arrive in order after the hello': async (env) => {
    const far = new Recorder()
    const listener = await listen(env, (hello, lane, stream) => far.accept(hello, lane, stream))
    const near = new Recorder()
    near.stream = env.opener.open(listener.address, 'control', bytes('it is me'), near)
    for (const text of ['one', 'two', 'three']) near.stream.send(bytes(text))
    await env.until(() => far.events.length === 3, 'three frames')
    assert.deepEqual(far.events, ['frame one', 'frame two', 'frame three'])
    assert.equal(far.hello, 'it is me')
  },
  'frames that the acceptor sends while it accepts arrive after its hello': async (env) => {
    const far = new Recorder()
    const listener = await listen(env, (hello, lane, stream) => {
      stream.send(bytes('early'))
      return far.accept(hello, lane, stream)
    })
    const near = new Recorder()
    near.stream = env.opener.open(listener.address, 'control', bytes('it is me'), near)
    await env.until(() => near.events.length === 2, 'hello and frame')
    assert.deepEqual(near.events, ['opened welcome', 'frame early'])
  },
}

const SENDING: Readonly<Record<string, (env: TrackedEnv) => Promise<void>>> = {
  'frames of all sizes arrive in order in both directions': async (env) => {
    const { near, far } = await pair(env, 'replication')
    const sizes = [1, 5, 16_379, 16_384, 100_000, 1_000_000, 3, 5_000_000]
    near.keepSums = far.keepSums = true
    for (const size of sizes) {
      near.stream?.send(pattern(size))
      far.stream?.send(pattern(size))
    }
    await env.until(() => near.sums.length === sizes.length && far.sums.length === sizes.length, 'all frames')
    const expected = sizes.map((size) => sum(pattern(size)))
    assert.deepEqual(near.sums, expected)
    assert.deepEqual(far.sums, expected)
  },
  'a frame sent in parts arrives whole and in order, and its memory can be reused at once': async (env) => {
    const { near, far } = await pair(env, 'replication')
    near.keepSums = far.keepSums = true
    const expected: number[] = []
    for (let at = 0; at < 40; at++) {
      const whole = pattern(at % 3 === 0 ? 100_000 + at : 3 + at)
      expected.push(sum(whole))
      for (const { stream } of [near, far]) {
        const lent = whole.slice()
        if (at % 4 === 1) stream?.send(lent)
        else {
          stream?.sendParts([lent.subarray(0, 1), new Uint8Array(0), lent.subarray(1, 3), lent.subarray(3)])
          lent.fill(0xdd)
        }
      }
    }
    await env.until(() => near.sums.length === 40 && far.sums.length === 40, 'all frames')
    assert.deepEqual(near.sums, expected)
    assert.deepEqual(far.sums, expected)
  },
  'frames that the acceptor sends in parts while it accepts arrive after its hello': async (env) => {
    const far = new Recorder()
    const listener = await listen(env, (hello, lane, stream) => {
      const lent = bytes('early')
      stream.sendParts([lent.subarray(0, 2), lent.subarray(2)])
      lent.fill(0xdd)
      return far.accept(hello, lane, stream)
    })
    const near = new Recorder()
    near.stream = env.opener.open(listener.address, 'control', bytes('hello'), near)
    await env.until(() => near.events.length === 2, 'hello and frame')
    assert.deepEqual(near.events, ['opened welcome', 'frame early'])
    near.stream.close('done')
    assert.equal(near.stream.sendParts([bytes('too late')]), false)
  },
  'both sides can send more than the buffers between them hold': async (env) => {
    const { near, far } = await pair(env, 'replication')
    near.keepSums = far.keepSums = true
    for (let at = 0; at < 24; at++) {
      near.stream?.send(pattern(1_000_000))
      far.stream?.send(pattern(1_000_000))
    }
    await env.until(() => near.sums.length === 24 && far.sums.length === 24, 'all frames')
  },
  'the receiver can overwrite a frame without side effects': async (env) => {
    const { near, far } = await pair(env, 'control')
    far.onFrame = (frame) => frame.fill(0x2a)
    const sent = bytes('mine')
    near.stream?.send(sent)
    near.stream?.send(bytes('next'))
    await env.until(() => far.events.length === 2, 'two frames')
    assert.deepEqual(far.events, ['frame mine', 'frame next'])
    assert.equal(text(sent), 'mine')
  },
  'nothing is delivered inside a send': async (env) => {
    const { near, far } = await pair(env, 'control')
    let inside = false
    let delivered = 0
    far.onFrame = () => {
      assert.equal(inside, false)
      delivered++
    }
    for (let at = 0; at < 20; at++) {
      inside = true
      near.stream?.send(bytes(`frame ${at}`))
      inside = false
    }
    await env.until(() => delivered === 20, 'twenty frames')
  },
  'send returns false when too much is queued, and drained follows': async (env) => {
    const { near, far } = await pair(env, 'bulk')
    far.keepSums = true
    let count = 0
    let goOn = true
    while (goOn && count < 2000) {
      goOn = near.stream?.send(pattern(100_000)) === true
      count++
    }
    assert.ok(count > 1 && count < 2000, `stopped after ${count} frames`)
    assert.ok((near.stream?.queuedBytes ?? 0) >= 100_000)
    await env.until(() => near.events.includes('drained'), 'drained')
    await env.until(() => far.sums.length === count, 'all frames')
    await env.until(() => near.stream?.queuedBytes === 0, 'an empty queue')
    assert.equal(near.events.filter((event) => event === 'drained').length, 1)
  },
  'a busy lane does not delay another one': async (env) => {
    const bulk = await pair(env, 'bulk')
    const control = await pair(env, 'control')
    bulk.far.keepSums = true
    for (let at = 0; at < 20; at++) bulk.near.stream?.send(pattern(1_000_000))
    control.near.stream?.send(bytes('heartbeat'))
    await env.until(() => control.far.events.length === 1, 'the heartbeat')
    await env.until(() => bulk.far.sums.length === 20, 'the bulk')
  },
}

const ADDRESSES: Readonly<Record<string, (env: TrackedEnv) => Promise<void>>> = {
  'an invalid address fails in a later turn, and a probe reports unknown': async (env) => {
    for (const address of [
      { host: '', port: 9092 },
      { host: 'a\0b', port: 9092 },
      { host: '127.0.0.1', port: 0 },
      { host: '127.0.0.1', port: 70_000 },
      { host: '127.0.0.1', port: -1 },
    ]) {
      const near = new Recorder()
      near.stream = env.opener.open(address, 'control', bytes('hello'), near)
      assert.deepEqual(near.events, [])
      await env.until(() => near.closedWhy !== null, 'the end')
      assert.equal(near.closedWhy, 'broken')
      assert.equal(await probe(env, address), 'unknown')
    }
  },
}

const CLOSING: Readonly<Record<string, (env: TrackedEnv) => Promise<void>>> = {
  'when the opener closes, both sides receive closed once, as the last event': async (env) => {
    const { near, far } = await pair(env, 'control')
    near.stream?.send(bytes('last words'))
    near.stream?.close('done here')
    assert.equal(near.closedWhy, null, 'not inside the call')
    near.stream?.close('again')
    assert.equal(near.stream?.send(bytes('too late')), false)
    await env.until(() => near.closedWhy !== null && far.closedWhy !== null, 'both ends')
    assert.deepEqual(near.events, ['opened welcome', 'closed local done here'])
    assert.equal(far.events[0], 'frame last words')
    assert.deepEqual([far.closedWhy, far.events.length], ['remote', 2])
  },
  'when the acceptor closes, the opener receives the earlier frames, then the reason': async (env) => {
    const { near, far } = await pair(env, 'control')
    far.stream?.send(bytes('last words'))
    far.stream?.close('done here')
    await env.until(() => near.closedWhy !== null && far.closedWhy !== null, 'both ends')
    assert.deepEqual(near.events, ['opened welcome', 'frame last words', 'closed remote done here'])
    assert.deepEqual(far.events, ['closed local done here'])
  },
  'a stream that is closed before it is open never opens': async (env) => {
    const far = new Recorder()
    const listener = await listen(env, (hello, lane, stream) => far.accept(hello, lane, stream))
    const near = new Recorder()
    near.stream = env.opener.open(listener.address, 'control', bytes('hello'), near)
    near.stream.close('changed my mind')
    await env.until(() => near.closedWhy !== null, 'the end')
    assert.deepEqual(near.events, ['closed local changed my mind'])
  },
  'the acceptor can close the stream while it accepts it': async (env) => {
    const far = new Recorder()
    const listener = await listen(env, (hello, lane, stream) => {
      const accepted = far.accept(hello, lane, stream)
      stream.close('on second thought')
      return accepted
    })
    const near = new Recorder()
    near.stream = env.opener.open(listener.address, 'control', bytes('hello'), near)
    await env.until(() => near.closedWhy !== null && far.closedWhy !== null, 'both ends')
    assert.equal(near.closedWhy, 'remote')
    assert.equal(far.closedWhy, 'local')
  },
}

const PORTS: Readonly<Record<string, (env: TrackedEnv) => Promise<void>>> = {
  'a probe reports whether a node listens': async (env) => {
    const listener = await listen(env, () => ({ refused: 'never asked' }))
    assert.equal(await probe(env, listener.address), 'alive')
    await awaitCall<void>(env, (done) => listener.close(done))
    assert.equal(await probe(env, listener.address), 'refused')
  },
  'a port in use is EADDRINUSE, and free again when its listener is closed': async (env) => {
    const listener = await listen(env, () => ({ refused: 'no' }))
    const again = awaitCall<Listener>(env, (done) =>
      env.acceptor.listen(listener.address, () => ({ refused: 'no' }), done),
    )
    await assert.rejects(() => again, withCode('EADDRINUSE'))
    await awaitCall<void>(env, (done) => listener.close(done))
    await listen(env, () => ({ refused: 'no' }), listener.address)
  },
  'open streams stay open when their listener is closed': async (env) => {
    const { near, far, listener } = await pair(env, 'control')
    await awaitCall<void>(env, (done) => listener.close(done))
    near.stream?.send(bytes('still here'))
    await env.until(() => far.events.length === 1, 'the frame')
    assert.deepEqual(far.events, ['frame still here'])
  },
}

interface TrackedEnv extends PeersEnv {
  readonly streams: PeerStream[]
  readonly listeners: Listener[]
}

/** Tracks the resources that a test case opens, and closes them at teardown. */
function trackResources(env: PeersEnv): TrackedEnv {
  const streams: PeerStream[] = []
  const listeners: Listener[] = []
  const end = async (): Promise<void> => {
    for (const stream of streams) stream.close('the case is over')
    for (const listener of listeners) await awaitCall<void>(env, (done) => listener.close(done))
    await env.end()
  }
  return { ...env, streams, listeners, end }
}

class Recorder implements PeerHandler {
  readonly events: string[] = []
  readonly sums: number[] = []
  stream: PeerStream | null = null
  hello = ''
  lane: Lane | null = null
  closedWhy: string | null = null
  /** Record checksums instead of the frames. */
  keepSums = false
  onFrame: (frame: Uint8Array) => void = () => {}

  accept(hello: Uint8Array, lane: Lane, stream: PeerStream): Accepted {
    this.hello = text(hello)
    this.lane = lane
    this.stream = stream
    return { hello: bytes('welcome'), handler: this }
  }

  opened(hello: Uint8Array): void {
    this.note(`opened ${text(hello)}`)
  }

  frame(frame: Uint8Array): void {
    if (this.keepSums) this.sums.push(sum(frame))
    else this.note(`frame ${text(frame)}`)
    this.onFrame(frame)
  }

  drained(): void {
    this.note('drained')
  }

  closed(why: string, detail: string): void {
    this.note(`closed ${why} ${detail}`)
    this.closedWhy = why
  }

  private note(event: string): void {
    if (this.closedWhy !== null) throw new Error(`${event} came after closed`)
    this.events.push(event)
  }
}

async function listen(
  env: TrackedEnv,
  accept: (hello: Uint8Array, lane: Lane, stream: PeerStream) => Accepted | Refusal,
  at = env.at,
): Promise<Listener> {
  const listener = await awaitCall<Listener>(env, (done) => env.acceptor.listen(at, accept, done))
  env.listeners.push(listener)
  return listener
}

async function pair(
  env: TrackedEnv,
  lane: Lane,
  at = env.at,
): Promise<{ near: Recorder; far: Recorder; listener: Listener }> {
  const far = new Recorder()
  const listener = await listen(env, (hello, lane, stream) => far.accept(hello, lane, stream), at)
  const near = new Recorder()
  near.stream = env.opener.open(listener.address, lane, bytes('it is me'), near)
  env.streams.push(near.stream)
  await env.until(() => near.events.length > 0, 'the stream to open')
  return { near, far, listener }
}

async function probe(env: TrackedEnv, to: Address): Promise<string> {
  let seen: string | null = null
  env.opener.probe(to, (answer) => void (seen = answer))
  assert.equal(seen, null, 'not inside the call')
  await env.until(() => seen !== null, 'the probe')
  return seen as unknown as string
}

/** Returns the bytes as a view into a larger buffer, like a chunk received from the network. */
function bytes(content: string): Uint8Array {
  return Buffer.from(`<${content}>`).subarray(1, -1)
}

function text(content: Uint8Array): string {
  return Buffer.from(content).toString()
}

function pattern(size: number): Uint8Array {
  const content = new Uint8Array(size)
  for (let at = 0; at < size; at += 997) content[at] = at + size
  return content
}

function sum(content: Uint8Array): number {
  let total = content.length
  for (let at = 0; at < content.length; at += 997) total = (Math.imul(total, 31) + (content[at] as number)) >>> 0
  return total
}
