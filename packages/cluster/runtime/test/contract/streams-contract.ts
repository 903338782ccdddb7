import assert from 'node:assert/strict'
import type { Address, ByteHandler, ByteStream, ByteStreams, Listener } from '@millrace/base'
import { awaitCall, contractCases, withCode } from './contract-case.ts'
import type { ContractCase, ContractEnv } from './contract-case.ts'

/** Two implementations that can connect to each other. */
export interface StreamsEnv extends ContractEnv {
  /** The side that listens, and its address. Port 0 means any free port. */
  readonly acceptor: ByteStreams
  readonly at: Address
  readonly connector: ByteStreams
}

/** The tests that every implementation of {@link ByteStreams} must pass. */
export function streamsContract(make: () => Promise<StreamsEnv>): ContractCase[] {
  return contractCases(async () => trackResources(await make()), { ...CONNECTING, ...MOVING, ...ENDING })
}

const CONNECTING: Readonly<Record<string, (env: TrackedEnv) => Promise<void>>> = {
  'opened is the first event on both sides': async (env) => {
    const { near, far } = await pair(env)
    near.stream?.write([bytes('hello')])
    await env.until(() => far.text === 'hello', 'the bytes')
    assert.deepEqual(near.events, ['opened'])
    assert.deepEqual(far.events, ['opened'])
    assert.match(far.stream?.remote ?? '', /^\S+:\d+$/)
    assert.match(near.stream?.remote ?? '', /^\S+:\d+$/)
  },
  'connecting to an address without a listener fails with a reason, in a later turn': async (env) => {
    const listener = await listen(env, new Recorder())
    await awaitCall<void>(env, (done) => listener.close(done))
    const near = new Recorder()
    near.stream = env.connector.connect(listener.address, near)
    assert.deepEqual(near.events, [])
    await env.until(() => near.closedWhy !== null, 'the end')
    assert.equal(near.events.length, 1)
    assert.notEqual(near.closedWhy, '')
  },
  'connecting to an invalid address fails with a reason': async (env) => {
    for (const address of [
      { host: '', port: 9092 },
      { host: '127.0.0.1', port: 70_000 },
    ]) {
      const near = new Recorder()
      near.stream = env.connector.connect(address, near)
      assert.deepEqual(near.events, [])
      await env.until(() => near.closedWhy !== null, 'the end')
      assert.equal(near.events.length, 1)
    }
  },
  'bytes written before the stream is open arrive': async (env) => {
    const far = new Recorder()
    const listener = await listen(env, far)
    const near = new Recorder()
    near.stream = env.connector.connect(listener.address, near)
    near.stream.write([bytes('ear'), bytes('ly')])
    await env.until(() => far.text === 'early', 'the bytes')
  },
  'a port in use is EADDRINUSE, and free again when its listener is closed': async (env) => {
    const listener = await listen(env, new Recorder())
    await assert.rejects(() => listen(env, new Recorder(), listener.address), withCode('EADDRINUSE'))
    await awaitCall<void>(env, (done) => listener.close(done))
    await listen(env, new Recorder(), listener.address)
  },
  'open streams stay open when their listener is closed': async (env) => {
    const { near, far, listener } = await pair(env)
    await awaitCall<void>(env, (done) => listener.close(done))
    near.stream?.write([bytes('still here')])
    await env.until(() => far.text === 'still here', 'the bytes')
  },
}

