// Tests that the chaos harness's faults really affect a program, and that Millrace nodes recover from them.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { type ChaosNode, createEnvironment, type Environment, whyNoNamespaces } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { CLI } from '../../src/harness/cluster/node-program.ts'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'

const PROBE = fileURLToPath(new URL('../programs/probe-program.ts', import.meta.url))
const missing = whyNoNamespaces()
const why = missing === null ? '' : ` (skipped: ${missing}; npm run setup -- programs installs programs)`

describe.skipIf(missing !== null)(`nodes in namespaces${why}`, () => {
  let environment: Environment

  beforeAll(async () => {
    environment = await createEnvironment({
      kind: 'namespaces',
      nodes: 3,
      program: [process.execPath, PROBE],
      hasSlowDevices: true,
    })
    await Promise.all(environment.nodes.map((node) => node.start()))
  })

  afterAll(() => environment?.close())

  const hostOf = (id: number): string => environment.bootstrap[id - 1]?.split(':')[0] as string

  async function ask<T>(id: number, question: string): Promise<T> {
    const response = await fetch(`http://${environment.bootstrap[id - 1]}${question}`, {
      signal: AbortSignal.timeout(5_000),
    })
    return (await response.json()) as T
  }

  /** Sends datagrams from one node to another, few enough for the receiver's buffer. Returns how many arrived. */
  async function arrived(from: number, to: number, count = 20): Promise<number> {
    const received = (): Promise<number> => ask(to, `/received?from=${hostOf(from)}`)
    const before = await received()
    await ask(from, `/send?to=${hostOf(to)}&count=${count}`)
    for (let last = await received(); ;) {
      await sleep(100)
      const now = await received()
      if (now === last) return now - before
      last = now
    }
  }

  it('a link is cut in one direction only', async () => {
    await environment.links({ cut: [{ from: 1, to: 2 }] })
    expect(await arrived(1, 2)).toBe(0)
    expect(await arrived(2, 1)).toBe(20)
    expect(await arrived(1, 3)).toBe(20)
    await environment.links({})
    expect(await arrived(1, 2)).toBe(20)
  })

  it('packets between nodes are lost, those of clients are not', async () => {
    await environment.links({ loss: 30 })
    const count = await arrived(1, 2, 200)
    expect(count).toBeGreaterThan(90)
    expect(count).toBeLessThan(190)
    await environment.links({})
    expect(await arrived(1, 2, 200)).toBe(200)
  })

  it('packets between nodes are late in both directions', async () => {
    await environment.links({ delayMs: 80 })
    expect(await ask(1, `/round-trip?to=${hostOf(2)}`)).toBeGreaterThanOrEqual(160)
    await environment.links({})
    // A single fast round trip proves that the injected delay is gone. Poll for it, because a busy machine can slow
    // down some round trips.
    await expect.poll(() => ask(1, `/round-trip?to=${hostOf(2)}`), { timeout: 60_000 }).toBeLessThan(160)
  })

  it('a slow link delays packets to its node', async () => {
    await environment.links({ delayMs: 80, delayTo: 2 })
    expect(await ask(1, `/round-trip?to=${hostOf(2)}`)).toBeGreaterThanOrEqual(80)
    await environment.links({})
  })

  it('an unplugged node neither accepts nor refuses clients', async () => {
    await environment.links({ unplugged: [3] })
    await expect(ask(3, '/time')).rejects.toMatchObject({ name: 'TimeoutError' })
    expect(await arrived(1, 2)).toBe(20)
    await environment.links({})
  })

  it.skipIf(!existsSync('/dev/fuse'))('a sync waits until the delay of the disk is lifted', async () => {
    await environment.nodes[1]?.delayDisk(60_000)
    const written = ask(2, '/write?name=late&sync=true')
    expect(await Promise.race([written, sleep(500, 'waiting')])).toBe('waiting')
    await environment.nodes[1]?.delayDisk(0)
    await written
    expect(await ask(2, '/read?name=late')).toBe('late')
  })

  it('after a power cut only synced writes are there', async () => {
    const node = environment.nodes[0]
    await ask(1, '/write?name=synced&sync=true')
    await ask(1, '/write?name=unsynced')
    expect(await ask(1, '/read?name=unsynced')).toBe('unsynced')
    await node?.cutPower()
    expect(node?.running).toBe(false)
    await node?.start()
    expect(await ask(1, '/read?name=synced')).toBe('synced')
    expect(await ask(1, '/read?name=unsynced')).toBeNull()
  })

  it('the wall clock jumps, monotonic time does not', async () => {
    interface Time {
      readonly now: number
      readonly date: number
      readonly monotonic: number
    }
    const before = await ask<Time>(1, '/time')
    await environment.nodes[0]?.shiftClock(-3_600_000)
    await expect.poll(async () => (await ask<Time>(1, '/time')).now - before.now).toBeLessThan(-3_500_000)
    const after = await ask<Time>(1, '/time')
    expect(Math.abs(after.date - after.now)).toBeLessThan(1_000)
    expect(after.monotonic).toBeGreaterThan(before.monotonic)
    await environment.nodes[0]?.shiftClock(3_600_000)
  })
})

