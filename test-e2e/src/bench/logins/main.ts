// Makes a client fail authentication many times a second, and measures the latency of other clients, and the memory and
// log volume of the node. Takes a minute. Needs Linux.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect as connectTcp, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls, createSecureContext } from 'node:tls'
import { fileURLToPath } from 'node:url'
import type { Cluster, ProcessNode } from '@millrace/chaos'
import { encodeRequest, SaslAuthenticateApi, SaslHandshakeApi } from '@millrace/protocol'
import { TestCa } from '@millrace/test-servers'
import { ClusterView, waitFor } from '../../harness/cluster/cluster-view.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import { median } from '../../harness/report/statistics.ts'
import { cpuMs, residentBytes } from '../../harness/cluster/proc.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { addSaslListener } from '../../harness/cluster/secure-listeners.ts'
import { Wire } from '../../harness/cluster/clients/wire.ts'

const USAGE = `npm run bench -- logins [--seconds 60] [--rate 1000] [--plaintext]
Sends invalid credentials to a cluster of its own, which it starts on this machine, over TLS or without.`
const TOPIC = 'logins'
const PAUSE_MS = 5
const TICK_MS = 5
const PARTS = 6

export interface FailedLoginsOptions {
  readonly seconds: number
  /** Attempts per second. */
  readonly rate: number
  readonly tls: boolean
}

interface Outcomes {
  /** How long the attempts took. */
  readonly seconds: number
  /** Authentication attempts that the node rejected. */
  readonly refused: number
  /** Connections that the node closed without a response. */
  readonly closed: number
}

export interface FailedLogins extends Outcomes {
  /** The median time of an acknowledged write, in milliseconds. */
  readonly before: number
  readonly during: number
  /**
   * A control measurement: the median write latency while the failing logins go to a different node. This shows how
   * much of any slowdown comes from the CPU use of the failing client itself.
   */
  readonly elsewhere: number
  /** The share of a processor that the node used during the attempts. */
  readonly cpu: number
  /** Resident memory in MB: one sample before the attempts, and six during them. */
  readonly memory: readonly number[]
  /** The lines about failed authentication in the node's log. */
  readonly lines: number
  readonly failures: readonly string[]
}

/** Measures other clients before and during the failed authentication attempts. */
export async function measureFailedLogins({ seconds, rate, tls }: FailedLoginsOptions): Promise<FailedLogins> {
  const ca = new TestCa()
  using _ = { [Symbol.dispose]: () => ca.remove() }
  await using cluster = await prepareCluster(1)
  await using other = await prepareCluster(1)
  const node = cluster.node(1)
  const { port } = await addSaslListener(node, { ca, tls })
  const [honest, control] = await Promise.all([HonestClient.start(cluster), HonestClient.start(other)])
  await Promise.all([honest.writeFor(2_000), control.writeFor(2_000)])
  const before = await honest.writeFor(Math.min(10, seconds) * 1_000)
  const memory = [megabytes(node)]
  const [cpuBefore, startedMs] = [cpuMs(node.pid), performance.now()]
  const attack = new FailingClient({ port, seconds, rate, authority: tls ? ca.path : '' })
  await attack.begun
  const controlled = control.writeFor(seconds * 1_000)
  const times: number[] = []
  for (let part = 0; part < PARTS; part++) {
    times.push(...(await honest.writeFor((seconds * 1_000) / PARTS)))
    memory.push(megabytes(node))
  }
  const cpu = (cpuMs(node.pid) - cpuBefore) / (performance.now() - startedMs)
  const outcomes = await attack.outcomes
  const lines = node
    .lines()
    .filter(({ event }) => /^(authentication|\d+ authentication attempts) failed/.test(event)).length
  return {
    ...outcomes,
    before: median(before),
    during: median(times),
    elsewhere: median(await controlled),
    cpu,
    memory,
    lines,
    failures: honest.failures,
  }
}

/** Writes one record after another on a connection that stays open. */
class HonestClient {
  readonly failures: string[] = []
  private readonly wire: Wire

  private constructor(wire: Wire) {
    this.wire = wire
  }

  /** Starts the node. Resolves when the topic has a leader. */
  static async start(cluster: Cluster): Promise<HonestClient> {
    await cluster.startAll()
    await new ClusterView(cluster).createTopic(TOPIC, [[1]])
    const wire = await Wire.open(cluster.node(1).port)
    await waitFor('a write', 10_000, async () => ((await wire.produce(TOPIC, 'first')).error === 0 ? true : null))
    return new HonestClient(wire)
  }

