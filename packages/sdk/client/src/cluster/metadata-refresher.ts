import { sleep } from '../world.ts'
import type { Cluster } from './cluster.ts'

/**
 * Refreshes the metadata of topics after errors. There is one request at a time, for all topics
 * that were requested meanwhile. Errors are ignored: the caller retries.
 */
export class MetadataRefresher {
  private readonly cluster: Cluster
  private readonly done: () => void
  private readonly wanted = new Set<string>()
  private running = false

  /** `done` is called after each request, also if it failed. */
  constructor(cluster: Cluster, done: () => void) {
    this.cluster = cluster
    this.done = done
  }

  ask(topic: string): void {
    this.wanted.add(topic)
    if (!this.running) void this.run()
  }

  private async run(): Promise<void> {
    const { world, signal, options } = this.cluster
    this.running = true
    while (this.wanted.size > 0 && !signal.aborted) {
      const names = [...this.wanted]
      this.wanted.clear()
      const responded = await this.cluster.refresh(names).then(
        () => true,
        () => false,
      )
      // The caller may retry immediately. The delay prevents a tight loop while the cluster refuses connections.
      if (!responded) await sleep(world, options.retryBackoffMs, signal)
      this.done()
    }
    this.running = false
  }
}