/** The network namespaces and mounted disks that a process has made. */
function leftBy(pid: number | undefined): readonly string[] {
  const namespaces = readdirSync('/var/run/netns')
  const disks = readdirSync('/sys/block')
    .map((device) => `/sys/block/${device}/loop/backing_file`)
    .flatMap((file) => (existsSync(file) ? [basename(readFileSync(file, 'utf8'))] : []))
  return [...namespaces, ...disks].filter((name) => name.startsWith(`millrace-chaos-${pid}-`))
}

describe.skipIf(missing !== null)(`a harness that ends without closing its namespaces${why}`, () => {
  const options = { kind: 'namespaces', nodes: 1, program: [process.execPath, PROBE], hasSlowDevices: true } as const

  /** Runs a harness with one node in a process of its own. */
  async function harness(): Promise<ChildProcess> {
    // Use a directory that the test removes, because a killed harness leaves its logs behind.
    const directory = mkdtempSync(join(tmpdir(), 'millrace-harness-'))
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
    const text = `
      import { createEnvironment } from '@millrace/chaos'
      const { nodes } = await createEnvironment(${JSON.stringify({ ...options, directory })})
      await nodes[0].start()
      process.send('started')
      setInterval(() => {}, 1_000)`
    const child = spawn(process.execPath, ['--input-type=module', '--eval', text], {
      cwd: dirname(PROBE),
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    })
    const ended = once(child, 'exit').then(([code]) => {
      throw new Error(`the harness ended with exit code ${code}`)
    })
    await Promise.race([once(child, 'message'), ended])
    ended.catch(() => undefined)
    expect(leftBy(child.pid)).toHaveLength(3)
    return child
  }

  async function end(child: ChildProcess, signal: 'SIGINT' | 'SIGKILL'): Promise<void> {
    const ended = once(child, 'exit')
    child.kill(signal)
    await ended
  }

  it('removes them after Ctrl-C', async () => {
    const child = await harness()
    await end(child, 'SIGINT')
    expect(child.signalCode).toBe('SIGINT')
    expect(leftBy(child.pid)).toEqual([])
  })

  it('is cleaned up by the next run after SIGKILL, and not while it runs', async () => {
    const child = await harness()
    await (await createEnvironment(options)).close()
    expect(leftBy(child.pid)).toHaveLength(3)
    await end(child, 'SIGKILL')
    expect(leftBy(child.pid)).toHaveLength(3)
    await (await createEnvironment(options)).close()
    expect(leftBy(child.pid)).toEqual([])
    expect(leftBy(process.pid)).toEqual([])
  })
})

describe.skipIf(missing !== null)(`a cluster in namespaces${why}`, () => {
  const TOPIC = 'survivors'
  const sent: string[] = []
  let environment: Environment
  let client: Client

  beforeAll(async () => {
    environment = await createEnvironment({ kind: 'namespaces', nodes: 3, program: [process.execPath, CLI] })
    await Promise.all(environment.nodes.map((node) => node.start()))
    client = createClient({ bootstrap: [...environment.bootstrap] })
    await client.admin.waitForBrokers(3)
    const configs = { 'min.insync.replicas': '2' }
    await client.admin.createTopic({ name: TOPIC, partitions: 1, replicationFactor: 3, configs })
  })

  afterAll(async () => {
    await client?.close()
    await environment?.close()
  })

  async function send(): Promise<void> {
    const producer = client.producer()
    for (let count = 0; count < 20; count++) {
      const value = `record ${sent.length}`
      await producer.send({ topic: TOPIC, value })
      sent.push(value)
    }
    await producer.close()
  }

  /** Waits until all replicas have all records, and returns their values. */
  async function replicated(): Promise<readonly string[]> {
    const inSync = async (): Promise<number | undefined> =>
      (await client.admin.describeTopic(TOPIC)).partitions[0]?.isr.length
    await expect.poll(inSync, { timeout: 90_000, interval: 500 }).toBe(3)
    return (await readBack(environment.bootstrap, TOPIC, 0)).values
  }

  it('keeps acknowledged records when the power of all nodes fails', async () => {
    await send()
    await Promise.all(environment.nodes.map((node) => node.cutPower()))
    await Promise.all(environment.nodes.map((node) => node.start()))
    await send()
    expect(await replicated()).toEqual(sent)
  })

  it('accepts records while the disk of a node is full, and brings its replica back afterwards', async () => {
    await environment.nodes[0]?.fillDisk(true)
    await send()
    await environment.nodes[0]?.fillDisk(false)
    if (environment.nodes[0]?.running === false) await environment.nodes[0].start()
    expect(await replicated()).toEqual(sent)
  })

  it('brings back a node whose files were deleted', async () => {
    const node = environment.nodes[1] as ChaosNode
    await node.kill()
    await node.wipe()
    await send()
    await node.start()
    expect(await replicated()).toEqual(sent)
  })
})
