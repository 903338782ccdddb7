import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Producer } from '../../src/index.ts'
import type { Reading } from './consumer-process.ts'
import { type LiveJob, PARTITIONS } from './programs.ts'
import type { LiveSample } from './results.ts'
import { Traffic } from './traffic.ts'

const WARM_UP = { recordsPerSecond: 3_000, ms: 3_000 }
/** Each rate runs for this long before it is measured, so that batch sizes reach a steady state. */
const SETTLE_MS = 1_000
const TIMEOUT_MS = 20_000
const POLL_MS = 50

/** One consumer in its own process, and the traffic that it gets. */
export class Measurement implements Disposable {
  private readonly child: ChildProcess
  private readonly traffic: Traffic
  private readonly ended = new AbortController()

  constructor(job: LiveJob, producer: Producer) {
    this.traffic = new Traffic(producer, job.topic)
    this.child = fork(new URL('consumer-process.ts', import.meta.url), [JSON.stringify(job)], {
      // Silence the warning that kafkajs causes by setting timers with negative delays.
      execArgv: ['--disable-warning=TimeoutNegativeWarning'],
      // The logs of a client must not mix with the results.
      stdio: ['ignore', process.stderr, 'inherit', 'ipc'],
    })
    this.child.on('error', () => this.ended.abort()).once('exit', () => this.ended.abort())
  }

  /**
   * Lets the consumer join its group and warm up the JIT. If the consumer cannot catch up with the warm-up traffic, the
   * measurement starts anyway, with that backlog.
   */
  async warmUp(): Promise<void> {
    for (let at = 0; at < PARTITIONS; at++) this.traffic.send()
    if (!(await this.catchUp())) throw new Error(`it did not handle its first records within ${TIMEOUT_MS / 1_000} s`)
    this.traffic.setRate(WARM_UP.recordsPerSecond)
    await sleep(WARM_UP.ms)
    this.traffic.setRate(0)
    await this.catchUp()
  }

  async measure(rate: number, seconds: number): Promise<LiveSample> {
    this.traffic.setRate(rate)
    await sleep(SETTLE_MS)
    const first = await this.read()
    await sleep(seconds * 1_000)
    const last = await this.read()
    return {
      rate,
      handledPercent: Math.min(100, (100 * (last.handled - first.handled)) / (last.sent - first.sent)),
      p99Ms: last.p99Ms,
      cpuMsPerSecond: (1_000 * (last.cpuMs - first.cpuMs)) / (last.atMs - first.atMs),
    }
  }

  [Symbol.dispose](): void {
    this.traffic[Symbol.dispose]()
    this.child.kill('SIGKILL')
  }

  /** Waits until all records are handled. Returns false after the timeout. */
  private async catchUp(): Promise<boolean> {
    for (const deadline = performance.now() + TIMEOUT_MS; performance.now() < deadline; await sleep(POLL_MS)) {
      const { handled, sent } = await this.read()
      if (handled >= sent) return true
    }
    return false
  }

  private async read(): Promise<Reading & { readonly sent: number }> {
    const signal = AbortSignal.any([this.ended.signal, AbortSignal.timeout(TIMEOUT_MS)])
    this.child.send('read')
    const [reading] = await once(this.child, 'message', { signal }).catch(() => {
      throw new Error(this.ended.signal.aborted ? 'its process ended' : 'its process does not respond')
    })
    return { ...(reading as Reading), sent: this.traffic.sent }
  }
}
