import type { ProcessNode } from '@millrace/chaos'
import { Wire } from '../../harness/cluster/clients/wire.ts'

const INTERVAL_MS = 500

/** Keeps connecting to each node, and measures the time until the first response. */
export class ConnectionProbe {
  private readonly attempts: Promise<number>[] = []
  private readonly timer: NodeJS.Timeout

  constructor(nodes: readonly ProcessNode[]) {
    const probe = (): void => void this.attempts.push(...nodes.map((node) => connectMs(node).catch(() => Infinity)))
    this.timer = setInterval(probe, INTERVAL_MS).unref()
  }

  /** Returns the longest time in milliseconds, which is Infinity if an attempt has failed. */
  async stop(): Promise<number> {
    clearInterval(this.timer)
    return Math.round(Math.max(0, ...(await Promise.all(this.attempts))))
  }
}

async function connectMs({ port }: ProcessNode): Promise<number> {
  const startMs = performance.now()
  const wire = await Wire.open(port)
  await wire.metadata([]).finally(() => wire.close())
  return performance.now() - startMs
}