const MOVING: Readonly<Record<string, (env: TrackedEnv) => Promise<void>>> = {
  'parts arrive in order in both directions': async (env) => {
    const { near, far } = await pair(env)
    near.stream?.write([bytes('one'), bytes(''), bytes('two')])
    near.stream?.write([])
    near.stream?.write([bytes('three')])
    far.stream?.write([bytes('back')])
    await env.until(() => far.text === 'onetwothree' && near.text === 'back', 'the bytes')
  },
  'large content arrives whole': async (env) => {
    const { near, far } = await pair(env)
    far.keepSum = true
    const parts = Array.from({ length: 50 }, (_, at) => new Uint8Array(100_000).fill(at))
    near.stream?.write(parts)
    await env.until(() => far.received === 5_000_000, 'all bytes')
    assert.equal(far.sum, 100_000 * ((49 * 50) / 2))
  },
  'the receiver can overwrite a chunk without side effects': async (env) => {
    const { near, far } = await pair(env)
    const sent = bytes('mine')
    far.onData = (chunk) => chunk.fill(0)
    near.stream?.write([sent])
    await env.until(() => far.received === 4, 'the bytes')
    near.stream?.write([bytes('next')])
    await env.until(() => far.received === 8, 'the bytes')
    assert.equal(far.text, 'minenext')
    assert.equal(Buffer.from(sent).toString(), 'mine')
  },
  'the callback of a write runs once, in a later turn, when its parts can be reused': async (env) => {
    const { near, far } = await pair(env)
    far.keepSum = true
    const written: number[] = []
    for (let write = 0; write < 20; write++) {
      const parts = Array.from({ length: 3 }, () => new Uint8Array(100_000).fill(write))
      near.stream?.write(parts, () => {
        written.push(write)
        for (const part of parts) part.fill(0xdd)
      })
    }
    near.stream?.write([], () => written.push(20))
    assert.deepEqual(written, [])
    await env.until(() => far.received === 6_000_000 && written.length === 21, 'all bytes and all callbacks')
    assert.equal(far.sum, 300_000 * 190)
    assert.deepEqual(
      written.toSorted((a, b) => a - b),
      [...written.keys()],
    )
  },
  'a paused side receives nothing; write returns false, and drained follows after resume': async (env) => {
    const { near, far } = await pair(env)
    far.keepSum = true
    far.stream?.pause()
    near.stream?.write([bytes('first')])
    let count = 0
    while (count < 500 && near.stream?.write([new Uint8Array(100_000)]) === true) count++
    assert.ok(count < 500, 'the writer must stop')
    let turns = 0
    await env.until(() => ++turns > 60, 'turns in which nothing comes')
    assert.equal(far.received, 0)
    assert.deepEqual(near.events, ['opened'])
    far.stream?.resume()
    await env.until(() => near.events.includes('drained'), 'drained')
    await env.until(() => far.received === 5 + (count + 1) * 100_000, 'all bytes')
    assert.deepEqual(near.events, ['opened', 'drained'])
  },
}

const ENDING: Readonly<Record<string, (env: TrackedEnv) => Promise<void>>> = {
  'a close sends everything written before; both sides receive closed once, as the last event': async (env) => {
    const { near, far } = await pair(env)
    far.keepSum = true
    near.stream?.write([new Uint8Array(3_000_000).fill(1)])
    near.stream?.close()
    assert.equal(near.closedWhy, null, 'not inside the call')
    near.stream?.close()
    assert.equal(near.stream?.write([bytes('too late')]), false)
    await env.until(() => near.closedWhy !== null && far.closedWhy !== null, 'both ends')
    assert.equal(far.sum, 3_000_000)
    assert.equal(near.events.filter((event) => event.startsWith('closed')).length, 1)
    assert.equal(far.events.filter((event) => event.startsWith('closed')).length, 1)
  },
  'a side that is paused while the other one closes receives all bytes before closed': async (env) => {
    const { near, far } = await pair(env)
    far.keepSum = true
    far.stream?.pause()
    near.stream?.write([new Uint8Array(40_000).fill(1)])
    near.stream?.close()
    let turns = 0
    await env.until(() => ++turns > 20, 'turns in which the end of the stream can arrive')
    far.stream?.resume()
    await env.until(() => far.closedWhy !== null, 'the end')
    assert.equal(far.sum, 40_000)
  },
  'the callback of a write runs once even if its bytes are never sent': async (env) => {
    const { near, far } = await pair(env)
    const called: string[] = []
    far.stream?.pause()
    for (let write = 0; write < 100; write++) near.stream?.write([new Uint8Array(100_000)], () => called.push('before'))
    near.stream?.close()
    near.stream?.write([bytes('late')], () => called.push('after'))
    assert.deepEqual(called, [])
    far.stream?.close()
    await env.until(() => near.closedWhy !== null && far.closedWhy !== null && called.length === 101, 'the end')
    let turns = 0
    await env.until(() => ++turns > 20, 'turns without another callback')
    assert.equal(called.filter((when) => when === 'before').length, 100)
    assert.equal(called.length, 101)
  },
  'the callback of a write runs if the connection fails': async (env) => {
    const listener = await listen(env, new Recorder())
    await awaitCall<void>(env, (done) => listener.close(done))
    let called = 0
    for (const address of [listener.address, { ...listener.address, host: '' }]) {
      const near = new Recorder()
      near.stream = env.connector.connect(address, near)
      near.stream.write([bytes('hello')], () => called++)
    }
    assert.equal(called, 0)
    await env.until(() => called === 2, 'both callbacks')
  },
  'bytes written before a close arrive although the other side is still sending': async (env) => {
    const { near, far } = await pair(env)
    near.stream?.write([new Uint8Array(500_000)])
    far.stream?.write([bytes('answer')])
    far.stream?.close()
    await env.until(() => near.closedWhy !== null, 'the end')
    assert.equal(near.text, 'answer')
  },
  'a side that closes in a callback receives no more data': async (env) => {
    const { near, far } = await pair(env)
    far.onData = () => far.stream?.close()
    // Send a single byte, because a longer write could arrive in several chunks.
    near.stream?.write([bytes('1')])
    await env.until(() => far.closedWhy !== null && near.closedWhy !== null, 'both ends')
    assert.equal(far.text, '1')
  },
  'a stream that is closed before it is open never opens': async (env) => {
    const far = new Recorder()
    const listener = await listen(env, far)
    const near = new Recorder()
    near.stream = env.connector.connect(listener.address, near)
    near.stream.close()
    await env.until(() => near.closedWhy !== null, 'the end')
    assert.equal(near.events.length, 1)
  },
}