  /** Writes for `durationMs`, and returns each write's latency in milliseconds. */
  async writeFor(durationMs: number): Promise<readonly number[]> {
    const times: number[] = []
    const end = performance.now() + durationMs
    while (performance.now() < end) {
      const started = performance.now()
      const outcome = await this.wire.produce(TOPIC, 'record')
      if (outcome.error !== 0) this.failures.push(`error ${outcome.error}`)
      times.push(performance.now() - started)
      await sleep(PAUSE_MS)
    }
    return times
  }
}

function megabytes({ pid }: ProcessNode): number {
  return Math.round(residentBytes(pid) / 1_000_000)
}

interface Attempts {
  readonly port: number
  readonly seconds: number
  readonly rate: number
  /** The CA certificate, or '' without TLS. */
  readonly authority: string
}

/** A client whose logins fail. It runs in a separate process, so that it does not slow down the measurement. */
class FailingClient {
  readonly begun: Promise<unknown>
  readonly outcomes: Promise<Outcomes>

  constructor(attempts: Attempts) {
    const program = [fileURLToPath(import.meta.url), '--attempts', JSON.stringify(attempts)]
    const child = spawn(process.execPath, program, { stdio: ['ignore', 'pipe', 'inherit'] })
    let output = ''
    child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()))
    this.begun = once(child.stdout, 'data')
    this.outcomes = once(child, 'exit').then(() => JSON.parse(output.split('\n')[1] ?? '') as Outcomes)
  }
}

const MESSAGE = Buffer.concat([
  ...encodeRequest(SaslHandshakeApi, 1, 1, 'failing', { mechanism: 'PLAIN' }),
  ...encodeRequest(SaslAuthenticateApi, 2, 2, 'failing', { authBytes: Buffer.from('\0alice\0wrong') }),
])

/**
 * Makes login attempts against the test's local node at a steady rate. If a busy machine cannot sustain that rate, the
 * attempts may take up to twenty times the planned duration.
 */
async function attempt({ port, seconds, rate, authority }: Attempts): Promise<Outcomes> {
  let [refused, closed] = [0, 0]
  const open = new Set<Socket>()
  // Share one TLS context with a single curve. Otherwise this process could not reach the target rate.
  const secureContext = createSecureContext({ ecdhCurve: 'X25519' })
  const begin = (): void => {
    const socket: Socket =
      authority === ''
        ? connectTcp(port, '127.0.0.1')
        : connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false, secureContext })
    open.add(socket)
    socket.write(MESSAGE)
    let isAnswered = false
    socket.on('data', () => (isAnswered = true))
    socket.on('error', () => {})
    socket.on('close', () => {
      open.delete(socket)
      if (isAnswered) refused++
      else closed++
    })
  }
  const startedMs = performance.now()
  process.stdout.write('begun\n')
  // Make up for missed attempts at the end of the run, to avoid bursts on a busy machine.
  let due = 0
  let last = startedMs
  let left = seconds * rate
  while (left > 0 && last < startedMs + 20 * seconds * 1000) {
    await sleep(TICK_MS)
    const now = performance.now()
    due += Math.min(now - last, 3 * TICK_MS) * (rate / 1000)
    for (; due >= 1; due--)
      if (open.size < rate) {
        begin()
        left--
      }
    last = now
  }
  for (let waited = 0; open.size > 0 && waited < 60_000; waited += 50) await sleep(50)
  return { seconds: (last - startedMs) / 1000, refused, closed }
}

async function main(): Promise<void> {
  const bench = benchmark(USAGE, { seconds: '60', rate: '1000', plaintext: false, attempts: null })
  const { values } = bench
  if (values.attempts !== undefined) {
    const outcomes = await attempt(JSON.parse(values.attempts) as Attempts)
    process.stdout.write(JSON.stringify(outcomes), () => process.exit(0))
    return
  }
  const options = { seconds: Number(values.seconds), rate: Number(values.rate), tls: !values.plaintext }
  bench.say(`Measuring for ${options.seconds} s`)
  const { seconds, refused, closed, before, during, elsewhere, cpu, memory, lines, failures } =
    await measureFailedLogins(options)
  const add = bench.details('logins', 'Measure')
  add('Attempts', 'Result', (refused + closed) / seconds, '/s')
  add('Median write latency before', 'Result', before, 'ms')
  add('Median write latency meanwhile', 'Result', during, 'ms')
  add('The same on another node', 'Result', elsewhere, 'ms')
  add('CPU of the node', 'Result', 100 * cpu, '%')
  add('Peak memory', 'Result', Math.max(...memory), 'MB')
  add('Log lines', 'Result', lines)
  add('Failed writes', 'Result', failures.length)
  await bench.finish()
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main()
