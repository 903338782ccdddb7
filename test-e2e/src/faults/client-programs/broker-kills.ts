import { setTimeout as sleep } from 'node:timers/promises'
import type { Draw } from '@millrace/base'
import type { ProcessCluster } from '../../harness/cluster/process-cluster.ts'

/** Java is slow to start on a busy machine. */
const START_MS = 120_000

/** Kills brokers with SIGKILL and starts them again, one after the other. */
export class BrokerKills {
  count = 0
  private readonly cluster: ProcessCluster
  private readonly draw: Draw
  private readonly tell: (text: string) => void
  private readonly stopping = new AbortController()
  private killing: Promise<void> = Promise.resolve()

  constructor(cluster: ProcessCluster, draw: Draw, tell: (text: string) => void) {
    this.cluster = cluster
    this.draw = draw
    this.tell = tell
  }

  /** Resolves when the time is over and the cluster has all brokers again. */
  until(endMs: number): Promise<void> {
    this.killing = this.kill(endMs)
    return this.killing
  }

  /** Kills no more brokers. */
  async stop(): Promise<void> {
    this.stopping.abort()
    await this.killing.catch(() => undefined)
  }

  private async kill(endMs: number): Promise<void> {
    const { draw, cluster, stopping } = this
    const { signal } = stopping
    const rest = (ms: number): Promise<void> =>
      sleep(Math.max(0, Math.min(ms, endMs - performance.now())), undefined, { signal })
    for (;;) {
      await rest(draw.between(1_000, 10_000))
      if (performance.now() >= endMs) break
      const node = draw.pick(cluster.nodes)
      this.tell(`node ${node.id} is killed`)
      await node.kill('SIGKILL')
      this.count++
      await rest(draw.pick([0, 1_000, 10_000]))
      node.start()
      await node.listening(START_MS)
      this.tell(`node ${node.id} listens again`)
    }
    await cluster.startAll()
  }
}