interface TrackedEnv extends StreamsEnv {
  readonly streams: ByteStream[]
  readonly listeners: Listener[]
}

/** Tracks the resources that a test case opens, and closes them at teardown. */
function trackResources(env: StreamsEnv): TrackedEnv {
  const streams: ByteStream[] = []
  const listeners: Listener[] = []
  const end = async (): Promise<void> => {
    for (const stream of streams) stream.close()
    for (const listener of listeners) await awaitCall<void>(env, (done) => listener.close(done))
    await env.end()
  }
  return { ...env, streams, listeners, end }
}

class Recorder implements ByteHandler {
  readonly events: string[] = []
  stream: ByteStream | null = null
  text = ''
  received = 0
  sum = 0
  keepSum = false
  closedWhy: string | null = null
  onData: (chunk: Uint8Array) => void = () => {}

  opened(): void {
    this.note('opened')
  }

  data(chunk: Uint8Array): void {
    if (this.closedWhy !== null || this.events.length === 0) throw new Error('data outside of opened and closed')
    this.received += chunk.length
    if (this.keepSum) for (const byte of chunk) this.sum += byte
    else this.text += Buffer.from(chunk).toString()
    this.onData(chunk)
  }

  drained(): void {
    this.note('drained')
  }

  closed(why: string): void {
    this.note(`closed ${why}`)
    this.closedWhy = why
  }

  private note(event: string): void {
    if (this.closedWhy !== null) throw new Error(`${event} came after closed`)
    this.events.push(event)
  }
}

async function listen(env: TrackedEnv, far: Recorder, at = env.at): Promise<Listener> {
  const accept = (stream: ByteStream): Recorder => {
    far.stream = stream
    env.streams.push(stream)
    return far
  }
  const listener = await awaitCall<Listener>(env, (done) => env.acceptor.listen(at, accept, done))
  env.listeners.push(listener)
  return listener
}

async function pair(env: TrackedEnv): Promise<{ near: Recorder; far: Recorder; listener: Listener }> {
  const far = new Recorder()
  const listener = await listen(env, far)
  const near = new Recorder()
  near.stream = env.connector.connect(listener.address, near)
  env.streams.push(near.stream)
  await env.until(() => near.events.length > 0 && far.events.length > 0, 'the stream to open')
  return { near, far, listener }
}

/** Returns the bytes as a view into a larger buffer, like a chunk received from the network. */
function bytes(content: string): Uint8Array {
  return Buffer.from(`<${content}>`).subarray(1, -1)
}
