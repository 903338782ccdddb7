// A bystander client that runs on a separate thread. Its latencies show how long the large requests block the node.
import { fileURLToPath } from 'node:url'
import { setTimeout as sleep } from 'node:timers/promises'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { ErrorCode } from '@millrace/base'
import { Wire } from '../../harness/cluster/clients/wire.ts'

const PAUSE_MS = 5
/**
 * The error codes that do not count as failures. After a stall of several seconds, a node returns these errors until it
 * has confirmed its leadership, so the client retries.
 */
const REPEATED: readonly unknown[] = [
  ErrorCode.NONE,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
]

/** The client's statistics since the last report. */
export interface ClientStats {
  /** The longest time of a request, in milliseconds. */
  readonly slowestMs: number
  readonly requests: number
  readonly failures: readonly string[]
}

interface Target {
  readonly port: number
  readonly topic: string
}

/** Sends Produce, Fetch and Metadata requests, each on its own connection. */
export class OtherClient {
  private readonly worker: Worker

  constructor(target: Target) {
    this.worker = new Worker(fileURLToPath(import.meta.url), { workerData: target })
  }

  /** Returns the statistics once a request that began after this call has completed. */
  takeStats(): Promise<ClientStats> {
    return new Promise((resolve, reject) => {
      this.worker.once('error', reject)
      this.worker.once('message', (takeStats: ClientStats) => {
        this.worker.off('error', reject)
        resolve(takeStats)
      })
      // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window.
      this.worker.postMessage('report')
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.worker.terminate()
  }
}

async function work({ port, topic }: Target): Promise<void> {
  let slowestMs = 0
  let requests = 0
  let failures: string[] = []
  const repeat = async (ask: (wire: Wire) => Promise<number>): Promise<never> => {
    const wire = await Wire.open(port)
    for (;;) {
      const from = performance.now()
      const error = await ask(wire).catch(String)
      if (!REPEATED.includes(error) && failures.length < 10) failures.push(`error ${error}`)
      slowestMs = Math.max(slowestMs, performance.now() - from)
      requests++
      await sleep(PAUSE_MS)
    }
  }
  parentPort?.on('message', () => {
    const from = requests
    const report = (): void => {
      // Wait for the three in-flight requests, plus one new request of each kind.
      if (requests < from + 6) return void setTimeout(report, 1)
      // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window.
      parentPort?.postMessage({ slowestMs, requests, failures } satisfies ClientStats)
      ;[slowestMs, requests, failures] = [0, 0, []]
    }
    report()
  })
  await Promise.all([
    repeat(async (wire) => (await wire.produce(topic, 'record')).error),
    repeat(async (wire) => (await wire.fetch(topic, 0)).error),
    repeat(async (wire) => (await wire.metadata([topic])).topics[0]?.errorCode ?? -1),
  ])
}

if (!isMainThread && parentPort !== null && workerData !== null) await work(workerData as Target)
