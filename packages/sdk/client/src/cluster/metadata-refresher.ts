import { AuthorizationError } from '../security/authorization-error.ts'
import { sleep } from '../world.ts'
import type { Cluster } from './cluster.ts'
import type { TopicErrors } from './metadata-requests.ts'

/** Authorization errors, by topic name. */
export type Denials = ReadonlyMap<string, AuthorizationError>

/**
 * Refreshes topic metadata after errors, with one request at a time for all pending topics. Most failures of a refresh
 * are ignored, because the caller retries. Authorization errors are passed on, because the caller would otherwise retry
 * forever without finding the new leader.
 */
export class MetadataRefresher {
  private readonly cluster: Cluster
  private readonly done: (denials: Denials) => void
  private readonly wanted = new Set<string>()
  private running = false

  /** `done` is called after each request, even if it failed. */
  constructor(cluster: Cluster, done: (denials: Denials) => void) {
    this.cluster = cluster
    this.done = done
  }

  requestUpdate(topic: string): void {
    this.wanted.add(topic)
    if (!this.running) void this.run()
  }

  private async run(): Promise<void> {
    const { world, signal, options } = this.cluster
    this.running = true
    while (this.wanted.size > 0 && !signal.aborted) {
      const names = [...this.wanted]
      this.wanted.clear()
      const errors = await this.cluster.update(names).catch(() => null)
      // The caller may retry immediately. The delay prevents a tight loop while the cluster refuses connections.
      if (errors === null || names.some((name) => errors.has(name))) await sleep(world, options.retryBackoffMs, signal)
      this.done(denialsAmong(names, errors))
    }
    this.running = false
  }
}

/** Returns the authorization errors for these topics. */
export function denialsAmong(names: readonly string[], errors: TopicErrors | null): Denials {
  return new Map(
    names.flatMap((name) => {
      const error = errors?.get(name)
      return error instanceof AuthorizationError ? [[name, error] as const] : []
    }),
  )
}
